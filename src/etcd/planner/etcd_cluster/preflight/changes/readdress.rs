//! Checks for members that change their ports, address or advertised name but stay on their
//! machines.
//!
//! Members change one at a time, in the order that etcd requires: reissue the certificates with the
//! new names, update the peer URL in the member list, and restart. Until its restart, a member
//! serves and is probed at its old address.

use model::Diagnostics;
use planning::text::sentence;

use crate::{
    config::node::{NODES, NodeConfig},
    etcd_cluster::{
        change::{
            Desired,
            nodes::{former_places, joining, staying},
        },
        preflight::View,
        spec::config::Config,
        state::{
            cluster::ClusterState,
            network::{
                names,
                peer_urls::has_lost_address,
                reachability::{cut_off, firewall_hint, former_peer_ports},
            },
        },
    },
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
};

const ONE_AT_A_TIME: &str = "Members are reached at their old addresses until each one has been \
                             updated. Apply the new ports and addresses first, then this change. \
                             Nothing was changed.";

/// Refuses a membership change together with new ports or addresses. Only a lost host may be
/// removed while machines have lost their addresses, because neither change can finish without the
/// other.
pub(crate) fn refuse_other_members(
    before: &Desired,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    let places = former_places(before, desired);
    let leaving = before.leaving(desired);
    let is_forced = places.keys().any(|key| has_lost_address(state, key));
    let is_lost = |key: &NodeKey| is_forced && leaving.contains(key) && state.host(key).is_none();
    let is_combined = !places.is_empty()
        && !leaving.iter().chain(joining(before, desired).nodes.keys()).all(is_lost);
    diagnostics.reject_combined_changes(
        "ports or addresses",
        ONE_AT_A_TIME,
        [(NODES, is_combined)],
    );
}

/// Refuses changes that cannot be combined with new ports or addresses, and warns about new client
/// endpoints.
pub(crate) fn check(before: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    if former_places(before, desired).is_empty() {
        return;
    }
    let is_restored = before.restore_trigger() != desired.restore_trigger();
    let others =
        [(Config::VERSION, before.version != desired.version), (Config::RESTORE, is_restored)];
    diagnostics.reject_combined_changes("ports or addresses", ONE_AT_A_TIME, others);
    for (key, _, now) in staying(before, desired) {
        let url = desired.peer_url(now);
        let mut others = before.nodes.iter().filter(|(other, _)| *other != key);
        if let Some((other, _)) = others.find(|(_, other)| before.peer_url(other) == url) {
            diagnostics
                .error(
                    NODES.key(key.as_str()),
                    format!("{url} is the current peer URL of node \"{other}\""),
                    "Members are updated one at a time, and two members cannot share a peer URL. \
                     Nothing was changed.",
                )
                .hint(
                    "Also change peer_port, or give the nodes names in advertise. A later apply \
                     can revert that.",
                );
        }
    }
    let urls = staying(before, desired)
        .map(|(_, was, now)| (before.client_url(was), desired.client_url(now)));
    let (old, new): (Vec<String>, Vec<String>) = urls.unzip();
    let added: Vec<&String> = new.iter().filter(|url| !old.contains(url)).collect();
    if !added.is_empty() {
        let has_new_port = before.client_port != desired.client_port;
        let all: Vec<&str> = old.iter().chain(added).map(String::as_str).collect();
        let all = all.join(",");
        diagnostics
            .warning(
                if has_new_port { Config::CLIENT_PORT } else { NODES },
                format!("The client endpoints of cluster {} will change", desired.name),
                "Each member stops serving its old endpoint when it restarts.",
            )
            .hint(format!(
                "Before you apply, give both the old and the new endpoints to all clients outside \
                 this configuration, such as Kubernetes API servers:\n  {all}"
            ));
    }
}

/// Refuses to start a member at a new address while it may still run on another machine. It would
/// vote twice.
pub(crate) fn refuse_duplicates(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    for (key, former) in &desired.change.former_places {
        let port = former.listener.to_string();
        let mut hosts = state.nodes().filter_map(|key| state.host(key));
        if has_lost_address(state, key)
            && former_peer_ports(desired).contains(&port)
            && hosts.any(|host| host.connects_to(&port))
        {
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!("The member of node \"{key}\" may still run at its previous address"),
                    format!(
                        "{port} accepts connections, so {} may be a clone of its machine. Nothing \
                         was changed.",
                        desired.nodes[key].host
                    ),
                )
                .hint(
                    "Stop what listens there, or replace the member by giving the node an empty \
                     machine.",
                );
        }
    }
}

/// Explains why members could not reach each other at their new addresses, with a hint.
fn connectivity_fault(state: &ClusterState<'_>) -> Option<(String, String)> {
    if state.desired.change.former_places.is_empty() {
        return None;
    }
    if let Some(obstacle) = names::obstacle(state) {
        return Some((format!("{obstacle}."), String::new()));
    }
    let all: Vec<&NodeKey> = state.nodes().collect();
    let sentences = cut_off(state, &all);
    (!sentences.is_empty()).then(|| {
        let hint = sentence(&firewall_hint(state));
        (format!("{}.", sentences.join("; ")), hint)
    })
}

/// Only warns at plan time, because the same apply may still open the firewall.
pub(crate) fn warn(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let Some(places) = &view.answers.port_probes else { return };
    let state = ClusterState::new(&view.desired, places);
    if let Some((why, hint)) = connectivity_fault(&state) {
        diagnostics.warning(Config::PEER_PORT, "Members will not reach each other", why).hint(hint);
    } else if !view.desired.change.former_places.is_empty() {
        // Only the names for clients can be wrong.
        diagnostics.extend(view.desired.warnings(names::problem(&state)));
    }
}

/// Refuses to restart the first member at an address that the others cannot reach.
pub(crate) fn refuse(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some((why, hint)) = connectivity_fault(state) {
        diagnostics
            .error(
                Config::PEER_PORT,
                "Members would not reach each other",
                format!("Nothing was changed: {why}"),
            )
            .hint(hint);
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
