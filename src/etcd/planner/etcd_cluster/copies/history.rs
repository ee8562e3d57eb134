//! Tells the disks of one history from those of another.
//!
//! A cluster was recovered from member 1 last month. Today all VMs are rebuilt, and node 3 gets its
//! volume from before that recovery. That disk can have the highest revision, and still lack a
//! month of writes. Only the lost system disks knew the incarnations, but each database lists the
//! IDs of all members that it has ever had. A later copy of the same history knows all of them.

use std::fmt::Write as _;

use formats::timestamp::rfc3339;

use super::{DataCopy, find_database};
use crate::{
    etcd_cluster::{spec::restore::DiskSource, state::cluster::ClusterState},
    name::NodeKey,
    observation::facts::DatabaseFact,
};

/// Whether both can be states of one history: the later one knows every member of the other.
fn is_same_history(one: &DatabaseFact, other: &DatabaseFact) -> bool {
    let position = |database: &DatabaseFact| (database.revision, database.raft_index);
    let (earlier, later) =
        if position(one) <= position(other) { (one, other) } else { (other, one) };
    earlier.member_ids.is_subset(&later.member_ids)
}

/// Groups the copies by history. They must be ordered from the best to the worst.
pub(super) fn group<'a>(copies: &[&'a DataCopy]) -> Vec<Vec<&'a DataCopy>> {
    let mut groups: Vec<Vec<&DataCopy>> = Vec::new();
    for copy in copies {
        let Some(database) = &copy.database else { continue };
        let continues = |group: &&mut Vec<&DataCopy>| {
            group[0].database.as_ref().is_some_and(|best| is_same_history(best, database))
        };
        match groups.iter_mut().find(continues) {
            Some(group) => group.push(copy),
            None => groups.push(vec![copy]),
        }
    }
    groups
}

/// One line for each history, with its nodes and its best copy.
pub(super) fn describe(groups: &[Vec<&DataCopy>]) -> Vec<String> {
    let line = |group: &Vec<&DataCopy>| {
        let mut nodes: Vec<&str> =
            group.iter().filter_map(|copy| copy.node()).map(NodeKey::as_str).collect();
        nodes.sort_unstable();
        let mut line =
            format!("{}: revision {}", planning::text::node_list(nodes), group[0].revision);
        if let Some(at_ms) = group[0].database.as_ref().and_then(|database| database.modified_ms) {
            let _ = write!(line, ", last written at {}", rfc3339(at_ms));
        }
        line
    };
    groups.iter().map(line).collect()
}

/// The newest directory on each host that has the history of `source`.
pub(crate) fn of_same_history(
    state: &ClusterState<'_>,
    source: &DiskSource,
) -> Vec<(NodeKey, String)> {
    let copies = |key: &NodeKey| state.host(key).and_then(|host| host.copies.as_ref());
    let chosen = copies(&source.key).and_then(|own| find_database(state.desired, source, own).ok());
    let Some(chosen) = chosen else { return Vec::new() };
    let newest = |key: &NodeKey| {
        let mut databases = copies(key)?.databases.iter();
        let found =
            databases.find(|other| other.error.is_empty() && is_same_history(chosen, other));
        Some((key.clone(), found?.path.clone()))
    };
    state.nodes().filter_map(newest).collect()
}
