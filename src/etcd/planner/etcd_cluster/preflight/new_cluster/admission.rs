//! Checks that a cluster can be created on its hosts. They run at plan time and again before the
//! first step.

use std::collections::BTreeMap;

use model::Diagnostics;

use crate::{
    backup::RestoreConfig,
    config::{
        common::Common,
        node::{Node, NodeConfig},
    },
    etcd_cluster::{
        blocker::Misplaced,
        change::{Desired, nodes::staying},
        copies::replaces_old_directories,
        names,
        preflight::{
            hosts::{loopback, registration::Registered, unsaved_move, user::check_user},
            new_cluster::remains::is_leftover_member,
        },
        render::files::{InitialState, files},
        spec::{config::Config, restore::DiskSource, trust::Trust},
        state::{
            cluster::ClusterState,
            hosts::{
                machines::{duplicate_machine, report_clones},
                root_certificate::check_root,
            },
            network::{self, port_conflict, reachability},
        },
    },
    host::{disk_space, unmanaged},
    lifecycle::{
        admission::{check_host, reachable},
        leave,
        on_hosts::OnHostsExt as _,
    },
    name::NodeKey,
    observation::facts::{FileFact, FileKind, HostFacts},
};

/// Reports what prevents creating the cluster. A host that could not be observed is a warning.
///
/// `id` is the ID of an unfinished creation that is being resumed. Its own files and ports are not
/// conflicts.
pub(crate) fn admit(state: &ClusterState<'_>, id: Option<&str>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let mut machines: BTreeMap<&str, &NodeKey> = BTreeMap::new();
    for (key, node) in &desired.nodes {
        let place = NodeConfig::path(key.as_str(), NodeConfig::HOST);
        let Some(host) = reachable(state.fact(key), &node.host, "now", &place, diagnostics) else {
            continue;
        };
        match duplicate_machine(state, key, host, &mut machines) {
            Some(Misplaced::Clone(other)) => report_clones(state, (&other, key), diagnostics),
            Some(Misplaced::Shared { other, id }) => {
                let cause = format!(
                    "Nodes \"{other}\" and \"{key}\" point to the same machine (machine ID {id})."
                );
                diagnostics
                    .error(place.clone(), "Two nodes on one machine", cause)
                    .hint("Give each node its own host.");
            }
            _ => {}
        }
        check_host(&node.host, host, &place, diagnostics);
        disk_space::check(
            &node.host,
            host,
            &[disk_space::BINARIES, (desired.disks.home(), disk_space::DATA_BYTES)],
            &place,
            diagnostics,
        );
        check_address(node, host, key, diagnostics);
        // During a takeover the existing member uses these ports, and its files may have the same
        // paths as ours.
        if desired.trust != Trust::PreviousTool {
            check_ports(desired, key, node, host, diagnostics);
            check_unmanaged_files(desired, key, node, host, diagnostics);
            port_conflict::refuse_enabled(state, key, None, diagnostics);
        }
        check_root(desired, key, node, host, diagnostics);
    }
    diagnostics.extend(state.desired.warnings(loopback::problems(state)));
    reachability::warn(state, diagnostics);
    diagnostics.extend(state.desired.warnings(network::names::problem(state)));
    check_user(state, diagnostics);
    check_exists(state, id, diagnostics);
}

/// Admission checks for members that stay on their machines but change ports or addresses.
pub(crate) fn admit_readdressed(
    before: &Desired,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    for (key, was, now) in staying(before, desired) {
        let Some(host) = state.host(key) else {
            continue;
        };
        if was.addresses() != now.addresses() {
            check_address(now, host, key, diagnostics);
        }
        if before.ports() != desired.ports() {
            check_ports(desired, key, now, host, diagnostics);
        }
    }
}

