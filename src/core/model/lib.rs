//! Terraform's values and schemas, the typed [`Model`] that a resource declares, and the
//! [`Diagnostic`] that reaches a user.
//!
//! The crate is pure, so planners use it too. Only the plugin knows the wire format.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]
#![allow(clippy::disallowed_methods, reason = "works on values of any schema")]

// The derive macro names this crate.
#[cfg(test)]
extern crate self as model;

mod attr;
mod diagnostic;
pub mod field;
pub mod json;
mod known;
mod line_endings;
mod number;
mod object;
mod partial;
mod path;
mod schema;
#[cfg(test)]
mod tests;
mod types;
mod value;

pub use attr::{Attr, List, Map};
pub use diagnostic::{Diagnostic, Diagnostics, Severity};
pub use model_derive::Model;
pub use number::Number;
pub use object::{Model, State};
pub use partial::{Omit, Partial};
pub use path::{AttributeName, Nesting, Path, Segment};
pub use schema::{Attribute, Block, Mode, NestedBlock, Schema};
pub use types::{InvalidType, Object, Type};
pub use value::{Refinement, Value};
