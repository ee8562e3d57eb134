//! Blocks and attributes that the provider block or several resources share.

pub(crate) mod attributes;
pub(crate) mod change_plan;
pub(crate) mod cluster_handle;
pub(crate) mod issuer_handle;
pub(crate) mod nodes;
pub(crate) mod services;
pub(crate) mod ssh;
pub(crate) mod timeouts;
pub(crate) mod values;