/// Refuses a name that another cluster has registered with the same CA. Without this check, the CA
/// would reject the first certificate request after files were already installed. [`admit`] reports
/// a cluster on the same hosts.
pub(crate) fn check_name(
    state: &ClusterState<'_>,
    id: Option<&str>,
    registered: &Registered,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    if registered.id == desired.id {
        unsaved_move::refuses(desired, registered, diagnostics);
        return;
    }
    let mut owners = state.hosts().filter_map(|host| host.owner.as_ref());
    if id == Some(registered.id.as_str()) || owners.any(|owner| owner.id == registered.id) {
        return;
    }
    if !registered.survivors.is_empty() {
        diagnostics
            .error(
                Config::RESTORE.member(RestoreConfig::GONE_NODES),
                format!("Cluster {} is not lost", desired.name),
                format!(
                    "It may still run on {}, where SSH answers. A copy with its name would take \
                     its place at the CA, and its members would accept the copy's certificates. \
                     Nothing was changed.",
                    registered.survivors.join(", ")
                ),
            )
            .hint(format!(
                "If only the state is lost, import the cluster. For a drill, choose another name, \
                 and set restore.cluster = \"{}\". Otherwise, power those hosts off permanently. \
                 If other machines have those addresses now, remove {} from {}/consumers.json on \
                 {}.",
                desired.name, desired.name, desired.issuer.directory, registered.host
            ));
        return;
    }
    // A restore may be a test next to a live cluster, so the user must declare all of its nodes
    // lost.
    if registered.is_declared_lost(desired) {
        return;
    }
    diagnostics
        .error(
            Common::NAME,
            format!("The CA {} serves another cluster named {}", desired.issuer.name, desired.name),
            "Cluster names must be unique within a CA, because certificates and etcd users are \
             named after them. Nothing was changed.",
        )
        .hint(format!(
            "Choose another name or another CA. If that cluster is permanently lost, remove {} \
             from {}/consumers.json on {}, or restore a backup of it with gone_nodes = {:?}.",
            desired.name, desired.issuer.directory, registered.host, registered.nodes
        ));
}

fn check_address(node: &Node, host: &HostFacts, key: &NodeKey, diagnostics: &mut Diagnostics) {
    if host.lacks_address(node.address) {
        diagnostics
            .error(
                NodeConfig::path(key.as_str(), NodeConfig::ADDRESS),
                format!("Host {} has no address {}", node.host, node.address),
                format!(
                    "etcd cannot listen on an address that the host does not have. The host has \
                     {}.",
                    host.addresses.join(", ")
                ),
            )
            .hint(format!(
                "Set address in node \"{key}\" to one of these. If other hosts connect to a \
                 different address, set advertise to it."
            ));
    }
    if let Some(address) = node.client_address.filter(|address| host.lacks_address(*address)) {
        diagnostics
            .error(
                NodeConfig::path(key.as_str(), NodeConfig::CLIENT_ADDRESS),
                format!("Host {} has no address {address}", node.host),
                format!(
                    "The member could not listen there. The host has {}.",
                    host.addresses.join(", ")
                ),
            )
            .hint(format!(
                "Set client_address in node \"{key}\" to one of these. If clients connect to a \
                 different address, set client_advertise to it."
            ));
    }
}

/// Refuses ports that something else uses. Ports claimed under this cluster's name are left to
/// [`check_exists`].
fn check_ports(
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    diagnostics: &mut Diagnostics,
) {
    let owner = names::owner(&desired.name);
    let unit = names::unit(&desired.name, key);
    for (attribute, port) in [
        (Config::CLIENT_PORT, Some(desired.client_port)),
        (Config::PEER_PORT, Some(desired.peer_port)),
        (Config::METRICS_PORT, desired.metrics_port),
        (Config::PLAINTEXT_CLIENT_PORT, desired.migration.plaintext_client_port),
    ] {
        let Some((port, fact)) = port.and_then(|port| Some((port, host.ports.get(&port)?))) else {
            continue;
        };
        if !fact.claimed_by.is_empty() && fact.claimed_by != owner {
            diagnostics
                .error(
                    attribute,
                    format!("Port {port} on {} belongs to {}", node.host, fact.claimed_by),
                    "The port is reserved on that host. Nothing was changed.",
                )
                .hint(format!(
                    "Choose another {attribute} for this cluster.{}",
                    removal_hint(&fact.claimed_by, &node.host)
                ));
        } else if fact.listening && fact.claimed_by != owner && fact.unit != unit {
            let process = if fact.process.is_empty() { "Another process" } else { &fact.process };
            diagnostics
                .error(
                    attribute,
                    format!("Port {port} on {} is already in use", node.host),
                    format!(
                        "{process} is listening on it{}. Nothing was changed.",
                        if fact.unit.is_empty() {
                            String::new()
                        } else {
                            format!(" (unit {})", fact.unit)
                        }
                    ),
                )
                .hint(format!(
                    "Stop that process, or choose another {attribute} for this cluster."
                ));
        }
    }
}

/// A hint for removing an owner that is not in any state, such as an abandoned creation.
fn removal_hint(owner: &str, host: &str) -> String {
    let Some((kind, name)) = owner.split_once('/') else {
        return String::new();
    };
    format!(
        " If {owner} is not in any state and you no longer need it, declare it as {kind}.old, \
         import it with `tofu import {kind}.old {name}@{host}`, and destroy it."
    )
}

