//! An attribute that accepts an object, but must not depend on one of its members.
//!
//! The CLIs drop each member that an attribute's type lacks. For example, `cluster` of an ephemeral
//! certificate is a `Partial<ClusterHandle>`: users pass the whole handle, and its unknown SSH
//! settings do not make the attribute unknown.

use std::collections::BTreeMap;

use crate::{
    attr::Attr, diagnostic::Diagnostics, field::Data, object::Model, path::AttributeName,
    types::Type, value::Value,
};

/// A model that some attributes accept without one member.
pub trait Omit: Model {
    const OMITTED: AttributeName;
}

/// A model whose type and value lack [`Omit::OMITTED`]. That member is read as null.
#[derive(Clone, Debug, PartialEq)]
pub struct Partial<M>(pub M);

impl<M: Omit> Data for Partial<M> {
    fn ty() -> Type {
        let mut block = M::block();
        block.attributes.retain(|one| one.name != M::OMITTED.as_str());
        block.object()
    }

    fn decode(value: &Value, diagnostics: &mut Diagnostics) -> Option<Self> {
        <M as Data>::decode(value, diagnostics).map(Self)
    }

    fn encode(&self) -> Value {
        let mut attributes = BTreeMap::new();
        self.0.write(&mut attributes);
        attributes.remove(M::OMITTED.as_str());
        Value::Map(attributes)
    }
}

impl<M: Clone> Attr<Partial<M>> {
    /// The same value with the model's own type.
    pub fn whole(&self) -> Attr<M> {
        match self {
            Self::Null => Attr::Null,
            Self::Unknown(refinement) => Attr::Unknown(refinement.clone()),
            Self::Known(Partial(model)) => Attr::Known(model.clone()),
        }
    }
}
