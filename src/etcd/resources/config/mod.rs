//! Blocks and attributes that the provider block or several resources share.

pub(crate) mod cluster_handle;
pub(crate) mod issuer_handle;
pub(crate) mod ssh;
