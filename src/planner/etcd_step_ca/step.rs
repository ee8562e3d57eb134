//! What is done to a CA, as data.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// One step. Each is safe to repeat and to be cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Directories and claims on the host.
    PrepareHost {
        /// On which node.
        node: NodeKey,
    },
    /// step-ca and the step CLI.
    InstallPrograms {
        /// On which node.
        node: NodeKey,
    },
    /// Root, intermediate, provisioner, passwords, ca.json: where they are absent or differ.
    Initialise {
        /// On which node.
        node: NodeKey,
    },
    /// All keys of the CA, from another node.
    CopyKeys {
        /// On which node.
        node: NodeKey,
        /// Whose keys.
        from: NodeKey,
    },
    /// A successor of the intermediate.
    RenewIntermediate {
        /// On which node.
        node: NodeKey,
    },
    /// ca.json for keys that came from another node.
    Configure {
        /// On which node.
        node: NodeKey,
    },
    /// The unit.
    WriteFiles {
        /// On which node.
        node: NodeKey,
    },
    /// The rules of sudo for `etcd-node issue`.
    WriteSudoRules {
        /// On which node.
        node: NodeKey,
    },
    /// Starts at boot.
    EnableUnit {
        /// On which node.
        node: NodeKey,
    },
    /// Starts it.
    StartUnit {
        /// On which node.
        node: NodeKey,
    },
    /// Restarts it for a new configuration: signing pauses for a second.
    RestartUnit {
        /// On which node.
        node: NodeKey,
    },
    /// Waits until it answers.
    AwaitHealthy {
        /// On which node.
        node: NodeKey,
    },
    /// It signs from now on.
    Activate {
        /// On which node.
        node: NodeKey,
    },
    /// It refuses to sign from now on, and step-ca stops unless standbys renew.
    StandBy {
        /// On which node.
        node: NodeKey,
    },
    /// The creation is complete: its journal entry goes.
    ClaimCreation {
        /// On which node.
        node: NodeKey,
    },
}

impl Step {
    /// The node whose lane it runs in, and what a plan says.
    fn about(&self) -> (&NodeKey, String) {
        match self {
            Self::PrepareHost { node } => (node, format!("prepare the host of {node}")),
            Self::InstallPrograms { node } => (node, format!("install step-ca and step on {node}")),
            Self::Initialise { node } => (
                node,
                format!("make keys and configuration of the CA on {node} where they differ"),
            ),
            Self::CopyKeys { node, from } => (
                node,
                format!("copy the keys of the CA from {from} to {node}, encrypted end to end"),
            ),
            Self::RenewIntermediate { node } => (
                node,
                format!("make another intermediate on {node}, which the same root signs"),
            ),
            Self::Configure { node } => {
                (node, format!("write the configuration of the CA on {node}"))
            }
            Self::WriteFiles { node } => (node, format!("write the unit on {node}")),
            Self::WriteSudoRules { node } => (node, format!("set who may issue on {node}")),
            Self::EnableUnit { node } => (node, format!("enable the unit on {node}")),
            Self::StartUnit { node } => (node, format!("start step-ca on {node}")),
            Self::RestartUnit { node } => (
                node,
                format!("restart step-ca on {node}; signing pauses for a moment"),
            ),
            Self::AwaitHealthy { node } => (node, format!("wait until step-ca on {node} answers")),
            Self::Activate { node } => (node, format!("let the CA on {node} sign")),
            Self::StandBy { node } => (node, format!("let the CA on {node} stand by")),
            Self::ClaimCreation { node } => {
                (node, format!("close the journal of the creation on {node}"))
            }
        }
    }

    /// The node whose lane it runs in.
    pub fn node(&self) -> &NodeKey {
        self.about().0
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // `{:#}` is for error titles, and omits the plan's warning.
            Self::RestartUnit { node } if formatter.alternate() => {
                write!(formatter, "restart step-ca on {node}")
            }
            _ => formatter.write_str(&self.about().1),
        }
    }
}
