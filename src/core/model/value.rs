//! Terraform values: known, null or unknown.

use std::collections::BTreeMap;

use crate::{number::Number, types::Type};

/// A value whose [`Type`] comes from the schema or, for a dynamic value, from the value itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Value {
    #[default]
    Null,
    /// A value that is known only after apply.
    Unknown(Box<Refinement>),
    Bool(bool),
    Number(Number),
    /// Normalised to NFC.
    String(String),
    /// A list, set or tuple.
    List(Vec<Self>),
    /// A map, object or block.
    Map(BTreeMap<String, Self>),
    /// A value in a dynamically typed position, with its actual type.
    Dynamic(Box<(Type, Self)>),
}

/// Constraints on an unknown value. The final value must satisfy them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refinement {
    /// `Some(false)` if the value will not be null.
    pub null: Option<bool>,
    /// A prefix of the final string.
    pub prefix: Option<String>,
    /// The lower bound, and whether it is inclusive.
    pub number_min: Option<(Number, bool)>,
    /// The upper bound, and whether it is inclusive.
    pub number_max: Option<(Number, bool)>,
    pub length_min: Option<i64>,
    pub length_max: Option<i64>,
}

impl Value {
    /// An unknown value without refinements.
    pub fn unknown() -> Self {
        Self::Unknown(Box::default())
    }

    pub fn string(text: impl Into<String>) -> Self {
        Self::String(text.into())
    }

    /// A string, or null for `None`.
    pub fn optional_string(text: Option<impl Into<String>>) -> Self {
        text.map_or(Self::Null, Self::string)
    }

    pub fn integer(number: impl Into<i64>) -> Self {
        Self::Number(Number::from(number.into()))
    }

    pub fn strings<T: Into<String>>(texts: impl IntoIterator<Item = T>) -> Self {
        Self::List(texts.into_iter().map(Self::string).collect())
    }

    /// An object or map.
    pub fn object<K: Into<String>>(members: impl IntoIterator<Item = (K, Self)>) -> Self {
        Self::Map(members.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    /// The value without any dynamic type wrapper.
    pub fn plain(&self) -> &Self {
        match self {
            Self::Dynamic(inner) => inner.1.plain(),
            value => value,
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.plain(), Self::Null)
    }

    /// Whether the value itself is unknown, as opposed to one of its elements.
    pub fn is_unknown(&self) -> bool {
        matches!(self.plain(), Self::Unknown(_))
    }

    /// Whether the value and all its elements are known.
    pub fn is_wholly_known(&self) -> bool {
        match self {
            Self::Unknown(_) => false,
            Self::List(elements) => elements.iter().all(Self::is_wholly_known),
            Self::Map(members) => members.values().all(Self::is_wholly_known),
            Self::Dynamic(inner) => inner.1.is_wholly_known(),
            _ => true,
        }
    }

    /// An attribute or element of an object, map or block. Null if it does not exist.
    pub fn get(&self, name: &str) -> &Self {
        const NULL: Value = Value::Null;
        match self.plain() {
            Self::Map(members) => members.get(name).unwrap_or(&NULL),
            _ => &NULL,
        }
    }

    /// Sets an attribute or element of an object, map or block. Does nothing for other values.
    pub fn set(&mut self, name: &str, value: Self) {
        if let Self::Map(members) = self {
            members.insert(name.to_owned(), value);
        }
    }

    /// `None` unless the value is a known string.
    pub fn as_str(&self) -> Option<&str> {
        match self.plain() {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    pub fn as_bool(&self) -> Option<bool> {
        match self.plain() {
            Self::Bool(value) => Some(*value),
            _ => None,
        }
    }

    pub fn as_i64(&self) -> Option<i64> {
        match self.plain() {
            Self::Number(number) => number.as_i64(),
            _ => None,
        }
    }

    /// `None` unless the value is a known list, set or tuple.
    pub fn as_list(&self) -> Option<&[Self]> {
        match self.plain() {
            Self::List(elements) => Some(elements),
            _ => None,
        }
    }

    /// `None` unless the value is a known map, object or block.
    pub fn as_map(&self) -> Option<&BTreeMap<String, Self>> {
        match self.plain() {
            Self::Map(members) => Some(members),
            _ => None,
        }
    }
}
