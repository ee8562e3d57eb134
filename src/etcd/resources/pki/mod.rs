//! Issues and revokes certificates.

pub(crate) mod authorities;
pub(crate) mod external;
pub(crate) mod issuance;
pub(crate) mod revocation;