/// Refuses hosts that already have a different cluster with this name.
fn check_exists(state: &ClusterState<'_>, id: Option<&str>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let hosts = |only: &dyn Fn(&NodeKey) -> bool| -> Vec<&str> {
        let named = desired.nodes.iter().filter(|(key, _)| only(key));
        named.map(|(_, node)| node.host.as_str()).collect()
    };
    let owner = |key: &NodeKey| state.host(key).and_then(|host| host.owner.as_ref());
    for key in state.nodes() {
        if let Some(owner) = owner(key)
            && is_leftover_member(state, key)
        {
            let host = &desired.nodes[key].host;
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!("Leftovers of a deleted cluster {} are on {host}", desired.name),
                    "Most hosts of that cluster no longer have it, which happens when a destroy \
                     could not reach this host. Nothing was changed.",
                )
                .hint(format!(
                    "Run this on {host}, then apply. It removes the member and moves its data \
                     aside:\n  {}",
                    leave::command(&names::owner(&desired.name), &owner.id, state.as_observed(key))
                ));
        }
    }
    let exists = hosts(&|key| {
        let is_another = owner(key).is_some_and(|owner| Some(owner.id.as_str()) != id);
        is_another && !is_leftover_member(state, key)
    });
    if exists.is_empty() {
        return;
    }
    diagnostics
        .error(
            Common::NAME,
            format!("Cluster {} already exists on {}", desired.name, exists.join(", ")),
            "This provider created the cluster, but it is not in this state. Nothing was changed.",
        )
        .hint(crate::lifecycle::creation::import_hint(
            &desired.name,
            desired.nodes.values().map(|node| node.host.as_str()),
        ));
}

fn check_unmanaged_files(
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    diagnostics: &mut Diagnostics,
) {
    if host.owner.is_some() {
        return;
    }
    for (path, _) in desired.shared_directories() {
        if host.files.get(path).is_some_and(|file| file.kind != FileKind::Directory) {
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!("{path} on {} is not a directory", node.host),
                    "The provider does not follow a symbolic link here, because its target can \
                     change. Nothing was changed.",
                )
                .hint(
                    "Mount the disk at this path, or bind-mount its directory (an /etc/fstab \
                     entry with the `bind` option).",
                );
        }
    }
    // An empty directory may be a disk that was mounted for this cluster.
    let holds_something = |file: &FileFact| file.kind != FileKind::Directory || file.populated;

    let configuration = desired.configuration_path(key);
    let mut directories = desired.paths(key).directories();
    if replaces_old_directories(desired) {
        directories.retain(|path| {
            host.files.get(path).is_some_and(|file| file.kind != FileKind::Directory)
        });
    }
    for path in directories.into_iter().chain([configuration]) {
        let mut databases = host.copies.iter().flat_map(|copies| &copies.databases);
        let database =
            databases.find(|database| database.path == path && database.error.is_empty());
        let found = host.files.get(&path);
        if found.is_some_and(|file| file.owner.is_empty() && holds_something(file)) {
            let (cause, hint) = if host.units.contains_key(&names::unit(&desired.name, key)) {
                (
                    "The host has a member with this name, but its ledger has no entry for it. \
                     Nothing was changed.",
                    format!(
                        "If this provider created the member, restore \
                         /var/lib/etcd-node/ledger.json on {} from a backup and import the \
                         cluster. Otherwise, choose another name.",
                        node.host
                    ),
                )
            } else if let Some(database) = database {
                let source = DiskSource { key: key.clone(), revision: Some(database.revision) };
                (
                    "It holds the data of an etcd member, from an earlier installation of this \
                     host or from another tool. Nothing was changed.",
                    format!(
                        "To create the cluster with that data, add a restore block with from = \
                         \"{source}\". The number is its revision, so choose the highest that a \
                         host or a backup has. If another tool still runs it, set take_over = \
                         true. If the path is a leftover, move it aside."
                    ),
                )
            } else {
                ("Another tool created it. Nothing was changed.",
                "Set take_over = true to take over that tool's cluster, or choose another name. If \
                 the path is a leftover, move it aside.".to_owned())
            };
            let summary = format!("{path} on {} is not managed by this provider", node.host);
            diagnostics.error(Common::NAME, summary, cause).hint(hint);
        }
    }
    let written = files(desired, key, node, InitialState::New);
    let is_written = |path: &str| written.iter().any(|file| file.path == path);
    unmanaged::check_units(&node.host, host, is_written, &Common::NAME.into(), diagnostics);
}

#[cfg(test)]
mod tests;
