//! The steps that change a client certificate.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// One step. Each step can safely be repeated or interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Writes the root certificates and the renewal units. `precedes_reload` is whether a
    /// [`Step::Reload`] follows on this host.
    Install { node: NodeKey, precedes_reload: bool },
    /// Generates the key if needed, and issues the certificate.
    Issue { node: NodeKey },
    /// Reloads or restarts `reload_unit` if it runs, and checks that it is back. If it
    /// `is_resumed`, an earlier attempt may have broken the unit, which is then not skipped.
    Reload { node: NodeKey, unit: String, is_resumed: bool },
    /// Marks the creation as complete by deleting its journal entry.
    ClaimCreation { node: NodeKey },
}

impl Step {
    /// The node that the step runs on.
    pub fn node(&self) -> &NodeKey {
        match self {
            Self::Install { node, .. }
            | Self::Reload { node, .. }
            | Self::Issue { node }
            | Self::ClaimCreation { node } => node,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reload { node, unit, .. } if formatter.alternate() => {
                write!(formatter, "reload {unit} on node {node}")
            }
            Self::Reload { node, unit, .. } => {
                write!(formatter, "reload or restart {unit} on node {node}, one host at a time")
            }
            Self::Install { node, .. } => {
                write!(formatter, "write the root certificate and the renewal units on node {node}")
            }
            Self::Issue { node } => {
                write!(formatter, "issue the client certificate on node {node}")
            }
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
    /// The arguments that an import recovers. Opaque to the planner.
    pub record: String,
}

impl Manifest {
    /// Serializes the manifest.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a manifest serializes to JSON")
    }
}
