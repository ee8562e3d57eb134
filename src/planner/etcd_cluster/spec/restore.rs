//! Which backup the data of a cluster is from, as a person asks for it and as hosts write it down.

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// What a source begins with that is a member and no backup.
const MEMBER: &str = "member:";

/// What a person asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restore {
    /// `latest`, or which backup.
    pub from: String,
    /// A new one replaces the data of a cluster that exists; without one only a creation restores.
    pub trigger: Option<String>,
    /// Nodes whose hosts are lost for good, by key: no step waits for them.
    pub gone: Vec<String>,
    /// What the cluster of the backup had in the names that let certificates in. A creation finds it out.
    pub scope: Option<String>,
}

impl Restore {
    /// The node whose member is to go on alone, if one is named.
    pub fn survivor(&self) -> Option<&str> {
        self.from.strip_prefix(MEMBER)
    }

    /// Whether the host of a node is lost for good.
    pub(crate) fn is_gone(&self, key: &NodeKey) -> bool {
        self.gone.iter().any(|gone| gone == key.as_str())
    }
}

/// What a host has written down of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// What asked for it; none for a creation.
    pub trigger: Option<String>,
    /// The backup that all members get.
    pub backup: String,
    /// What all members add to its revision.
    #[serde(default)]
    pub revision_bump: i64,
    /// The member here has its data.
    pub is_done: bool,
}

impl Restored {
    /// What a host writes down before its member is touched.
    pub fn begin(restore: Option<&Restore>, backup: String, revision_bump: i64) -> Self {
        Self {
            trigger: restore.and_then(|restore| restore.trigger.clone()),
            backup,
            revision_bump,
            is_done: false,
        }
    }

    /// Whether the data is that of a member that goes on alone.
    pub(crate) fn is_of_survivor(&self) -> bool {
        self.backup.starts_with(MEMBER)
    }
}
