//! The Rust types that a model's fields can have, and their conversion from and to values.

use std::collections::BTreeMap;

use crate::{
    attr::{Attr, List, Map},
    diagnostic::Diagnostics,
    number::Number,
    object::Model,
    path::{Nesting, Path},
    schema::{Attribute, Block, NestedBlock},
    types::Type,
    value::Value,
};

/// The type of a field. It holds any value of its Terraform type, including null and unknown ones.
pub trait Field: Sized {
    fn ty() -> Type;

    /// Reports what is invalid, at paths relative to `value`, and reads it as null.
    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Self;

    fn encode(&self) -> Value;

    /// The attributes of the object that this is, or of which this is a list or map.
    fn members() -> Vec<Attribute> {
        Vec::new()
    }

    /// Whether the value and all its elements are known.
    fn is_wholly_known(&self) -> bool {
        self.encode().is_wholly_known()
    }
}

/// The type of a known value.
pub trait Data: Sized {
    fn ty() -> Type;

    /// `None` if the value does not fit the type.
    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self>;

    fn encode(&self) -> Value;

    /// See [`Field::members`].
    fn members() -> Vec<Attribute> {
        Vec::new()
    }
}

/// The type of a field that is written as blocks.
pub trait Blocks {
    type Model: Model;

    const NESTING: Nesting;

    /// `description` replaces that of the model, unless it is empty.
    fn nested(name: &'static str, description: &str) -> NestedBlock {
        let mut block: Block = Self::Model::block();
        if !description.is_empty() {
            description.clone_into(&mut block.description);
        }
        NestedBlock { name, nesting: Self::NESTING, block }
    }
}

/// Decodes a part of a value. Its path is built only if the part has a diagnostic.
pub fn decode_at<F: Field>(
    value: &Value,
    path: impl Fn() -> Path,
    diagnostics: &mut Diagnostics,
) -> F {
    let mut found = Diagnostics::default();
    let field = F::decode(value, &mut found);
    if !found.0.is_empty() {
        diagnostics.extend_in(path(), found);
    }
    field
}

impl<T: Data> Field for Attr<T> {
    fn ty() -> Type {
        T::ty()
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Self {
        match value.plain() {
            Value::Null => Self::Null,
            Value::Unknown(refinement) => Self::Unknown(refinement.clone()),
            known => T::decode(known, diagnostics).into(),
        }
    }

    fn encode(&self) -> Value {
        match self {
            Self::Null => Value::Null,
            Self::Unknown(refinement) => Value::Unknown(refinement.clone()),
            Self::Known(known) => known.encode(),
        }
    }

    fn members() -> Vec<Attribute> {
        T::members()
    }
}

/// An attribute of any type.
impl Field for Value {
    fn ty() -> Type {
        Type::Dynamic
    }

    fn decode(value: &Value, _diagnostics: &mut Diagnostics) -> Self {
        value.clone()
    }

    fn encode(&self) -> Value {
        self.clone()
    }
}

impl Data for String {
    fn ty() -> Type {
        Type::String
    }

    fn decode(value: &Value, _diagnostics: &mut Diagnostics) -> Option<Self> {
        value.as_str().map(str::to_owned)
    }

    fn encode(&self) -> Value {
        Value::string(self)
    }
}

impl Data for bool {
    fn ty() -> Type {
        Type::Bool
    }

    fn decode(value: &Value, _diagnostics: &mut Diagnostics) -> Option<Self> {
        value.as_bool()
    }

    fn encode(&self) -> Value {
        Value::Bool(*self)
    }
}

impl Data for Number {
    fn ty() -> Type {
        Type::Number
    }

    fn decode(value: &Value, _diagnostics: &mut Diagnostics) -> Option<Self> {
        match value {
            Value::Number(number) => Some(number.clone()),
            _ => None,
        }
    }

    fn encode(&self) -> Value {
        Value::Number(self.clone())
    }
}

/// A fractional or out-of-range number is an error, because treating it as unset would silently
/// select the default.
impl Data for i64 {
    fn ty() -> Type {
        Type::Number
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        let number = Number::decode(value, diagnostics)?;
        let whole = number.as_i64();
        if whole.is_none() {
            let why = if number.as_str().contains('.') {
                "has a fractional part"
            } else {
                "is out of range"
            };
            let cause = format!("The value must be a whole number, but {number} {why}.");
            diagnostics.error(Path::NONE, "Not a whole number", cause);
        }
        whole
    }

    fn encode(&self) -> Value {
        Value::integer(*self)
    }
}

impl<F: Field> Data for Vec<F> {
    fn ty() -> Type {
        Type::list(F::ty())
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        let element = |(index, value)| decode_at(value, || Path::NONE.index(index), diagnostics);
        Some(value.as_list()?.iter().enumerate().map(element).collect())
    }

    fn encode(&self) -> Value {
        Value::List(self.iter().map(F::encode).collect())
    }

    fn members() -> Vec<Attribute> {
        F::members()
    }
}

impl<F: Field> Data for BTreeMap<String, F> {
    fn ty() -> Type {
        Type::map(F::ty())
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        let entry = |(key, value): (&String, _)| {
            let element = decode_at(value, || Path::NONE.key(key), diagnostics);
            (key.clone(), element)
        };
        Some(value.as_map()?.iter().map(entry).collect())
    }

    fn encode(&self) -> Value {
        Value::object(self.iter().map(|(key, element)| (key, element.encode())))
    }

    fn members() -> Vec<Attribute> {
        F::members()
    }
}

impl<M: Model> Data for M {
    fn ty() -> Type {
        M::block().object()
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        value.as_map().map(|_| M::from_value(value, diagnostics))
    }

    fn encode(&self) -> Value {
        self.to_value()
    }

    fn members() -> Vec<Attribute> {
        M::block().attributes
    }
}

impl<M: Model> Blocks for Attr<M> {
    type Model = M;
    const NESTING: Nesting = Nesting::Single;
}

impl<M: Model> Blocks for List<M> {
    type Model = M;
    const NESTING: Nesting = Nesting::List;
}

impl<M: Model> Blocks for Map<M> {
    type Model = M;
    const NESTING: Nesting = Nesting::Map;
}
