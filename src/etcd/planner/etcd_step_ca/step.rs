//! The steps that change a CA.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// One step. Each step can safely be repeated or interrupted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Creates the directories and claims the port.
    PrepareHost { node: NodeKey },
    /// Installs step-ca and the step CLI.
    InstallBinaries { node: NodeKey },
    /// Creates or corrects the root, the intermediate, the provisioner, the passwords and
    /// `ca.json`.
    Initialise { node: NodeKey },
    /// Copies all keys of the CA from another node.
    CopyKeys { node: NodeKey, from: NodeKey },
    /// Installs the keys from a backup.
    RestoreKeys { node: NodeKey },
    /// Replaces the intermediate with a new one under the same root.
    RenewIntermediate { node: NodeKey },
    /// Replaces the intermediate certificate with the one that the parent CA signed.
    InstallIntermediate { node: NodeKey },
    /// Writes `ca.json` for keys that were copied from another node.
    Configure { node: NodeKey },
    /// Writes the systemd unit.
    WriteFiles { node: NodeKey },
    /// Writes the sudo rules for `etcd-node issue`.
    WriteSudoRules { node: NodeKey },
    /// Disables and stops the unit with which another tool ran the CA.
    RetirePrevious { node: NodeKey, unit: String },
    /// Enables the unit at boot.
    EnableUnit { node: NodeKey },
    /// Starts step-ca.
    StartUnit { node: NodeKey },
    /// Restarts step-ca to load a new configuration. Signing pauses for about a second.
    RestartUnit { node: NodeKey },
    /// Waits until step-ca responds.
    AwaitHealthy { node: NodeKey },
    /// Makes the node the active one.
    Activate { node: NodeKey },
    /// Makes the node a standby. step-ca is stopped unless `standbys_renew` is set.
    StandBy { node: NodeKey },
    /// Marks the creation as complete by deleting its journal entry.
    ClaimCreation { node: NodeKey },
}

impl Step {
    /// The step's node, and its sentence in the plan.
    fn node_and_description(&self) -> (&NodeKey, String) {
        match self {
            Self::PrepareHost { node } => (node, format!("prepare the host of node {node}")),
            Self::InstallBinaries { node } => {
                (node, format!("install step-ca and step on node {node}"))
            }
            Self::Initialise { node } => {
                (node, format!("create or update the CA's keys and configuration on node {node}"))
            }
            Self::CopyKeys { node, from } => (
                node,
                format!("copy the CA's keys from node {from} to node {node}, encrypted end to end"),
            ),
            Self::RestoreKeys { node } => {
                (node, format!("restore the CA's keys from a backup on node {node}"))
            }
            Self::RenewIntermediate { node } => {
                (node, format!("renew the intermediate under the same root on node {node}"))
            }
            Self::InstallIntermediate { node } => {
                (node, format!("install the signed intermediate on node {node}"))
            }
            Self::Configure { node } => {
                (node, format!("write the CA's configuration on node {node}"))
            }
            Self::WriteFiles { node } => (node, format!("write the systemd unit on node {node}")),
            Self::WriteSudoRules { node } => {
                (node, format!("update the sudo rules for may_issue on node {node}"))
            }
            Self::RetirePrevious { node, unit } => {
                (node, format!("stop and disable {unit} of the previous tool on node {node}"))
            }
            Self::EnableUnit { node } => (node, format!("enable the systemd unit on node {node}")),
            Self::StartUnit { node } => (node, format!("start step-ca on node {node}")),
            Self::RestartUnit { node } => {
                (node, format!("restart step-ca on node {node}; signing pauses briefly"))
            }
            Self::AwaitHealthy { node } => {
                (node, format!("wait until step-ca on node {node} responds"))
            }
            Self::Activate { node } => (node, format!("make node {node} the active node")),
            Self::StandBy { node } => (node, format!("make node {node} a standby")),
            Self::ClaimCreation { node } => {
                (node, format!("mark the creation as complete on node {node}"))
            }
        }
    }

    /// The node that the step runs on.
    pub fn node(&self) -> &NodeKey {
        self.node_and_description().0
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // `{:#}` is for error titles, and omits the plan's warning.
            Self::RestartUnit { node } if formatter.alternate() => {
                write!(formatter, "restart step-ca on node {node}")
            }
            _ => formatter.write_str(&self.node_and_description().1),
        }
    }
}
