//! Parsing and validation of the attributes that several resources share.

pub mod address;
pub mod duration;
pub mod node;
pub mod shell;
pub mod suggestion;
