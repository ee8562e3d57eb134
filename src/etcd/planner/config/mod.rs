//! Parsing and validation of the attributes that several resources share.

pub mod address;
pub mod duration;
pub mod node;
pub(crate) mod shell;
pub mod suggestion;
