//! The step-ca on this host: creation, signing, key transfer and the register of consumers.

mod anchor;
mod client;
mod configuration;
mod consumers;
mod csr;
mod external;
mod initialise;
mod issue;
mod key_pair;
mod local;
mod permissions;
mod previous;
mod raw_name;
mod response;
mod short_lived;
mod sign;
mod signing_key;
mod transfer;

pub(crate) use client::{client, loopback, text, with_tls};
pub(crate) use configuration::Configuration;
pub(crate) use consumers::{Register, forget, reregister};
pub(crate) use external::{encrypted_key, root as external_root};
pub(crate) use formats::pki::ca::{CONFIGURATION, INTERMEDIATE, ROOT};
pub(crate) use initialise::initialise;
pub(crate) use issue::run as issue;
pub(crate) use key_pair::missing_files;
pub(crate) use local::url as local_url;
pub(crate) use permissions::{exposed, unreadable};
pub(crate) use previous::{fact as previous_fact, retire as retire_previous};
pub(crate) use response::Signed;
pub(crate) use sign::{is_standby, sign, test_provisioner_key};
pub(crate) use signing_key::{test_root_key, test_signing};
pub(crate) use transfer::{pack, parts, place, seal, test_archive};

/// The CSR for the intermediate. Only a CA that is its own trust anchor has one.
pub(crate) const REQUEST: &str = "certs/intermediate_ca.csr";
/// The clusters and clients that use the CA.
pub(crate) const REGISTER: &str = "consumers.json";

/// The provisioners and names of a CA that was taken over.
const PREVIOUS: &str = "config/previous.json";
/// The provisioner's private key; step-ca itself never needs it.
pub(crate) const PROVISIONER_KEY: &str = "secrets/provisioner_key";
