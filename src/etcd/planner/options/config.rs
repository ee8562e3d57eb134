//! The attributes that set etcd options.

use std::collections::BTreeMap;

use model::{
    Attr, Attribute, AttributeName, Block, Diagnostics, Map, Mode, Model, Type, Value,
    field::{Field as _, decode_at},
};

use super::{REVERTIBLE, attributes, find, initial};

/// One attribute for each common etcd option, and `extra_options` for the rest.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct OptionsConfig {
    /// The options that have their own attribute.
    #[tf(flatten)]
    pub attributes: OptionAttributes,
    /// Additional etcd options, keyed by flag name without the leading dashes. Only the [supported
    /// options](../guides/etcd-options.md) are accepted.
    #[tf(optional)]
    pub extra_options: Map<String>,
}

impl OptionsConfig {
    /// Removes the options that an outdated state is allowed to revert.
    pub(crate) fn drop_revertible(&mut self) {
        for (name, _) in attributes().filter(|(_, option)| REVERTIBLE.contains(&option.name)) {
            self.attributes.0.remove(name.as_str());
        }
        if let Some(extra) = self.extra_options.known_mut() {
            extra.retain(|name, _| {
                find(name).is_none_or(|option| !REVERTIBLE.contains(&option.name))
            });
            if extra.is_empty() {
                self.extra_options = Attr::Null;
            }
        }
    }
}

/// The attributes of the table that are not null, by name. Numbers are stored as text, like those
/// in `extra_options`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OptionAttributes(pub(super) BTreeMap<&'static str, Attr<String>>);

impl OptionAttributes {
    /// The value of an attribute, if it is known.
    pub(crate) fn get(&self, attribute: AttributeName) -> Option<&str> {
        self.0.get(attribute.as_str())?.as_deref()
    }
}

impl<T: Into<Attr<String>>> FromIterator<(&'static str, T)> for OptionAttributes {
    fn from_iter<I: IntoIterator<Item = (&'static str, T)>>(given: I) -> Self {
        let given = given.into_iter().map(|(name, text)| (name, text.into()));
        Self(given.filter(|(_, text)| !text.is_null()).collect())
    }
}

impl Model for OptionAttributes {
    const FIRST: &'static str = "";

    fn block() -> Block {
        let mut block = Block::default();
        for (name, option) in attributes() {
            let ty = if option.is_number() { Type::Number } else { Type::String };
            let mut attribute = Attribute::optional(name.as_str(), ty, &option.description());
            if initial(option.name).is_some() {
                attribute.mode = Mode::OptionalComputed;
            }
            block.attributes.push(attribute);
        }
        block
    }

    #[allow(clippy::disallowed_methods, reason = "the names come from the table")]
    fn from_value(value: &Value, diagnostics: &mut Diagnostics) -> Self {
        let given = attributes().map(|(name, option)| {
            let value = value.get(name.as_str());
            let text: Attr<String> = if option.is_number() && !value.is_unknown() {
                let number: Attr<i64> = decode_at(value, || name.into(), diagnostics);
                number.known().map(i64::to_string).into()
            } else {
                decode_at(value, || name.into(), diagnostics)
            };
            (name.as_str(), text)
        });
        given.collect()
    }

    fn write(&self, values: &mut BTreeMap<String, Value>) {
        for (name, option) in attributes() {
            let value = match self.0.get(name.as_str()) {
                Some(Attr::Known(text)) if option.is_number() => {
                    text.parse::<i64>().map_or(Value::Null, Value::integer)
                }
                text => text.map_or(Value::Null, Attr::encode),
            };
            values.insert(name.to_string(), value);
        }
    }

    fn unknown_inputs(&self) -> Vec<AttributeName> {
        let is_unknown =
            |name: &AttributeName| self.0.get(name.as_str()).is_some_and(Attr::is_unknown);
        attributes().map(|(name, _)| name).filter(is_unknown).collect()
    }

    fn mark_computed_unknown(&mut self) {}
}
