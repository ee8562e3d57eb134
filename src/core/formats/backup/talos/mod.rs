//! A Talos cluster as the source of backups (ADR 47).

mod history;

use std::{fmt, net::Ipv6Addr};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

pub(super) use self::history::outdated_records;
pub use self::history::{BootstrapMode, Histories, Position, Selection, emptied_cluster};
use crate::{digest::sha256, endpoint::Endpoint, name::Name, pki::pem, text};

/// The lifetime of a backup host's certificate.
pub const CERTIFICATE_DAYS: i64 = 365;

const DEFAULT_PORT: u16 = 50_000;

/// How a job reaches the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Talos {
    pub endpoints: Vec<Address>,
    /// The CA of the Talos API.
    pub root_pem: String,
}

/// The Talos API of one control plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    pub host: String,
    pub port: u16,
}

impl Address {
    /// Accepts what a talosconfig does: a host, with an optional port and `https://`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text::trim_value(text);
        if text.parse::<Ipv6Addr>().is_ok() {
            return Some(Self { host: text.to_owned(), port: DEFAULT_PORT });
        }
        let url = format!("https://{}", text.trim_prefix("https://"));
        let endpoint = Endpoint::parse(&url).ok().filter(|endpoint| endpoint.is_origin())?;
        Some(Self { host: endpoint.host.to_owned(), port: endpoint.port.unwrap_or(DEFAULT_PORT) })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        write!(formatter, "{open}{}{close}:{}", self.host, self.port)
    }
}

/// The ID in the names of a cluster's backups. It is derived from the name and not from the CA,
/// because the CA can be rotated.
pub fn id(cluster: &Name) -> String {
    sha256(format!("talos {cluster}").as_bytes())[..16].to_owned()
}

/// The first PEM block whose label ends with `label`. Talos also encodes PEM in base64.
pub fn der(given: &str, label: &str) -> Option<Vec<u8>> {
    let decoded =
        BASE64_STANDARD.decode(text::trim_value(given).split_whitespace().collect::<String>());
    let text = text::normalize_pem(&decoded.map_or_else(|_| given.to_owned(), text::decode));
    let block = pem::blocks(text).flatten().find(|block| block.tag().ends_with(label))?;
    Some(block.into_contents())
}

/// The files with which a schedule's host logs in.
pub fn credentials(schedule: &Name) -> super::Tls {
    let path = |folder, end| format!("/etc/etcd-node/{folder}backup-{schedule}.talos{end}");
    super::Tls {
        ca_file: path("", "-ca.crt"),
        certificate_file: path("", ".crt"),
        key_file: path("secrets/", ".key"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_endpoints_of_a_talosconfig() {
        for (text, expected) in [
            ("fd00::11", Some("[fd00::11]:50000")),
            ("[fd00::11]:443", Some("[fd00::11]:443")),
            ("https://cp1.test:50001", Some("cp1.test:50001")),
            ("10.0.0.11\n", Some("10.0.0.11:50000")),
            ("10.0.0.11/24", None),
            ("cp1:port", None),
            ("", None),
        ] {
            assert_eq!(Address::parse(text).map(|found| found.to_string()).as_deref(), expected);
        }
    }

    #[test]
    fn reads_pem_with_and_without_base64() {
        let text = pem::encode("ED25519 PRIVATE KEY", b"key");
        for given in [BASE64_STANDARD.encode(&text) + "\r\n", text] {
            assert_eq!(der(&given, "PRIVATE KEY"), Some(b"key".to_vec()));
            assert_eq!(der(&given, pem::CERTIFICATE), None);
        }
    }
}
