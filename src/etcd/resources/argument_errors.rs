//! The `argument_errors` provider function.
//!
//! A module that takes a block as one variable cannot give it an object type, because that
//! conversion drops unknown keys: `restore = { from = "latest", to_tme = "…" }` would restore the
//! wrong point. This function compares such a value with the schema instead.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::BoxFuture;
use model::{Block, Mode, Nesting, Type, Value};
use planner::config::suggestion::nearest;
use tf_plugin::provider::{Function, Resource, Signature};

pub(crate) struct ArgumentErrors(pub(crate) Vec<Arc<dyn Resource>>);

/// The keys that a value may have.
enum Shape {
    Any,
    Secret,
    Object(BTreeMap<String, Self>),
    List(Box<Self>),
    Map(Box<Self>),
}

impl Shape {
    fn of_block(block: &Block) -> Self {
        let mut keys = BTreeMap::new();
        for attribute in
            block.attributes.iter().filter(|attribute| attribute.mode != Mode::Computed)
        {
            let shape =
                if attribute.write_only { Self::Secret } else { Self::of_type(&attribute.ty) };
            keys.insert(attribute.name.to_owned(), shape);
        }
        for nested in &block.blocks {
            let one = Self::of_block(&nested.block);
            let shape = match nested.nesting {
                Nesting::Single => one,
                Nesting::List => Self::List(Box::new(one)),
                Nesting::Map => Self::Map(Box::new(one)),
            };
            keys.insert(nested.name.to_owned(), shape);
        }
        Self::Object(keys)
    }

    fn of_type(ty: &Type) -> Self {
        match ty {
            Type::Object(object) => Self::Object(
                object.members.iter().map(|(name, ty)| (name.clone(), Self::of_type(ty))).collect(),
            ),
            Type::List(element) => Self::List(Box::new(Self::of_type(element))),
            _ => Self::Any,
        }
    }

    fn take(&mut self, key: &str) -> Option<Self> {
        if let Self::Object(keys) = self { keys.remove(key) } else { None }
    }

    /// Never quotes a value, which may be a secret.
    fn check(&self, path: &str, value: &Value, errors: &mut Vec<String>) {
        match (self, value.plain()) {
            (Self::Secret, _) => errors.push(format!(
                "{path} is a secret. Set it in the module's ephemeral variable for it."
            )),
            (Self::Any, _) | (_, Value::Null | Value::Unknown(_)) => {}
            (Self::Object(keys), Value::Map(entries)) => {
                for (key, entry) in entries {
                    match keys.get(key) {
                        Some(shape) => shape.check(&format!("{path}.{key}"), entry, errors),
                        None => errors
                            .push(format!("{path}.{key} is not supported. {}", advice(key, keys))),
                    }
                }
            }
            (Self::Map(shape), Value::Map(entries)) => {
                for (key, entry) in entries {
                    shape.check(&format!("{path}.{key}"), entry, errors);
                }
            }
            (Self::List(shape), Value::List(entries)) => {
                for (index, entry) in entries.iter().enumerate() {
                    shape.check(&format!("{path}[{index}]"), entry, errors);
                }
            }
            (Self::List(_), _) => errors.push(format!("{path} must be a list.")),
            (Self::Object(_) | Self::Map(_), _) => {
                errors.push(format!("{path} must be an object."));
            }
        }
    }
}

fn advice(key: &str, keys: &BTreeMap<String, Shape>) -> String {
    let public = keys.iter().filter(|(_, shape)| !matches!(shape, Shape::Secret));
    let names: Vec<_> = public.map(|(name, _)| name.as_str()).collect();
    match nearest(key, names.iter().copied()) {
        Some(name) => format!("Did you mean {name}?"),
        None if names.is_empty() => "That object must be empty.".to_owned(),
        None => format!("Supported keys: {}.", names.join(", ")),
    }
}

