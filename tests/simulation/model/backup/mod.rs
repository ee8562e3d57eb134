//! Backups. The objects have the real names, manifests and encryption; only their plaintext is the
//! model's.

pub(crate) mod bucket;
mod schedule;
pub(crate) mod snapshot;
