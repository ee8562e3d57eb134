//! The facts of a step-ca that another tool runs.

use serde::{Deserialize, Serialize};

/// A step-ca as the command line of its unit and its `ca.json` describe it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousCa {
    /// SHA-256 of the root in DER, hex. Empty if the root cannot be read.
    pub root_fingerprint: String,
    /// The port that it listens on.
    pub port: u32,
    /// The names and addresses in its server certificate.
    pub dns_names: Vec<String>,
    /// The names of its provisioners.
    pub provisioners: Vec<String>,
    /// Whether it has a database, which records revocations.
    pub has_database: bool,
    /// Whether the root key is on the host, and the unit's password decrypts it.
    pub has_root_key: bool,
    /// Why it cannot be taken over; empty if it can.
    pub obstacle: String,
}
