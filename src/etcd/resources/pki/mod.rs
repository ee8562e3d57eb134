//! Issues certificates and reads root certificates.

pub(crate) mod authorities;
pub(crate) mod ca_certificate;
pub(crate) mod external;
pub(crate) mod issuance;
pub(crate) mod revocation;
pub(crate) mod root_certificate;
