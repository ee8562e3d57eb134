//! What a host records about the CA that issues its certificates.

use serde::{Deserialize, Serialize};

/// `/etc/etcd/issuers/<ca>.json`: the CA settings that certificate renewal needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuerFile {
    /// Always 1.
    pub format: u32,
    /// Name of the CA.
    pub name: String,
    /// Renewal tries each URL, starting with the last one that worked.
    pub urls: Vec<String>,
    /// SHA-256 of the root in DER, hex.
    pub fingerprint: String,
    /// The root certificate, which is the only trust anchor for renewal.
    pub root_pem: String,
}

/// The suffix of names that are reserved for CAs. Member certificates contain their host's other
/// names, so without a reserved name a member could impersonate a CA on the same host.
const CA_SUFFIX: &str = ".ca.etcd.internal";

/// The reserved name in a CA's server certificate.
pub fn reserved_ca_name(ca: &str) -> String {
    format!("{ca}{CA_SUFFIX}")
}

/// Whether a name is reserved for CAs.
pub fn is_reserved_ca_name(name: &str) -> bool {
    crate::pki::domain::strip(name).ends_with(CA_SUFFIX)
}
