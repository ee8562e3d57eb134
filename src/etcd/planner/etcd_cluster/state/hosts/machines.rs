//! Verifies that each host is its node's machine. This runs before any change: a swapped or
//! mistyped host would get another member's files, and the right member would appear to have lost
//! its data.

use std::{collections::BTreeMap, net::IpAddr};

use model::Diagnostics;
use planning::text::sentence;

use crate::{
    config::node::NodeConfig,
    etcd_cluster::{
        blocker::{Blocker, Location, Misplaced},
        change::Desired,
        names,
        state::{cluster::ClusterState, inputs::membership::unknown_members},
    },
    lifecycle::{identity::NodeIdentity, leave},
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
};

/// Reports an error for each node whose host is the wrong machine. `before` has the last known
/// machine IDs. A node without one may be on any machine.
pub(crate) fn check_machines(
    state: &ClusterState<'_>,
    before: &Observed,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    for (key, why) in misplaced_nodes(state, before) {
        if let Misplaced::Clone(other) = &why {
            report_clones(state, (other, key), diagnostics);
            continue;
        }
        if matches!(NodeIdentity::of(key, &state.observed), NodeIdentity::Cloned(_))
            && desired.change.new_nodes.contains(key)
        {
            // `refuse_clones` reports it.
            continue;
        }
        if has_leftover_files(state, before, key) {
            let host = &desired.nodes[key].host;
            let summary = format!("Host {host} still has files of another node");
            let detail = format!(
                "The files do not belong to any current member of the cluster. Clear the host \
                 with\n  {}\nand apply again. Nothing was changed.",
                leave::command(&names::owner(&desired.name), &desired.id, state.as_observed(key))
            );
            diagnostics.error(NodeConfig::path(key.as_str(), NodeConfig::HOST), summary, detail);
            continue;
        }
        diagnostics.error(
            NodeConfig::path(key.as_str(), NodeConfig::HOST),
            format!("Host {} is not the machine of node \"{key}\"", desired.nodes[key].host),
            format!(
                "{} A member is bound to its machine: set each node's `host` back to its \
                 previous value. Nothing was changed.",
                sentence(&why.to_string())
            ),
        );
    }
}

/// Like [`check_machines`], but returns blockers.
pub(crate) fn wrong_machine(state: &ClusterState<'_>, before: &Observed) -> Vec<Blocker> {
    let blocker = |(key, why): (&NodeKey, Misplaced)| Blocker::WrongMachine {
        node: Location::of(state.desired, key),
        why,
    };
    misplaced_nodes(state, before).into_iter().map(blocker).collect()
}

fn misplaced_nodes<'a>(
    state: &'a ClusterState<'_>,
    before: &Observed,
) -> Vec<(&'a NodeKey, Misplaced)> {
    let mut machines: BTreeMap<&str, &NodeKey> = state
        .nodes()
        .filter(|key| NodeIdentity::of(key, &state.observed) == NodeIdentity::Same)
        .filter_map(|key| Some((state.host(key)?.machine_id.as_str(), key)))
        .filter(|(id, _)| !id.is_empty())
        .collect();
    let mut found = Vec::new();
    for (key, node) in &state.desired.nodes {
        let Some(host) = state.host(key) else {
            continue;
        };
        // A host with this node's manifest is its machine. A lost address affects only this member,
        // and a machine ID is just a file that can be copied or regenerated.
        let why = match NodeIdentity::of(key, &state.observed) {
            NodeIdentity::Same => None,
            NodeIdentity::Cloned(other) | NodeIdentity::Foreign(other) => {
                Some(Misplaced::HasMember(other))
            }
            _ => duplicate_machine(state, key, host, &mut machines)
                .or_else(|| moved(state.desired, key, host, before))
                .or_else(|| no_address(node.address, host).map(Misplaced::NoAddress)),
        };
        found.extend(why.map(|why| (key, why)));
    }
    found
}

/// Whether the host has files of a node that was reverted, or removed while the host was
/// unreachable.
fn has_leftover_files(state: &ClusterState<'_>, before: &Observed, key: &NodeKey) -> bool {
    let is_elsewhere =
        |node| before.machine(node).is_some_and(|id| Some(id) != state.observed.machine(key));
    matches!(NodeIdentity::of(key, &state.observed), NodeIdentity::Foreign(_))
        && before.members().is_some()
        && before.hosts.keys().all(is_elsewhere)
        && unknown_members(state.desired, before).is_empty()
        && no_member_at(state.desired, before, key)
}

fn no_member_at(desired: &Desired, before: &Observed, key: &NodeKey) -> bool {
    let url = desired.peer_url(&desired.nodes[key]);
    let mut members = before.members().into_iter().flatten();
    !members.any(|member| member.peer_urls.contains(&url))
}

/// Detects another node on the same machine or on a clone of it.
pub(crate) fn duplicate_machine<'a>(
    state: &ClusterState<'_>,
    key: &'a NodeKey,
    host: &'a HostFacts,
    machines: &mut BTreeMap<&'a str, &'a NodeKey>,
) -> Option<Misplaced> {
    if host.machine_id.is_empty() {
        return None;
    }
    let other = machines.insert(&host.machine_id, key)?;
    let is_clone = state.host(other).is_some_and(|other| other.is_separate_from(host));
    Some(if is_clone {
        Misplaced::Clone(other.clone())
    } else {
        Misplaced::Shared { other: other.clone(), id: host.machine_id.clone() }
    })
}

/// Reports, on the second node, that two hosts are clones of one disk.
pub(crate) fn report_clones(
    state: &ClusterState<'_>,
    (one, other): (&NodeKey, &NodeKey),
    diagnostics: &mut Diagnostics,
) {
    let host = |key: &NodeKey| state.desired.nodes[key].host.clone();
    diagnostics
        .error(
            NodeConfig::path(other.as_str(), NodeConfig::HOST),
            format!("Hosts {} and {} have the same machine id", host(one), host(other)),
            format!(
                "The hosts are clones of one disk: /etc/machine-id is {} on both. systemd, DHCP \
                 and this provider identify machines by this ID. Nothing was changed.",
                state.observed.machine(other).unwrap_or_default()
            ),
        )
        .hint(format!(
            "Run `rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup && \
             reboot` as root on {}. Only one clone may keep the ID.",
            host(other)
        ));
}

/// A node must stay on its machine, unless it is being moved, which requires a different machine.
fn moved(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    before: &Observed,
) -> Option<Misplaced> {
    let mut former = desired.change.former.iter();
    if !former.any(|former| former.key == *key && !former.is_unfinished) {
        return other_machine(key, host, before);
    }
    let is_same = !host.machine_id.is_empty() && before.machine(key) == Some(&host.machine_id);
    is_same.then_some(Misplaced::PreviousId)
}

fn other_machine(key: &NodeKey, host: &HostFacts, before: &Observed) -> Option<Misplaced> {
    let known = before.machine(key)?;
    let is_other_machine = !host.machine_id.is_empty() && known != host.machine_id;
    is_other_machine
        .then(|| Misplaced::OtherId { id: host.machine_id.clone(), known: known.to_owned() })
}

/// Describes a host that lacks an address of its node.
pub(crate) fn no_address(address: IpAddr, host: &HostFacts) -> Option<String> {
    host.lacks_address(address)
        .then(|| format!("no address {address} (it has {})", host.addresses.join(", ")))
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
