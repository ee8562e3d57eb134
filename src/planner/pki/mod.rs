//! Certificate issuers, trusted roots and renewal.

pub mod issuer;
pub(crate) mod renewal;
pub mod trusted_roots;
