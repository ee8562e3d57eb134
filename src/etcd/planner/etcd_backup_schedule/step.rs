//! The steps that change a backup schedule.

use std::fmt;

use super::secrets::SecretsUpdate;
use crate::name::NodeKey;

/// One step. Each step can safely be repeated or interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Writes the job, the secrets and the timers.
    Install { node: NodeKey, secrets: SecretsUpdate },
    /// Issues the certificate for the Talos API.
    Certify { node: NodeKey },
    /// Takes a backup now, which verifies the keys, the credentials and the connection to the
    /// store. With `verifies_secrets`, it then records that the host's own secrets work.
    TakeBackup { node: NodeKey, verifies_secrets: bool },
    /// Saves a delta now, which verifies that the chain can be read and written.
    SaveDelta { node: NodeKey },
    /// Marks the creation as complete by deleting its journal entry.
    ClaimCreation { node: NodeKey },
}

impl Step {
    /// The node that the step runs on.
    pub fn node(&self) -> &NodeKey {
        match self {
            Self::Install { node, .. }
            | Self::Certify { node }
            | Self::TakeBackup { node, .. }
            | Self::SaveDelta { node }
            | Self::ClaimCreation { node } => node,
        }
    }
}

/// The steps that may run at the same time. Hosts verify their secrets one after another, because
/// two backups that start in the same second would get the same name.
pub fn wave(steps: &[Step]) -> Vec<Step> {
    let mut backups: Vec<(bool, &NodeKey)> = Vec::new();
    for step in steps {
        if let Step::TakeBackup { node, verifies_secrets } = step {
            backups.push((*verifies_secrets, node));
        }
    }
    backups.sort();
    let waits = |node: &NodeKey| backups.iter().skip(1).any(|backup| *backup == (true, node));
    steps.iter().filter(|step| !waits(step.node())).cloned().collect()
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Install { node, .. } => {
                write!(formatter, "write the backup job and its timer on node {node}")
            }
            Self::Certify { node } => {
                write!(formatter, "issue a certificate for the Talos API on node {node}")
            }
            Self::TakeBackup { node, verifies_secrets: false } => {
                write!(formatter, "take a backup on node {node}")
            }
            Self::TakeBackup { node, verifies_secrets: true } => {
                write!(formatter, "take a backup on node {node}, to verify its secrets")
            }
            Self::SaveDelta { node } => write!(formatter, "save a recovery point on node {node}"),
            Self::ClaimCreation { node } => {
                write!(formatter, "mark the creation as complete on node {node}")
            }
        }
    }
}
