//! The resource's entries in a host's ledger and journal.

use serde::{Deserialize, Serialize};

use super::transient::Transient;

/// The ledger's entry of the resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OwnerFact {
    pub id: String,
    /// The manifest that the provider wrote at its last change, as JSON.
    pub manifest: String,
}

/// An unfinished creation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JournalFact {
    /// The ID that it generated for the resource.
    pub id: String,
    /// SHA-256 of its configuration.
    #[serde(rename = "wish")]
    pub fingerprint: String,
    /// The user and machine that started it.
    pub by: String,
    /// Whether it has finished, although the resource is not yet known to be in a state.
    #[serde(default, rename = "is_made")]
    pub is_finished: bool,
    /// When the entry was written, by the host's clock; 0 if that is not recorded.
    #[serde(default)]
    pub since_ms: i64,
    /// The `state_name` of the provider that wrote it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state_name: String,
}

/// The faults among the helper's own files, by path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    pub missing: Vec<String>,
    /// The files whose owner is not root, or that have a mode that is too open or unusable.
    pub exposed: Vec<String>,
}

/// The state of the read-only login's files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginFiles {
    /// Drift sentences, without the node.
    pub(crate) faults: Vec<String>,
    #[serde(skip)]
    pub(crate) digests: Transient<Vec<String>>,
}

impl LoginFiles {
    pub fn is_current(&self) -> bool {
        self.faults.is_empty()
    }
}
