//! Terraform's types and their JSON encoding.

use std::{collections::BTreeMap, fmt};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    /// Normalised to NFC.
    String,
    Number,
    Bool,
    /// Any type. Each value carries its own.
    Dynamic,
    List(Box<Self>),
    Set(Box<Self>),
    Map(Box<Self>),
    /// A fixed sequence of element types.
    Tuple(Vec<Self>),
    /// Named attributes, each with its own type.
    Object(Object),
}

/// The attributes of an object type.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Object {
    pub members: BTreeMap<String, Type>,
    /// The attributes that a configuration may omit. Used only in schemas, never in value types.
    pub optional: Vec<String>,
}

/// The JSON is not a valid type.
#[derive(Debug, thiserror::Error)]
#[error("{0} is not a valid type")]
pub struct InvalidType(String);

impl Type {
    pub fn list(element: Self) -> Self {
        Self::List(Box::new(element))
    }

    pub fn map(element: Self) -> Self {
        Self::Map(Box::new(element))
    }

    /// An object type whose attributes are all required.
    pub fn object<const N: usize>(members: [(&str, Self); N]) -> Self {
        Self::Object(Object {
            members: members.into_iter().map(|(name, ty)| (name.to_owned(), ty)).collect(),
            optional: Vec::new(),
        })
    }

    /// The object type of a value, or of its elements.
    pub fn element_object(&self) -> Option<&Object> {
        match self {
            Self::Object(object) => Some(object),
            Self::List(inner) | Self::Map(inner) | Self::Set(inner) => inner.element_object(),
            _ => None,
        }
    }

    /// The JSON encoding that schemas and dynamic values use.
    pub fn to_json(&self) -> serde_json::Value {
        use serde_json::json;
        match self {
            Self::String => json!("string"),
            Self::Number => json!("number"),
            Self::Bool => json!("bool"),
            Self::Dynamic => json!("dynamic"),
            Self::List(element) => json!(["list", element.to_json()]),
            Self::Set(element) => json!(["set", element.to_json()]),
            Self::Map(element) => json!(["map", element.to_json()]),
            Self::Tuple(elements) => {
                json!(["tuple", elements.iter().map(Self::to_json).collect::<Vec<_>>()])
            }
            Self::Object(Object { members, optional }) => {
                let members: serde_json::Map<_, _> =
                    members.iter().map(|(name, ty)| (name.clone(), ty.to_json())).collect();
                if optional.is_empty() {
                    json!(["object", members])
                } else {
                    json!(["object", members, optional])
                }
            }
        }
    }

    /// Parses a type's JSON encoding.
    pub fn from_json(json: &serde_json::Value) -> Result<Self, InvalidType> {
        let invalid = || InvalidType(json.to_string());
        if let Some(name) = json.as_str() {
            return match name {
                "string" => Ok(Self::String),
                "number" => Ok(Self::Number),
                "bool" => Ok(Self::Bool),
                "dynamic" => Ok(Self::Dynamic),
                _ => Err(invalid()),
            };
        }
        let parts = json.as_array().ok_or_else(invalid)?;
        let kind = parts.first().and_then(|kind| kind.as_str()).ok_or_else(invalid)?;
        let inner = parts.get(1).ok_or_else(invalid)?;
        match kind {
            "list" => Ok(Self::list(Self::from_json(inner)?)),
            "set" => Ok(Self::Set(Box::new(Self::from_json(inner)?))),
            "map" => Ok(Self::map(Self::from_json(inner)?)),
            "tuple" => Ok(Self::Tuple(
                inner
                    .as_array()
                    .ok_or_else(invalid)?
                    .iter()
                    .map(Self::from_json)
                    .collect::<Result<_, _>>()?,
            )),
            "object" => Ok(Self::Object(Object {
                members: inner
                    .as_object()
                    .ok_or_else(invalid)?
                    .iter()
                    .map(|(name, ty)| Ok((name.clone(), Self::from_json(ty)?)))
                    .collect::<Result<_, InvalidType>>()?,
                optional: parts.get(2).and_then(|names| names.as_array()).map_or_default(|names| {
                    names.iter().filter_map(|name| name.as_str().map(str::to_owned)).collect()
                }),
            })),
            _ => Err(invalid()),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::String => formatter.write_str("string"),
            Self::Number => formatter.write_str("number"),
            Self::Bool => formatter.write_str("bool"),
            Self::Dynamic => formatter.write_str("dynamic"),
            Self::List(element) => write!(formatter, "list of {element}"),
            Self::Set(element) => write!(formatter, "set of {element}"),
            Self::Map(element) => write!(formatter, "map of {element}"),
            Self::Tuple(_) => formatter.write_str("tuple"),
            Self::Object(_) => formatter.write_str("object"),
        }
    }
}
