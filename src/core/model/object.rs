//! The typed model of a resource, a block or an object.

use std::collections::BTreeMap;

use crate::{
    diagnostic::Diagnostics,
    path::AttributeName,
    schema::{Block, Schema},
    value::Value,
};

/// A struct with one field per attribute. `#[derive(Model)]` generates its schema, its decoding and
/// encoding, and an [`AttributeName`] constant per field, such as `Config::CLIENT_PORT`, at which
/// diagnostics point.
///
/// Doc comments become the descriptions in the schema and in the reference pages. A field is a
/// required attribute unless `#[tf(...)]` says otherwise:
///
/// | Option | Meaning |
/// |---|---|
/// | `optional`, `computed` | Who sets the attribute. With both, it is computed unless the user sets it. |
/// | `sensitive`, `write_only` | Hidden in the CLI's output; never stored. |
/// | `description = <expression>` | Replaces the doc comment, for a description that is shared or generated. It also applies to the struct. |
/// | `nested` | Appends the descriptions of an object's attributes. |
/// | `may_be_unknown` | Steps can be planned without this argument. See [`Model::unknown_inputs`]. |
/// | `block` | A nested block: one for `Attr<M>`, any number for `List<M>`, and labelled ones for `Map<M>`. |
/// | `flatten`, `flatten = <block>` | The attributes of another model, which `AsRef` and `AsMut` return. The expression replaces that model's [`Model::block`]. |
///
/// The default of a model has only null attributes.
pub trait Model: Clone + Default + PartialEq + Send + Sync + 'static {
    /// The first attribute. A diagnostic about a whole block points at it, because Core cannot find
    /// the line of a block.
    const FIRST: &'static str;

    fn block() -> Block;

    /// Reports every invalid attribute, and reads it as null.
    fn from_value(value: &Value, diagnostics: &mut Diagnostics) -> Self;

    fn write(&self, attributes: &mut BTreeMap<String, Value>);

    /// The arguments that are needed to plan steps, and are known only after apply.
    fn unknown_inputs(&self) -> Vec<AttributeName>;

    /// Marks the attributes that only the provider sets as known after apply.
    fn mark_computed_unknown(&mut self);

    fn schema() -> Schema {
        Schema { version: 0, block: Self::block() }
    }

    /// Decodes a value that has been validated before.
    fn of(value: &Value) -> Self {
        Self::from_value(value, &mut Diagnostics::default())
    }

    /// Changes a value of a larger model, of which this one declares a part. Attributes that the
    /// value lacks stay absent.
    fn edit(value: &mut Value, change: impl FnOnce(&mut Self)) {
        let mut part = Self::of(value);
        let before = part.to_value();
        change(&mut part);
        let after = part.to_value();
        let Value::Map(attributes) = value else {
            return;
        };
        for (name, attribute) in attributes {
            if before.get(name) != after.get(name) {
                attribute.clone_from(after.get(name));
            }
        }
    }

    fn to_value(&self) -> Value {
        let mut attributes = BTreeMap::new();
        self.write(&mut attributes);
        Value::Map(attributes)
    }
}

/// How a resource sees its configuration, plan and state: as a [`Model`], or untyped.
pub trait State: Clone + Send + Sync + 'static {
    /// The state of an object that may not exist. The default is that it does not.
    type OrNull: Clone + Default + From<Self> + Send + Sync;
}

impl State for Value {
    type OrNull = Self;
}

impl<M: Model> State for M {
    type OrNull = Option<M>;
}
