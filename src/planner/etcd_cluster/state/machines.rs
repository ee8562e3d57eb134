//! Verifies that each host is its node's machine. This runs before any change: a swapped or mistyped host would get
//! another member's files, and the right member would appear to have lost its data.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use crate::{
    config::node::Node,
    etcd_cluster::{
        blocker::{Blocker, Location},
        change::Desired,
        names,
        state::membership::unknown_members,
    },
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    problem::Problems,
};

/// Reports an error for each node whose host is the wrong machine. `before` has the last known machine IDs. A node
/// without one may be on any machine.
pub(crate) fn check_machines(
    desired: &Desired,
    observed: &Observed,
    before: &Observed,
    problems: &mut Problems,
) {
    for (key, why) in reasons(desired, observed, before) {
        if let Why::Clone(other) = &why {
            clone(desired, observed, (other, key), problems);
            continue;
        }
        if let Some(original) = copied_member(observed, key) {
            let summary = format!(
                "Host {} is a clone of the machine of node \"{original}\"",
                desired.nodes[key].host
            );
            let detail = "It has a copy of that member's keys and data. Nothing was changed.\nHint: Create the machine from an \
                          image without the cluster.";
            problems.error(&["nodes", key.as_str(), "host"], summary, detail);
            continue;
        }
        if is_leftover(desired, observed, before, key) {
            let host = &desired.nodes[key].host;
            let summary = format!("Host {host} still has files of another node");
            let detail = format!(
                "The files do not belong to any current member of the cluster. Clear the host with\n  {}\nand apply \
                 again. Nothing was changed.",
                names::leave_command(&names::owner(&desired.name), &desired.id)
            );
            problems.error(&["nodes", key.as_str(), "host"], summary, detail);
            continue;
        }
        problems.error(
            &["nodes", key.as_str(), "host"],
            format!(
                "Host {} is not the machine of node \"{key}\"",
                desired.nodes[key].host
            ),
            format!(
                "{}. A member is bound to its machine: set each node's `host` back to its previous value. Nothing was \
                 changed.",
                why.to_string().replacen("it", "It", 1)
            ),
        );
    }
}

/// Like [`check_machines`], but returns blockers.
pub(crate) fn wrong_machine(
    desired: &Desired,
    observed: &Observed,
    before: &Observed,
) -> Vec<Blocker> {
    let blocker = |(key, why): (&NodeKey, Why<'_>)| Blocker::WrongMachine {
        node: Location::of(desired, key),
        why: why.to_string(),
    };
    reasons(desired, observed, before)
        .into_iter()
        .map(blocker)
        .collect()
}

/// Why a host is the wrong machine for its node.
enum Why<'a> {
    /// The host is a clone of this node's machine.
    Clone(&'a NodeKey),
    Other(String),
}

impl fmt::Display for Why<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clone(other) => write!(
                formatter,
                "it is a clone of the machine of node \"{other}\", with the same /etc/machine-id"
            ),
            Self::Other(why) => formatter.write_str(why),
        }
    }
}

fn reasons<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
    before: &Observed,
) -> Vec<(&'a NodeKey, Why<'a>)> {
    let mut machines: BTreeMap<&str, &NodeKey> = desired
        .nodes
        .keys()
        .filter(|key| has_own_manifest(observed, key))
        .filter_map(|key| Some((observed.host(key)?.machine_id.as_str(), key)))
        .filter(|(id, _)| !id.is_empty())
        .collect();
    let mut found = Vec::new();
    for (key, node) in &desired.nodes {
        let Some(host) = observed.host(key) else {
            continue;
        };
        // A host with this node's manifest is its machine. A lost address affects only this member, and a machine ID is
        // just a file that can be copied or regenerated.
        let mismatch = || {
            duplicate_machine(observed, key, host, &mut machines)
                .or_else(|| moved(desired, key, host, before).map(Why::Other))
                .or_else(|| missing_address(node, host).map(Why::Other))
        };
        let why = if has_own_manifest(observed, key) {
            None
        } else {
            other_node(key, observed).map(Why::Other).or_else(mismatch)
        };
        found.extend(why.map(|why| (key, why)));
    }
    found
}

/// Whether the host has this node's manifest.
fn has_own_manifest(observed: &Observed, key: &NodeKey) -> bool {
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.node == *key)
}

/// The node whose manifest is on this node's host, while that node's own machine has it too.
fn copied_member(observed: &Observed, key: &NodeKey) -> Option<NodeKey> {
    let original = observed.manifest(key)?.node;
    let (one, other) = (observed.host(&original)?, observed.host(key)?);
    (has_own_manifest(observed, &original)
        && one.machine_id == other.machine_id
        && is_clone(one, other))
    .then_some(original)
}

