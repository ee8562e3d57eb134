//! Certificates: key generation, renewal, and the step-ca on this host.

pub(crate) mod ca;
pub(crate) mod certificate;
pub(crate) mod renew;
pub(crate) mod x509;
