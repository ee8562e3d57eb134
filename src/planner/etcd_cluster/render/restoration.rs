//! The parameters with which each member is restored from a backup.

use crate::{
    backup::{self, REVISION_BUMP as BUMP},
    etcd_cluster::{change::Desired, names, spec::restore::Restored},
    host::rendered_file::sha256,
    name::NodeKey,
    observation::observed::Observed,
};

/// More revisions than a cluster ever has. A host that lies cannot make the revision overflow.
const MOST_BEHIND: i64 = 1 << 48;

/// What the member of a node is restored with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restoration {
    /// Where the snapshot lies meanwhile.
    pub snapshot: String,
    /// The program that makes a data directory of it.
    pub program: String,
    /// Name of the member.
    pub member: String,
    /// All members, as `initial-cluster` has them.
    pub initial_cluster: String,
    /// Another token than the cluster had: what is left of that one cannot join.
    pub token: String,
    /// Peer URL of the member.
    pub peer_url: String,
}

impl Restoration {
    /// Of a backup, for a node.
    pub fn new(desired: &Desired, key: &NodeKey, backup: &str) -> Self {
        let name = &desired.name;
        let trigger = desired
            .restore
            .as_ref()
            .and_then(|restore| restore.trigger.as_deref());
        let generation = sha256(format!("{} {backup}", trigger.unwrap_or_default()).as_bytes());
        Self {
            snapshot: names::restored(name, key),
            program: format!("{}/etcdutl", names::programs(&desired.version)),
            member: names::member(name, key),
            initial_cluster: desired.initial_cluster(),
            token: format!("{}-{}", desired.token(), &generation[..8]),
            peer_url: desired.peer_url(&desired.nodes[key]),
        }
    }
}

/// The backup that a restore which was cut off has begun with: all members get the same data.
pub fn backup_in_progress(desired: &Desired, observed: &Observed) -> Option<String> {
    restore_in_progress(desired, observed).map(|restored| restored.backup)
}

/// What all members add to the revision of a backup. Clients must meet a higher revision than any that they have seen,
/// also after an earlier restore has raised it.
pub fn revision_bump(
    desired: &Desired,
    observed: &Observed,
    backup: Option<&backup::Manifest>,
) -> i64 {
    if let Some(begun) = restore_in_progress(desired, observed) {
        return begun.revision_bump.max(BUMP);
    }
    let reached = desired.nodes.keys().flat_map(|key| {
        // A member that is down has at least what its last restore added.
        let restored = observed
            .manifest(key)
            .and_then(|manifest| manifest.restored);
        [
            observed.member(key).map(|etcd| etcd.revision),
            restored.map(|restored| restored.revision_bump),
        ]
    });
    let reached = reached.flatten().max().unwrap_or_default();
    let behind = reached.saturating_sub(backup.map_or(0, |backup| backup.revision_at_least));
    BUMP + behind.clamp(0, MOST_BEHIND)
}

fn restore_in_progress(desired: &Desired, observed: &Observed) -> Option<Restored> {
    let trigger = desired.restore.as_ref()?.trigger.clone();
    let restored = desired
        .nodes
        .keys()
        .filter_map(|key| observed.manifest(key)?.restored);
    // The data of a member that went on alone is no backup that could be found again.
    let mut of_trigger =
        restored.filter(|restored| restored.trigger == trigger && !restored.is_of_survivor());
    of_trigger.next()
}