/// Whether the host has files of a node that was reverted, or removed while the host was unreachable.
fn is_leftover(desired: &Desired, observed: &Observed, before: &Observed, key: &NodeKey) -> bool {
    let is_elsewhere = |node| {
        before
            .machine(node)
            .is_some_and(|id| Some(id) != observed.machine(key))
    };
    other_node(key, observed).is_some()
        && before.members().is_some()
        && before.hosts.keys().all(is_elsewhere)
        && unknown_members(desired, before).is_empty()
        && no_member_at(desired, before, key)
}

fn no_member_at(desired: &Desired, before: &Observed, key: &NodeKey) -> bool {
    let url = desired.peer_url(&desired.nodes[key]);
    let mut members = before.members().into_iter().flatten();
    !members.any(|member| member.peer_urls.contains(&url))
}

/// Detects the manifest of another node.
fn other_node(key: &NodeKey, observed: &Observed) -> Option<String> {
    let other = observed.manifest(key)?.node;
    (other != *key).then(|| format!("it has the member of node \"{other}\""))
}

/// Detects another node on the same machine or on a clone of it.
fn duplicate_machine<'a>(
    observed: &Observed,
    key: &'a NodeKey,
    host: &'a HostFacts,
    machines: &mut BTreeMap<&'a str, &'a NodeKey>,
) -> Option<Why<'a>> {
    if host.machine_id.is_empty() {
        return None;
    }
    let other = machines.insert(&host.machine_id, key)?;
    let is_clone = observed
        .host(other)
        .is_some_and(|other| is_clone(other, host));
    Some(if is_clone {
        Why::Clone(other)
    } else {
        Why::Other(format!(
            "it is also the machine of node \"{other}\" (machine id {})",
            host.machine_id
        ))
    })
}

/// Whether two hosts with the same machine ID are separate machines, judging by their addresses.
pub(crate) fn is_clone(one: &HostFacts, other: &HostFacts) -> bool {
    !one.addresses.is_empty() && !other.addresses.is_empty() && one.addresses != other.addresses
}

/// Reports, on the second node, that two hosts are clones of one disk.
pub(crate) fn clone(
    desired: &Desired,
    observed: &Observed,
    (one, other): (&NodeKey, &NodeKey),
    problems: &mut Problems,
) {
    let host = |key: &NodeKey| desired.nodes[key].host.clone();
    problems.error(
        &["nodes", other.as_str(), "host"],
        format!(
            "Hosts {} and {} have the same machine id",
            host(one),
            host(other)
        ),
        format!(
            "The hosts are clones of one disk: /etc/machine-id is {} on both. systemd, DHCP and this provider \
             identify machines by this ID. Nothing was changed.\nHint: Run `rm -f /etc/machine-id \
             /var/lib/dbus/machine-id && systemd-machine-id-setup && reboot` as root on {}. Only one clone may keep \
             the ID.",
            observed.machine(other).unwrap_or_default(),
            host(other)
        ),
    );
}

/// A node must stay on its machine, unless it is being moved, which requires a different machine.
fn moved(desired: &Desired, key: &NodeKey, host: &HostFacts, before: &Observed) -> Option<String> {
    let mut former = desired.change.former.iter();
    if !former.any(|former| former.key == *key && !former.is_unfinished) {
        return other_machine(key, host, before);
    }
    let is_same = !host.machine_id.is_empty() && before.machine(key) == Some(&host.machine_id);
    is_same.then(|| {
        "it is the node's previous machine. To give the member a new address on the same machine, first change \
         `address` and apply, then change `host`"
            .to_owned()
    })
}

fn other_machine(key: &NodeKey, host: &HostFacts, before: &Observed) -> Option<String> {
    let known = before.machine(key)?;
    let is_other = !host.machine_id.is_empty() && known != host.machine_id;
    is_other.then(|| {
        format!(
            "its machine id is {}, but the node's machine had {known}, and the host has no record of this node (a \
             reinstalled machine is accepted once a refresh has observed it under the node's previous host name)",
            host.machine_id
        )
    })
}

/// Detects a host on which the member could not listen.
fn missing_address(node: &Node, host: &HostFacts) -> Option<String> {
    no_address(node, host).map(|why| format!("it has {why}"))
}

/// Describes a host that lacks its node's address.
pub(crate) fn no_address(node: &Node, host: &HostFacts) -> Option<String> {
    let own = |address: &String| {
        let parsed = address.parse::<IpAddr>();
        parsed.is_ok_and(|own| own == node.address)
    };
    let is_missing = !host.addresses.is_empty() && !host.addresses.iter().any(own);
    is_missing.then(|| {
        format!(
            "no address {} (it has {})",
            node.address,
            host.addresses.join(", ")
        )
    })
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
