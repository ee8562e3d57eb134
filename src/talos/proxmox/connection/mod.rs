//! Endpoints, authentication and TLS trust.

pub(crate) mod fingerprint;
pub(crate) mod login;
pub(crate) mod settings;
pub(crate) mod trust;
