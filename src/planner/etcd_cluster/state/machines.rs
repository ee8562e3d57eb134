//! Is each host the machine that its node's member runs on? Before anything is done there, because a
//! swapped or mistyped host gets another member's files, and the right member seems to have lost its data.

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

/// Collects, at each node, why its host is not where its member belongs. `before` is what was last known
/// of the machines; a node of which nothing was known may be on any.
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

/// The same as blockers.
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

/// Why a host is not where its node's member belongs.
enum Why<'a> {
    /// It is a copy of the machine of this node.
    Clone(&'a NodeKey),
    /// Anything else, in words.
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
        .filter(|key| is_its_own(observed, key))
        .filter_map(|key| Some((observed.host(key)?.machine_id.as_str(), key)))
        .filter(|(id, _)| !id.is_empty())
        .collect();
    let mut found = Vec::new();
    for (key, node) in &desired.nodes {
        let Some(host) = observed.host(key) else {
            continue;
        };
        // A host on which this node wrote itself down is its machine: an address that is gone is a fault of
        // this member alone, and a machine id is a file that is copied or made anew.
        let stranger = || {
            twin(observed, key, host, &mut machines)
                .or_else(|| moved(desired, key, host, before).map(Why::Other))
                .or_else(|| elsewhere(node, host).map(Why::Other))
        };
        let why = if is_its_own(observed, key) {
            None
        } else {
            other_node(key, observed).map(Why::Other).or_else(stranger)
        };
        found.extend(why.map(|why| (key, why)));
    }
    found
}

/// This node wrote itself down there.
fn is_its_own(observed: &Observed, key: &NodeKey) -> bool {
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.node == *key)
}

/// Whether the host has what another node left there: one that was taken back, or removed while the host was away.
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

/// Another node wrote itself down there.
fn other_node(key: &NodeKey, observed: &Observed) -> Option<String> {
    let other = observed.manifest(key)?.node;
    (other != *key).then(|| format!("it has the member of node \"{other}\""))
}

/// Another node reaches the same machine, or a copy of it.
fn twin<'a>(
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

/// Whether two hosts with one machine id are two machines: one machine has one set of addresses.
pub(crate) fn is_clone(one: &HostFacts, other: &HostFacts) -> bool {
    !one.addresses.is_empty() && !other.addresses.is_empty() && one.addresses != other.addresses
}

/// Says at the second of two nodes that their hosts are copies of one disk.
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

/// A node is on the machine that it was on, unless it moves: then it is on another one.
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

/// The member could not listen there.
fn elsewhere(node: &Node, host: &HostFacts) -> Option<String> {
    no_address(node, host).map(|why| format!("it has {why}"))
}

/// That the host lacks the address of its node.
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
