//! Certificates: key generation, renewal, and the step-ca on this host.

pub(crate) mod ca;
pub(crate) mod certificate;
mod credential;
pub(crate) mod renew;
pub(crate) mod x509;
