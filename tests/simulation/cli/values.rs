//! Evaluates a configuration in Terraform's JSON syntax. The only expressions are references:
//! `${type.name.attribute}`.

use std::{collections::BTreeMap, sync::LazyLock};

use model::{Block, Nesting, Object, Type, Value};
use provider::EtcdProvider;
use serde_json::Value as Json;
use tf_plugin::provider::Provider;

/// A literal that stands for a value that is known only after apply.
pub(crate) const UNKNOWN: &str = "(known after apply)";

/// The values that references can see, by address.
pub(super) type Scope = BTreeMap<String, Value>;

/// The resource type of an address.
pub(crate) fn kind(address: &str) -> &str {
    address.split_once('.').expect("a type and a name").0
}

pub(crate) fn schema(address: &str) -> &'static Block {
    static SCHEMAS: LazyLock<BTreeMap<&str, Block>> = LazyLock::new(|| {
        let resources = EtcdProvider::new().resources().into_iter();
        resources.map(|resource| (resource.type_name(), resource.schema().block)).collect()
    });
    &SCHEMAS[kind(address)]
}

/// The address and the attribute that a value refers to.
pub(super) fn reference(value: &Json) -> Option<(&str, &str)> {
    value.as_str()?.strip_circumfix("${", '}')?.rsplit_once('.')
}

/// The value that Core sends for a block.
pub(super) fn evaluate(block: &Block, body: &Json, scope: &Scope) -> Value {
    let attributes = block.attributes.iter().map(|attribute| {
        let given = &body[attribute.name];
        let value = reference(given)
            .map_or_else(|| literal(given), |(address, name)| scope[address].get(name).clone());
        (attribute.name, convert(&value, &attribute.ty))
    });
    let blocks = block.blocks.iter().map(|nested| {
        let (given, one) = (&body[nested.name], |body| evaluate(&nested.block, body, scope));
        let value = match nested.nesting {
            Nesting::Single if given.is_null() => Value::Null,
            Nesting::Single => one(given),
            Nesting::List => Value::List(given.as_array().into_iter().flatten().map(one).collect()),
            Nesting::Map => Value::object(
                given.as_object().into_iter().flatten().map(|(label, body)| (label, one(body))),
            ),
        };
        (nested.name, value)
    });
    let members: BTreeMap<&str, Value> = attributes.chain(blocks).collect();
    for name in body.as_object().expect("a block").keys() {
        assert!(members.contains_key(name.as_str()), "unsupported argument {name}");
    }
    Value::object(members)
}

/// The value of an argument that accepts any type.
pub(crate) fn dynamic(json: &Json) -> Value {
    convert(&literal(json), &Type::Dynamic)
}

fn literal(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(*value),
        Json::Number(number) => Value::integer(number.as_i64().expect("a whole number")),
        Json::String(text) if text == UNKNOWN => Value::unknown(),
        Json::String(text) => Value::string(text),
        Json::Array(elements) => Value::List(elements.iter().map(literal).collect()),
        Json::Object(members) => {
            Value::object(members.iter().map(|(name, value)| (name, literal(value))))
        }
    }
}

/// The type of an argument that accepts any. Only `nodes` does, and its leaves are strings here.
fn type_of(value: &Value) -> Type {
    value.as_map().map_or(Type::String, |members| {
        let members = members.iter().map(|(name, value)| (name.clone(), type_of(value)));
        Type::Object(Object { members: members.collect(), optional: Vec::new() })
    })
}

/// Gives each object exactly the attributes of its type.
fn convert(value: &Value, ty: &Type) -> Value {
    match (value.plain(), ty) {
        (Value::Map(_), Type::Object(object)) => Value::object(
            object.members.iter().map(|(name, ty)| (name, convert(value.get(name), ty))),
        ),
        (Value::Map(elements), Type::Map(ty)) => {
            Value::object(elements.iter().map(|(key, value)| (key, convert(value, ty))))
        }
        (Value::List(elements), Type::List(ty) | Type::Set(ty)) => {
            Value::List(elements.iter().map(|value| convert(value, ty)).collect())
        }
        (Value::Map(_), Type::Dynamic) if value == value.plain() => {
            Value::Dynamic(Box::new((type_of(value), value.clone())))
        }
        _ => value.clone(),
    }
}

/// A plan or a state as it arrives at Core.
pub(super) fn received(address: &str, mut value: Value) -> Value {
    schema(address).nullify_write_only(&mut value);
    convert(&value, &schema(address).ty())
}

/// The proposed new state: the configuration, with the prior values of computed attributes that it
/// does not set.
pub(crate) fn proposed(block: &Block, prior: &Value, config: &Value) -> Value {
    let mut proposed = config.clone();
    for attribute in &block.attributes {
        if attribute.is_computed() && config.get(attribute.name).is_null() {
            proposed.set(attribute.name, prior.get(attribute.name).clone());
        }
    }
    proposed
}
