//! The CA on this host: made once, asked to sign, with a register of its consumers.

mod client;
mod configuration;
mod consumers;
mod csr;
mod external;
mod initialise;
mod issue;
mod jwe;
mod key_pair;
mod permissions;
mod response;
mod short_lived;
mod sign;
mod signing_key;
mod token;
mod transfer;

pub(crate) use client::{client, loopback, text};
pub(crate) use configuration::Configuration;
pub(crate) use consumers::{Register, enter_again, forget};
pub(crate) use external::root as foreign_root;
pub(crate) use initialise::initialise;
pub use issue::run as issue;
pub(crate) use key_pair::lost;
pub(crate) use permissions::{closed, exposed};
pub(crate) use response::Signed;
pub(crate) use sign::{sign, stands_by};
pub(crate) use signing_key::trial;
pub(crate) use transfer::{offer, pack, parts, place, seal, try_packed};

/// The root certificate below the directory of a CA.
pub(crate) const ROOT: &str = "certs/root_ca.crt";
/// The intermediate certificate, which signs.
pub(crate) const INTERMEDIATE: &str = "certs/intermediate_ca.crt";
/// What step-ca reads.
pub(crate) const CONFIGURATION: &str = "config/ca.json";
/// The provisioner's private key; step-ca itself never needs it.
pub(crate) const PROVISIONER_KEY: &str = "secrets/provisioner_key";
