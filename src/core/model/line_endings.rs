//! Arguments that differ from the state only in their line endings.
//!
//! Git on Windows checks files out with CRLF, and `file()` keeps them. A colleague's plan would
//! then change every certificate or request that is read from a file, and the next plan on Linux
//! would change it back. Terraform Core lets a provider plan the prior value instead.

use crate::{
    path::Nesting,
    schema::{Block, Mode},
    value::Value,
};

impl Block {
    /// Replaces each string argument in `value` that differs from `prior` only in its line endings,
    /// also in nested blocks. A list is left alone: if one of its elements is unknown at first,
    /// Core requires the others to stay as they were planned.
    #[allow(clippy::disallowed_methods, reason = "the names come from the schema")]
    pub fn keep_line_endings(&self, prior: &Value, value: &mut Value) {
        for attribute in self.attributes.iter().filter(|one| one.mode != Mode::Computed) {
            let stored = prior.get(attribute.name);
            if is_equivalent(stored, value.get(attribute.name)) {
                value.set(attribute.name, stored.clone());
            }
        }
        let Value::Map(members) = value else { return };
        for nested in &self.blocks {
            let stored = prior.get(nested.name);
            match (members.get_mut(nested.name), nested.nesting) {
                (Some(inner), Nesting::Single) => nested.block.keep_line_endings(stored, inner),
                (Some(Value::List(inner)), Nesting::List) => {
                    for (stored, inner) in stored.as_list().unwrap_or_default().iter().zip(inner) {
                        nested.block.keep_line_endings(stored, inner);
                    }
                }
                (Some(Value::Map(inner)), Nesting::Map) => {
                    for (label, inner) in inner {
                        nested.block.keep_line_endings(stored.get(label), inner);
                    }
                }
                _ => {}
            }
        }
    }
}

fn is_equivalent(one: &Value, other: &Value) -> bool {
    let (Value::String(one), Value::String(other)) = (one, other) else { return false };
    one.replace("\r\n", "\n") == other.replace("\r\n", "\n")
}
