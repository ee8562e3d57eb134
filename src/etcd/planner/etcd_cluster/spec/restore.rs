//! A restore as the user configures it, and as the hosts record it.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::config::Config;
use crate::name::NodeKey;

/// Prefix of a restore source that names a member instead of a backup.
const MEMBER: &str = "member:";

/// Prefix of a restore source that names a data directory.
const DISK: &str = "disk:";

/// A data directory that no member uses, as `disk:<key>` or `disk:<key>@<revision>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskSource {
    /// The node whose host has it.
    pub key: NodeKey,
    /// The revision identifies the directory even after that was moved aside.
    pub revision: Option<i64>,
}

impl DiskSource {
    /// `None` if `from` has another form, and an error if it is invalid.
    pub fn parse(from: &str) -> Option<Result<Self, String>> {
        let rest = from.strip_prefix(DISK)?;
        let (key, revision) = match rest.split_once('@') {
            Some((key, revision)) => (key, revision.parse().map(Some).ok()),
            None => (rest, Some(None)),
        };
        let source = NodeKey::parse(key).ok().zip(revision);
        Some(source.map(|(key, revision)| Self { key, revision }).ok_or_else(|| {
            format!("{from:?} must have the form disk:<key> or disk:<key>@<revision>")
        }))
    }
}

impl fmt::Display for DiskSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{DISK}{}", self.key)?;
        self.revision.map_or(Ok(()), |revision| write!(formatter, "@{revision}"))
    }
}

/// The `restore` block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restore {
    /// `latest`, the name of a backup, a [`DiskSource`], or `member:` and a node key.
    pub from: String,
    /// Changing it replaces the data of an existing cluster. Without it, the restore only happens
    /// at creation.
    pub trigger: Option<String>,
    /// Keys of the nodes whose hosts are permanently lost. No step waits for them.
    pub lost_nodes: Vec<String>,
    /// Changing it confirms another recovery on new hosts.
    pub confirmation: Option<String>,
    /// The certificate scope of the backed-up cluster, determined during creation.
    pub scope: Option<String>,
    /// What the block selects, as written. Unlike `from`, no plan pins it.
    pub selection: Vec<String>,
}

impl Restore {
    /// The requested restore, pinned to the backup that the plan selected, if any.
    pub(super) fn read(config: &Config) -> Option<Self> {
        let block = config.restore.known()?;
        Some(Self {
            from: config.restored_from.cloned().or_else(|| block.from.cloned())?,
            trigger: block.trigger.cloned(),
            lost_nodes: block.gone_nodes.to_vec(),
            confirmation: block.confirm_recovery.cloned(),
            scope: None,
            selection: vec![
                block.from.or_default(),
                block.cluster.or_default(),
                block.to_time.or_default(),
                format!("{:?}", block.to_revision.known().and_then(model::Number::as_i64)),
            ],
        })
    }

    /// Resets `from` to the value in the block.
    pub(crate) fn unpin(&mut self) {
        self.from = self.selection.first().unwrap_or(&self.from).clone();
    }

    /// Whether the block names a backup. The state may still pin an earlier forced new cluster.
    pub(crate) fn selects_backup(&self) -> bool {
        !self.selection.first().unwrap_or(&self.from).starts_with(MEMBER)
    }

    /// Whether both come from the same block.
    pub(crate) fn is_same_request(&self, other: &Self) -> bool {
        (&self.selection, &self.trigger, &self.lost_nodes, &self.confirmation)
            == (&other.selection, &other.trigger, &other.lost_nodes, &other.confirmation)
    }

    /// The node to force a new cluster from, if the source is a member.
    pub fn source_member(&self) -> Option<&str> {
        self.from.strip_prefix(MEMBER)
    }

    /// The data directory to restore, if the source is one.
    pub fn source_disk(&self) -> Option<DiskSource> {
        DiskSource::parse(&self.from)?.ok()
    }

    /// Whether a node's host is permanently lost.
    pub(crate) fn is_lost(&self, key: &NodeKey) -> bool {
        self.lost_nodes.iter().any(|lost| lost == key.as_str())
    }
}

/// A host's record of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The trigger of the restore. `None` for a restore at creation.
    pub trigger: Option<String>,
    /// The backup that all members restore.
    pub backup: String,
    /// The amount that all members add to the backup's revision.
    #[serde(default)]
    pub revision_bump: i64,
    /// The sum of both. Without it, only the bump is known as a lower bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// All members drop the leases with at most this TTL. Without it, they keep all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_lease_ttl_s: Option<i64>,
    /// The member on this host has the restored data.
    pub is_done: bool,
}

impl Restored {
    /// The record that a host writes before its member is modified.
    pub fn begin(restore: Option<&Restore>, backup: String, revision_bump: i64) -> Self {
        Self {
            trigger: restore.and_then(|restore| restore.trigger.clone()),
            backup,
            revision_bump,
            revision: None,
            max_lease_ttl_s: None,
            is_done: false,
        }
    }

    /// Whether the member has the data of the restore with this trigger.
    pub(crate) fn has_completed(&self, trigger: Option<&str>) -> bool {
        self.is_done && self.trigger.as_deref() == trigger
    }

    /// Whether the data comes from a member, which then forms a new cluster on its own.
    pub(crate) fn is_forced_cluster(&self) -> bool {
        self.backup.starts_with(MEMBER)
    }
}
