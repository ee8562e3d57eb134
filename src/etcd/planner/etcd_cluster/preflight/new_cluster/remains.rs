//! Detects what a destroy left on hosts that it could not reach.

use formats::etcd::quorum::Quorum;

use crate::{etcd_cluster::state::cluster::ClusterState, name::NodeKey};

/// Whether the member on a node's host can never regain quorum: its cluster was bootstrapped, and
/// too many of that cluster's hosts no longer have it.
pub(crate) fn is_leftover_member(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let manifest = state.manifest(key);
    let Some(manifest) = manifest.filter(|manifest| manifest.bootstrapped) else {
        return false;
    };
    let lacks_cluster = |address: &String| {
        let mut nodes = state.desired.nodes.iter();
        let node = nodes.find(|(_, node)| node.address.to_string() == *address);
        let host = node.and_then(|(key, _)| state.host(key));
        let is_other_cluster = |id: &String| *id != manifest.id;
        host.is_some_and(|host| host.owner.as_ref().is_none_or(|owner| is_other_cluster(&owner.id)))
    };
    let nodes = &manifest.nodes;
    let without = nodes.iter().filter(|(_, _, address, _)| lacks_cluster(address));
    nodes.len() - without.count() < Quorum::of(nodes.len()).size()
}
