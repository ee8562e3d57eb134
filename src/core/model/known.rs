//! Errors in the known part of a configuration.
//!
//! `tofu validate` knows no variable, and a first plan knows no address of a new machine. A
//! resource still validates what it has, with defaults in place of the rest. For
//! `{ nodes = var.hosts, client_port = 99999 }`, that finds "No nodes" and "Invalid port", and only
//! the second is about a value that the user wrote.
//!
//! A check that compares two attributes must itself be skipped while the other one is unknown.
//! `tests/simulation/values/unknown.rs` tests that for every argument.

use crate::{
    diagnostic::Diagnostics,
    path::{Path, Segment},
    value::Value,
};

impl Diagnostics {
    /// Adds the errors in `found` that point at a known value of `config`, unless they were
    /// reported already. Warnings wait until everything is known.
    pub fn extend_known(&mut self, found: Self, config: &Value) {
        for diagnostic in found.0 {
            let refuses = diagnostic.is_error() || diagnostic.is_error_if_configured;
            if refuses && is_known(at(config, &diagnostic.path)) && !self.0.contains(&diagnostic) {
                self.0.push(diagnostic);
            }
        }
    }
}

#[allow(clippy::disallowed_methods, reason = "the names come from a path")]
fn at<'a>(config: &'a Value, path: &Path) -> &'a Value {
    path.segments().iter().fold(config, |value, segment| match segment {
        Segment::Attribute(name) => value.get(name.as_str()),
        Segment::Name(name) | Segment::Key(name) => value.get(name),
        Segment::Index(index) => {
            value.as_list().and_then(|list| list.get(*index)).unwrap_or(&Value::Null)
        }
    })
}

/// An error at a list is about one of its known elements, or says that it has none.
fn is_known(value: &Value) -> bool {
    let has_known_element = value.as_list().unwrap_or_default().iter().any(Value::is_wholly_known);
    !value.is_null() && (value.is_wholly_known() || has_known_element)
}
