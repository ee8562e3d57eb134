//! Certificates of the previous tool, which members keep after a takeover because clients trust no
//! others yet.
//!
//! A member presents the same certificate to all clients, so it keeps the old one until every
//! client trusts the cluster's CA. In the meantime, certificates from that CA are issued and
//! renewed, but only clients use them.

use std::collections::BTreeSet;

use formats::pki::{
    pin::Pin,
    role::{self, Role},
};

use crate::{
    etcd_cluster::names,
    host::rendered_file::RenderedFile,
    name::{Name, NodeKey},
};

/// File name suffix of the bundle with the roots of the previous tool and of the cluster's CA.
const ROOTS: &str = "-kept-roots.crt";

/// Whose certificates members present and accept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// Members present and accept only certificates from their issuer.
    #[default]
    Issuer,
    /// Members present certificates of the previous tool, and accept both.
    PreviousTool,
    /// Members present certificates from their issuer, and accept both. This is the transition to
    /// `Issuer`.
    Both,
}

/// Path of a kept certificate, without the extension.
pub fn stem(cluster: &Name, key: &NodeKey, role: Role) -> String {
    format!("{}/{}-kept-{role}", names::TLS, names::member(cluster, key))
}

/// Path of the bundle with all roots that members accept during a takeover.
pub(crate) fn roots_path(cluster: &Name) -> String {
    format!("{}/{cluster}{ROOTS}", names::TLS)
}

/// The server name that corresponds to `client_name`. Empty if clients verify members with the
/// previous tool's roots, because its certificates have no such name.
pub fn server_name(client_name: &str, ca_file: &str) -> String {
    if ca_file.ends_with(ROOTS) { String::new() } else { role::server_name(client_name) }
}

/// Builds the bundle from the previous tool's roots and the root of the cluster's CA. Everything
/// but certificates is dropped, because the previous member's user controls which files are read.
pub fn roots(
    cluster: &Name,
    previous: &[String],
    root: &str,
    pins: &BTreeSet<Pin>,
) -> RenderedFile {
    let mut all: Vec<&str> = Vec::new();
    let texts = previous.iter().map(String::as_str).chain([root]);
    for certificate in texts.flat_map(formats::pki::pem::certificate_texts) {
        if !all.contains(&certificate) {
            all.push(certificate);
        }
    }
    let pins: String = pins.iter().map(Pin::to_string).collect();
    RenderedFile::public(roots_path(cluster), pins + &all.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bundle_contains_only_certificates_without_duplicates() {
        let pem = |what: &str, text: &str| {
            format!("-----BEGIN {what}-----\n{text}\n-----END {what}-----\n")
        };
        let previous = [
            format!("# peers\n{}{}", pem("CERTIFICATE", "a"), pem("PRIVATE KEY", "secret")),
            pem("CERTIFICATE", "a"),
            "root:x:0:0".to_owned(),
        ];
        let cluster = Name::parse("k8s").expect("a name");
        let file = roots(&cluster, &previous, &pem("CERTIFICATE", "b"), &BTreeSet::new());
        assert_eq!(file.content, pem("CERTIFICATE", "a") + &pem("CERTIFICATE", "b"));
        let name = "k8s.client.etcd.internal";
        assert_eq!(server_name(name, &file.path), "");
        assert_eq!(server_name(name, "/etc/ca.crt"), "k8s.server.etcd.internal");
    }
}
