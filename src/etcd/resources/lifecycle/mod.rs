//! The parts of create, read, update, delete and import that resources share.

pub(crate) mod creation;
pub(crate) mod deletion;
pub(crate) mod identity;
pub(crate) mod import;
pub(crate) mod outcome;
#[cfg(test)]
mod properties;
