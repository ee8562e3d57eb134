//! What a takeover needs to know about a member that another tool runs.

use serde::{Deserialize, Serialize};

/// A member that another tool runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The systemd unit that runs the member.
    pub unit: String,
    /// The data directory.
    pub data: String,
    /// The certificate presented to other members.
    pub peer: Pair,
    /// The certificate presented to clients.
    pub server: Pair,
    /// The certificate that the provider presents, if it is not `server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<Pair>,
    /// Paths of the trusted root certificates.
    pub roots: Vec<String>,
    /// No apply has started to stop the member. Always false in records of older releases, which
    /// stopped it immediately.
    #[serde(default)]
    pub is_untouched: bool,
}

impl Origin {
    /// The certificate that the provider presents to the member.
    pub fn presented(&self) -> &Pair {
        self.client.as_ref().unwrap_or(&self.server)
    }
}

/// A certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    /// Path of the certificate.
    pub certificate: String,
    /// Path of the key.
    pub key: String,
}

impl From<[String; 2]> for Pair {
    fn from([certificate, key]: [String; 2]) -> Self {
        Self { certificate, key }
    }
}
