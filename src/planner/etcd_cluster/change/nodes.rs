//! Nodes that join, leave, move to another machine or get another address.

use std::collections::BTreeMap;

use crate::{
    config::node::Node,
    etcd_cluster::change::{
        Desired,
        former::{Former, FormerPlace},
    },
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
};

/// Nodes that the current configuration has on no machine, or on another one.
pub(crate) fn former_members(before: &Desired, wanted: &Desired) -> Vec<Former> {
    let gone = before.leaving(wanted).into_iter();
    gone.map(|key| {
        let node = &before.nodes[&key];
        Former {
            host: node.host.clone(),
            peer_url: before.peer_url(node),
            client_url: before.client_url(node),
            is_live: false,
            is_unfinished: false,
            key,
        }
    })
    .collect()
}

/// The cluster with those nodes alone that are on a machine where they were not before.
pub(crate) fn joining(before: &Desired, wanted: &Desired) -> Desired {
    let (keys, mut joining) = (wanted.joining(before), wanted.clone());
    joining.nodes.retain(|key, _| keys.contains(key));
    joining
}

/// Nodes that are on other machines from now on.
pub(crate) fn moves(before: &Desired, wanted: &Desired) -> Vec<NodeKey> {
    let joining = wanted.joining(before).into_iter();
    joining
        .filter(|key| before.nodes.contains_key(key))
        .collect()
}

/// Whether one member goes on alone by this very change: the others are lost already.
pub(crate) fn forces_new_cluster(before: &Desired, wanted: &Desired) -> bool {
    let restore = wanted.restore.as_ref();
    restore.is_some_and(|restore| restore.survivor().is_some())
        && before.restore_trigger() != wanted.restore_trigger()
}

fn place(desired: &Desired, node: &Node) -> FormerPlace {
    FormerPlace {
        endpoint: desired.local_endpoint(node),
        peer_url: desired.peer_url(node),
        names: [node.address.to_string(), node.advertise.clone()],
    }
}

/// Members that are elsewhere on their machines from now on, each with where it was.
pub(crate) fn former_places(before: &Desired, wanted: &Desired) -> BTreeMap<NodeKey, FormerPlace> {
    let places = staying(before, wanted).map(|(key, was, now)| {
        let places = [(before, was), (wanted, now)].map(|(of, node)| place(of, node));
        (key.clone(), places)
    });
    let changed = places.filter(|(_, [was, now])| was != now);
    changed.map(|(key, [was, _])| (key, was)).collect()
}

/// Nodes that are on their machines still, as they were and as they should be.
pub(crate) fn staying<'a>(
    before: &'a Desired,
    wanted: &'a Desired,
) -> impl Iterator<Item = (&'a NodeKey, &'a Node, &'a Node)> {
    let nodes = before.nodes.iter().filter_map(|(key, was)| {
        let now = wanted.nodes.get(key)?;
        Some((key, was, now))
    });
    nodes.filter(|(_, was, now)| Desired::stays(was, now))
}

/// The configuration `before`, with these nodes where `wanted` has them.
pub(crate) fn moved(before: &Desired, wanted: &Desired, keys: &[NodeKey]) -> Desired {
    let nodes = keys
        .iter()
        .map(|key| (key.clone(), wanted.nodes[key].clone()));
    before.with(|next| next.nodes.extend(nodes))
}
