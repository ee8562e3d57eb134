//! File access: paths, atomic writes, bounded reads, checksums and symlink-safe directory walks.

pub(crate) mod atomic;
pub(crate) mod bounded;
pub(crate) mod digest;
pub(crate) mod flags;
pub(crate) mod ownership;
pub(crate) mod record;
pub(crate) mod root;
pub(crate) mod tree;
