//! Certificates, and the CAs that issue and revoke them.

pub mod ca;
pub mod domain;
pub mod issuer;
pub mod pem;
pub mod pin;
pub mod revocation;
pub mod role;
pub mod serial;
