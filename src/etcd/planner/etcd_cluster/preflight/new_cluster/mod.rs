//! Checks before a cluster is created, or its creation is resumed.

pub(crate) mod admission;
pub(crate) mod data_version;
pub(crate) mod disk_restore;
pub(crate) mod leftovers;
pub(crate) mod remains;
pub(crate) mod unfinished_create;
pub(crate) mod unsupported;
