//! Certificate issuers, trusted roots and renewal.

pub mod certificate;
pub mod common_name;
pub mod issuer;
pub mod name_constraints;
pub mod renewal;
pub mod revocation;
pub mod trusted_roots;
