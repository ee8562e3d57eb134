//! A member that another tool runs, as far as a takeover must know it.

use serde::{Deserialize, Serialize};

/// A member that another tool runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The service that runs it.
    pub unit: String,
    /// Its data directory.
    pub data: String,
    /// What it shows to other members.
    pub peer: Pair,
    /// What it shows to clients.
    pub server: Pair,
    /// Files with the roots that it trusts.
    pub roots: Vec<String>,
    /// No apply has begun to stop it. Older builds began at once.
    #[serde(default)]
    pub is_untouched: bool,
}

/// A certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    /// Path of the certificate.
    pub certificate: String,
    /// Path of the key.
    pub key: String,
}
