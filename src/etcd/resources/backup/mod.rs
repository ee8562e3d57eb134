//! Takes snapshots, and stores them in buckets and local directories.

pub(crate) mod access;
pub(crate) mod bucket;
pub(crate) mod kms;
pub(crate) mod local_directory;
pub(crate) mod passphrase;
pub(crate) mod snapshot;
pub(crate) mod talos;
