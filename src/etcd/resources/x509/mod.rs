//! Parses certificates.

pub(crate) mod ca_certificate;
pub(crate) mod root_certificate;
