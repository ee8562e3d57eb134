//! What a host records about the CA that issues its certificates.

use serde::{Deserialize, Serialize};

/// `/etc/etcd/issuers/<ca>.json`: what renewal on a host needs to know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuerFile {
    /// 1.
    pub format: u32,
    /// Name of the CA.
    pub name: String,
    /// All URLs; renewal tries each, last good first.
    pub urls: Vec<String>,
    /// SHA-256 of the root in DER, hex.
    pub fingerprint: String,
    /// The root certificate: the only trust that renewal has.
    pub root_pem: String,
}

/// Ends the names that only CAs get: members of clusters have the other names of their hosts in their certificates,
/// and could pass for a CA that is on the same host.
const OF_CAS: &str = ".ca.etcd.internal";

/// The name of a CA in the certificate that it shows.
pub fn name_of_ca(ca: &str) -> String {
    format!("{ca}{OF_CAS}")
}

/// Whether a name is one that only CAs get.
pub fn is_name_of_ca(name: &str) -> bool {
    name.ends_with(OF_CAS)
}
