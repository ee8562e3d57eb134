//! The steps that change a backup schedule.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// One step. Each step can safely be repeated or interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Writes the job, the secrets and the timers.
    Install { node: NodeKey },
    /// Issues the certificate for the Talos API.
    Certify { node: NodeKey },
    /// Takes a backup now, which verifies the keys, the credentials and the connection to the
    /// store.
    TakeBackup { node: NodeKey },
    /// Saves a delta now, which verifies that the chain can be read and written.
    SaveDelta { node: NodeKey },
    /// Marks the creation as complete by deleting its journal entry.
    ClaimCreation { node: NodeKey },
}

impl Step {
    /// The node that the step runs on.
    pub fn node(&self) -> &NodeKey {
        match self {
            Self::Install { node }
            | Self::Certify { node }
            | Self::TakeBackup { node }
            | Self::SaveDelta { node }
            | Self::ClaimCreation { node } => node,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Install { node } => {
                write!(formatter, "install the backup job and its timer on node {node}")
            }
            Self::Certify { node } => {
                write!(formatter, "issue a certificate for the Talos API on node {node}")
            }
            Self::TakeBackup { node } => write!(formatter, "take a backup on node {node}"),
            Self::SaveDelta { node } => write!(formatter, "save a recovery point on node {node}"),
            Self::ClaimCreation { node } => {
                write!(formatter, "mark the creation as complete on node {node}")
            }
        }
    }
}

/// The record that an apply writes to a host's ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The format version, currently 1.
    pub format: u32,
    /// The resource's ID.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// The version of the secrets that were written; `None` if there are none.
    pub secrets_version: Option<i64>,
    /// The arguments that an import recovers. Opaque to the planner.
    pub record: String,
}

impl Manifest {
    /// Serializes the manifest.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a manifest serializes to JSON")
    }
}