impl ArgumentErrors {
    /// The shape that an entry of `blocks` selects.
    fn shape(&self, entry: &Value) -> Option<Shape> {
        let entry = entry.as_map()?;
        let mut path = entry.get("block")?.as_str()?.split('.');
        let name = path.next()?;
        let resource = self.0.iter().find(|resource| resource.type_name() == name)?;
        let whole = Shape::of_block(&resource.schema().block);
        let mut shape = path.try_fold(whole, |mut shape, key| shape.take(key))?;
        for key in entry.get("except").and_then(Value::as_list).unwrap_or_default() {
            shape.take(key.as_str()?)?;
        }
        Some(if entry.get("is_map").and_then(Value::as_bool) == Some(true) {
            Shape::Map(Box::new(shape))
        } else {
            shape
        })
    }
}

impl Function for ArgumentErrors {
    fn signature(&self) -> Signature {
        Signature {
            name: "argument_errors",
            parameters: vec![
                (
                    "values",
                    Type::Dynamic,
                    "An object with the values to check. Those that `blocks` does not name are \
                     ignored.",
                ),
                (
                    "blocks",
                    Type::Dynamic,
                    "An object for each name. `block` is a resource type, or a path in one, such \
                     as `etcd_cluster.restore`. The optional list `except` has arguments to \
                     reject. With `is_map = true`, the value is a map of such blocks.",
                ),
            ],
            result: Type::String,
            summary: "Finds the keys of a module's variables that an etcd resource does not accept",
            description: "Returns one line for each unsupported key at any depth, with the nearest \
                          supported one, or an empty string. Use it to validate a variable of type \
                          `any`, because an object type silently drops a misspelt key. Write-only \
                          arguments are reported too, because they belong in ephemeral variables. \
                          Null and unknown values pass.",
        }
    }

    fn call(&self, arguments: Vec<Value>) -> BoxFuture<'_, Result<Value, (String, Option<i64>)>> {
        Box::pin(async move {
            let object = |index: u8| {
                let entries = arguments.get(usize::from(index)).and_then(Value::as_map);
                entries.ok_or_else(|| ("an object is required".to_owned(), Some(index.into())))
            };
            if arguments.iter().any(Value::is_unknown) {
                return Ok(Value::string(""));
            }
            let values = object(0)?;
            let blocks = object(1)?;
            let mut errors = Vec::new();
            for (name, value) in values.iter().filter(|(_, value)| !value.is_null()) {
                let Some(entry) = blocks.get(name) else { continue };
                let unknown =
                    || (format!("{name} names a block or argument that does not exist"), Some(1));
                self.shape(entry).ok_or_else(unknown)?.check(name, value, &mut errors);
            }
            Ok(Value::string(errors.join("\n")))
        })
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::Etcd;

    #[tokio::test]
    async fn reports_keys_beside_unknown_values_and_quotes_no_secret() {
        let text = Value::string;
        let s3 =
            Value::object([("regoin", Value::unknown()), ("secret_access_key", text("hunter2"))]);
        let backup = Value::object([
            ("cluster", Value::Null),
            ("ping", Value::object([("url", text("https://ping.test"))])),
            ("rehearsal", Value::unknown()),
            ("retention", text("7d")),
            ("s3", s3),
        ]);
        let errors = async |block| {
            let entry =
                Value::object([("block", text(block)), ("except", Value::strings(["cluster"]))]);
            let arguments = [backup.clone(), entry].map(|value| Value::object([("backup", value)]));
            ArgumentErrors(Etcd::default().resources()).call(arguments.into()).await
        };
        let found = errors("etcd_backup_schedule").await.expect("a result");
        let lines: Vec<_> = found.as_str().expect("a string").lines().collect();
        assert!(
            lines[0].starts_with("backup.cluster is not supported. Supported keys: compression")
        );
        assert_eq!(
            lines[1..],
            [
                "backup.ping.url is not supported. That object must be empty.",
                "backup.retention must be an object.",
                "backup.s3.regoin is not supported. Did you mean region?",
                "backup.s3.secret_access_key is a secret. Set it in the module's ephemeral \
                 variable for it.",
            ]
        );
        assert_eq!(errors("etcd_backup").await.map_err(|(_, index)| index), Err(Some(1)));
    }
}
