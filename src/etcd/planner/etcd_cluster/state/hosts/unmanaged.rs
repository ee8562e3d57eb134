//! Hosts that have a member's files but no ledger entry for them.

use crate::{
    etcd_cluster::state::cluster::ClusterState,
    name::NodeKey,
    observation::facts::{FileFact, FileKind},
};

/// Whether this is a directory with contents that no ledger lists.
pub(crate) fn is_unmanaged_data(file: &FileFact) -> bool {
    file.kind == FileKind::Directory && file.populated && file.owner.is_empty()
}

/// Nodes whose host has their configuration file but no ledger entry, because both copies of the
/// ledger were lost. All files there count as unmanaged, so the provider does not touch them.
pub(crate) fn forgotten<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let is_forgotten = |key: &&NodeKey| {
        state.host(key).is_some_and(|host| {
            let file = host.files.get(&state.desired.configuration_path(key));
            let is_unowned = |file: &FileFact| file.owner.is_empty();
            host.owner.is_none() && host.journal.is_none() && file.is_some_and(is_unowned)
        })
    };
    state.nodes().filter(is_forgotten).collect()
}

/// Nodes whose host has only their data directory, typically after a reinstall that kept the data
/// disk.
pub(crate) fn nodes_with_orphaned_data<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let is_orphaned = |key: &&NodeKey| {
        state.host(key).is_some_and(|host| {
            let data = host.files.get(&state.desired.paths(key).data);
            host.owner.is_none() && host.journal.is_none() && data.is_some_and(is_unmanaged_data)
        })
    };
    let forgotten = forgotten(state);
    let nodes = state.nodes().filter(is_orphaned);
    nodes.filter(|key| !forgotten.contains(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{bare, desired, host_mut, key, lose, observed};

    #[test]
    fn distinguishes_a_lost_ledger_from_an_empty_host() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [] as [&NodeKey; 0]);
        lose(&mut facts, "1");
        *host_mut(&mut facts, "2") = bare(&desired, &key("2"));
        let host = host_mut(&mut facts, "3");
        host.owner = None;
        assert_eq!(
            forgotten(&ClusterState::new(&desired, &facts)),
            [] as [&NodeKey; 0],
            "another's file"
        );
        for file in host_mut(&mut facts, "3").files.values_mut() {
            file.owner.clear();
        }
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [&key("3")]);
        assert_eq!(
            nodes_with_orphaned_data(&ClusterState::new(&desired, &facts)),
            [] as [&NodeKey; 0]
        );
        // The host was reinstalled and kept its data disk.
        let host = host_mut(&mut facts, "3");
        let data = desired.paths(&key("3")).data;
        host.files.retain(|path, _| *path == data);
        host.files.get_mut(&data).expect("data").populated = true;
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [] as [&NodeKey; 0]);
        assert_eq!(nodes_with_orphaned_data(&ClusterState::new(&desired, &facts)), [&key("3")]);
    }
}
