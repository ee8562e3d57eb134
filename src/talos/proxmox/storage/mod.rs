//! Storages, their files, and the privileges to use them.

pub(crate) mod cluster;
pub(crate) mod content;
pub(crate) mod delete;
pub(crate) mod name;
pub(crate) mod permission;
pub(crate) mod status;
