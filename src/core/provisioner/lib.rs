//! The keys and one-time tokens of step-ca's JWK provisioners. The helper mints tokens for a CA on
//! its own host, and the provider for an external CA, whose password no host may learn.

pub mod http;
mod jwe;
pub mod token;
