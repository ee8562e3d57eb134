//! Certificates of an older tool, which members keep after they were taken over: clients know no others yet.
//!
//! A member shows one certificate to all clients, so these stay until every client trusts the CA of the cluster. Those of
//! that CA are issued and renewed meanwhile, and only clients use them.

use formats::role::{self, Role};

use crate::{
    etcd_cluster::names,
    host::rendered_file::RenderedFile,
    name::{Name, NodeKey},
};

/// What the name of a file ends with that holds the roots of an older tool and of the cluster's CA.
const ROOTS: &str = "-kept-roots.crt";

/// Whose certificates members show, and whose they accept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// Those of their CA, and of that alone.
    #[default]
    Issuer,
    /// They show those of the older tool, and accept both.
    Kept,
    /// They show those of their CA, and accept both: on the way to it alone.
    Both,
}

/// Path of a certificate that a member keeps, without the ending.
pub fn stem(cluster: &Name, key: &NodeKey, role: Role) -> String {
    format!("{}/{}-kept-{role}", names::TLS, names::member(cluster, key))
}

/// The file with all roots that members accept certificates of.
pub(crate) fn roots_path(cluster: &Name) -> String {
    format!("{}/{cluster}{ROOTS}", names::TLS)
}

/// The name in the server certificates of a cluster whose members look for `client_name` in those of clients. Empty
/// where clients verify them by the roots of an older tool: its certificates have no such name.
pub fn server_name(client_name: &str, ca_file: &str) -> String {
    if ca_file.ends_with(ROOTS) {
        String::new()
    } else {
        role::server_name(client_name)
    }
}

/// That file, from what the older tool trusts and the root of the cluster's CA. Anything but certificates is left out: the
/// older member's user chooses what is read.
pub fn roots(cluster: &Name, older: &[String], root: &str) -> RenderedFile {
    let mut all: Vec<&str> = Vec::new();
    let texts = older.iter().map(String::as_str).chain([root]);
    for certificate in texts.flat_map(certificates) {
        if !all.contains(&certificate) {
            all.push(certificate);
        }
    }
    RenderedFile::public(roots_path(cluster), all.join("\n") + "\n")
}

/// The certificates in a text in PEM.
fn certificates(text: &str) -> impl Iterator<Item = &str> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    text.match_indices(BEGIN).filter_map(|(start, _)| {
        let end = text[start..].find(END)?;
        Some(&text[start..start + end + END.len()])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roots_are_certificates_and_each_is_there_once() {
        let pem = |what: &str, text: &str| {
            format!("-----BEGIN {what}-----\n{text}\n-----END {what}-----\n")
        };
        let older = [
            format!(
                "# peers\n{}{}",
                pem("CERTIFICATE", "a"),
                pem("PRIVATE KEY", "secret")
            ),
            pem("CERTIFICATE", "a"),
            "root:x:0:0".to_owned(),
        ];
        let cluster = Name::parse("k8s").expect("a name");
        let file = roots(&cluster, &older, &pem("CERTIFICATE", "b"));
        assert_eq!(
            file.content,
            pem("CERTIFICATE", "a") + &pem("CERTIFICATE", "b")
        );
        let name = "k8s.client.etcd.internal";
        assert_eq!(server_name(name, &file.path), "");
        assert_eq!(server_name(name, "/etc/ca.crt"), "k8s.server.etcd.internal");
    }
}
