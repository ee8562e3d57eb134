//! The parameters with which each member is restored from a backup.

use crate::{
    backup::{self, REVISION_BUMP as BUMP},
    etcd_cluster::{change::Desired, names, spec::restore::Restored},
    host::{
        item::Item,
        rendered_file::{RenderedFile, sha256},
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// More revisions than any cluster reaches. Prevents a host's false report from overflowing the
/// revision.
const MAX_REVISION_GAP: i64 = 1 << 48;

/// The restore parameters of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restoration {
    /// The temporary path of the snapshot.
    pub snapshot: String,
    /// The binary that creates a data directory from the snapshot.
    pub binary: String,
    /// Name of the member.
    pub member: String,
    /// The value of `initial-cluster`.
    pub initial_cluster: String,
    /// A new cluster token, so that members with data from before the restore cannot join.
    pub token: String,
    /// Peer URL of the member.
    pub peer_url: String,
}

impl Restoration {
    /// The parameters for restoring `backup` on a node.
    pub fn new(desired: &Desired, key: &NodeKey, backup: &str) -> Self {
        let name = &desired.name;
        let trigger = desired.restore.as_ref().and_then(|restore| restore.trigger.as_deref());
        let generation = sha256(format!("{} {backup}", trigger.unwrap_or_default()).as_bytes());
        Self {
            snapshot: names::restored(name, key),
            binary: names::etcdutl(&desired.version),
            member: names::member(name, key),
            initial_cluster: desired.initial_cluster(),
            token: format!("{}-{}", desired.token(), &generation[..8]),
            peer_url: desired.peer_url(&desired.nodes[key]),
        }
    }
}

/// The file with the users and roles that a restore keeps, or its removal.
pub fn kept_rules(desired: &Desired, key: &NodeKey, rules: Option<String>) -> Item {
    let path = names::restored_rules(&desired.name, key);
    match rules {
        Some(rules) => {
            Item::File(RenderedFile { mode: 0o600, ..RenderedFile::public(path, rules) })
        }
        None => Item::Absent(path),
    }
}

/// The backup to restore. A resumed restore must use the one that it began with, so that all
/// members get the same data.
pub fn backup_to_restore(desired: &Desired, observed: &Observed) -> String {
    let configured = || Some(desired.restore.as_ref()?.from.clone());
    backup_in_progress(desired, observed).or_else(configured).unwrap_or_default()
}

/// The backup that an interrupted restore used.
pub fn backup_in_progress(desired: &Desired, observed: &Observed) -> Option<String> {
    restore_in_progress(desired, observed).map(|restored| restored.backup)
}

/// What is done to a member's unit before its data is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// A member that a reboot started would serve the old data.
    Disable,
    /// Stops the member, and waits until it has exited.
    Stop,
}

/// How a restore shuts the cluster down, in order. It has waited for all hosts except those that
/// are permanently lost.
pub fn shutdown<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> [(Shutdown, Vec<&'a NodeKey>); 3] {
    let all: Vec<&NodeKey> =
        desired.nodes.keys().filter(|key| observed.host(key).is_some()).collect();
    // A stopping leader tries to transfer leadership, and would wait for a successor that is
    // stopping too.
    let (leaders, followers) = all.iter().copied().partition(|key| observed.leads(key));
    [(Shutdown::Disable, all), (Shutdown::Stop, followers), (Shutdown::Stop, leaders)]
}

/// The amount that all members add to the backup's revision. Clients must get a higher revision
/// than any they have seen, even if an earlier restore already raised it.
pub fn revision_bump(
    desired: &Desired,
    observed: &Observed,
    backup: Option<&backup::Manifest>,
) -> i64 {
    if let Some(unfinished) = restore_in_progress(desired, observed) {
        return unfinished.revision_bump.max(BUMP);
    }
    let reached = desired.nodes.keys().flat_map(|key| {
        // A member that is down has at least what its last restore added.
        let restored = observed.manifest(key).and_then(|manifest| manifest.restored);
        [
            observed.member(key).map(|etcd| etcd.revision),
            restored.map(|restored| restored.revision_bump),
        ]
    });
    let reached = reached.flatten().max().unwrap_or_default();
    let behind = reached.saturating_sub(backup.map_or(0, |backup| backup.revision_at_least));
    BUMP + behind.clamp(0, MAX_REVISION_GAP)
}

fn restore_in_progress(desired: &Desired, observed: &Observed) -> Option<Restored> {
    let trigger = desired.restore.as_ref()?.trigger.clone();
    let restored = observed.restore_marks(desired).into_iter();
    // A recovery from quorum loss has no backup to resume from.
    let mut of_trigger =
        restored.filter(|restored| restored.trigger == trigger && !restored.is_forced_cluster());
    of_trigger.next()
}
