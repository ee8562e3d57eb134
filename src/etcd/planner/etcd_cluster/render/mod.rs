//! What hosts get: the configuration file, units, certificate requests and other items.

pub(crate) mod certificate;
pub(crate) mod compaction;
pub(crate) mod defragmentation;
pub(crate) mod files;
pub(crate) mod gateway;
pub(crate) mod install;
pub(crate) mod layout;
pub(crate) mod notes;
pub(crate) mod proxy;
pub(crate) mod restoration;
pub(crate) mod revocation;
pub(crate) mod running;
pub(crate) mod token_key;
