//! Nodes that join, leave, move to another machine or get another address.

use std::collections::BTreeMap;

use crate::{
    config::node::Node,
    etcd_cluster::change::{
        Desired,
        former::{Former, FormerPlace},
    },
    lifecycle::{machine_change::MachineChange, on_hosts::OnHostsExt as _},
    name::NodeKey,
};

/// The members that the new configuration removes or moves to another machine.
pub(crate) fn former_members(before: &Desired, desired: &Desired) -> Vec<Former> {
    let leaving = before.leaving(desired).into_iter();
    leaving
        .map(|key| {
            let node = &before.nodes[&key];
            // Behind NAT, a record has the public address, which may be that of SSH.
            let is_vacated = desired.nodes.values().all(|other| other.host != node.host);
            let public = node.host.parse().ok().filter(|_| is_vacated);
            Former {
                host: node.host.clone(),
                addresses: node.addresses().into_iter().chain(public).collect(),
                peer_url: before.peer_url(node),
                client_url: before.client_url(node),
                is_live: false,
                is_unfinished: false,
                key,
            }
        })
        .collect()
}

/// The new configuration, reduced to the nodes that are new or on a new machine.
pub(crate) fn joining(before: &Desired, desired: &Desired) -> Desired {
    let keys = desired.joining(before);
    let mut joining = desired.clone();
    joining.nodes.retain(|key, _| keys.contains(key));
    joining
}

/// Nodes that move to another machine.
pub(crate) fn moves(before: &Desired, desired: &Desired) -> Vec<NodeKey> {
    let joining = desired.joining(before).into_iter();
    joining.filter(|key| before.nodes.contains_key(key)).collect()
}

/// Whether this change recovers from quorum loss by forcing a new cluster from one member.
pub(crate) fn forces_new_cluster(before: &Desired, desired: &Desired) -> bool {
    let restore = desired.restore.as_ref();
    restore.is_some_and(|restore| restore.source_member().is_some())
        && before.restore_trigger() != desired.restore_trigger()
}

fn place(desired: &Desired, node: &Node) -> FormerPlace {
    FormerPlace {
        endpoint: desired.local_endpoint(node),
        listener: (node.address, desired.peer_port).into(),
        peer_url: desired.peer_url(node),
        names: [node.address.to_string(), node.advertise.clone()],
        client_sans: node.client_sans().collect(),
    }
}

/// The previous addresses of members that change address on the same machine.
pub(crate) fn former_places(before: &Desired, desired: &Desired) -> BTreeMap<NodeKey, FormerPlace> {
    let places = staying(before, desired).map(|(key, was, now)| {
        let places = [(before, was), (desired, now)].map(|(of, node)| place(of, node));
        (key.clone(), places)
    });
    let changed = places.filter(|(_, [was, now])| was != now);
    changed.map(|(key, [was, _])| (key, was)).collect()
}

/// Nodes that stay on their machines, with their previous and desired settings.
pub(crate) fn staying<'a>(
    before: &'a Desired,
    desired: &'a Desired,
) -> impl Iterator<Item = (&'a NodeKey, &'a Node, &'a Node)> {
    let nodes = before.nodes.iter().filter_map(|(key, was)| {
        let now = desired.nodes.get(key)?;
        Some((key, was, now))
    });
    nodes.filter(|(_, was, now)| MachineChange::between_nodes(was, now).keeps_host)
}

/// The configuration `before`, with the nodes in `keys` taken from the new configuration.
pub(crate) fn moved(before: &Desired, desired: &Desired, keys: &[NodeKey]) -> Desired {
    let nodes = keys.iter().map(|key| (key.clone(), desired.nodes[key].clone()));
    before.with(|next| next.nodes.extend(nodes))
}
