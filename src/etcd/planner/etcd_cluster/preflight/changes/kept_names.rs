//! Checks for nodes that move to another host and keep their advertised names.
//!
//! A name leads to one host at a time. While node 3 joins, `etcd-3.example` must lead to its new
//! host, and the names of the others to the hosts that they still run on. So such nodes move one in
//! each apply, and the record changes first.

use std::net::IpAddr;

use model::Diagnostics;
use planning::text::sentence;

use crate::{
    config::node::{NODES, NodeConfig},
    etcd_cluster::{
        change::{
            Desired,
            nodes::{forces_new_cluster, moves},
        },
        preflight::View,
        state::{
            cluster::ClusterState,
            network::{names, reachability::Port},
        },
    },
    name::NodeKey,
};

/// A node that moves, and the names that it keeps.
struct Move {
    key: NodeKey,
    /// The ports that are advertised under those names.
    ports: Vec<Port>,
}

fn kept(view: &View) -> Vec<Move> {
    let desired = &view.desired;
    let Some(before) = view.before.as_ref().filter(|before| !forces_new_cluster(before, desired))
    else {
        return Vec::new();
    };
    let of_node = |key: NodeKey| {
        let (was, now) = (&before.nodes[&key], &desired.nodes[&key]);
        let ports: Vec<Port> =
            Port::ALL.into_iter().filter(|port| port.name(was) == port.name(now)).collect();
        (!ports.is_empty()).then_some(Move { key, ports })
    };
    moves(before, desired).into_iter().filter_map(of_node).collect()
}

impl Move {
    /// Its records that still lead to the former host.
    fn stale_records(&self, state: &ClusterState<'_>) -> Vec<String> {
        let wrong = names::wrong(state).into_iter();
        let wrong = wrong.filter(|name| *name.node == self.key && name.leads_to_former_host());
        wrong.map(|name| name.describe(state.desired)).collect()
    }

    /// Whether another host has just reached its former member, at the former client URL.
    fn former_member_answers(&self, state: &ClusterState<'_>) -> bool {
        let urls = state.desired.change.former.iter().filter(|former| former.key == self.key);
        let own = state.member(&self.key).map(|etcd| etcd.member_id);
        urls.map(|former| &former.peer_url).any(|url| {
            let mut listed = state.members().into_iter().flatten();
            listed.any(|member| {
                member.peer_urls.contains(url)
                    && Some(member.id) != own
                    && state.hosts().any(|host| host.healthy_remote_voters.contains(&member.id))
            })
        })
    }

    fn hint(&self, desired: &Desired) -> String {
        let (key, node) = (&self.key, &desired.nodes[&self.key]);
        let instruction = |port: &Port| match port.name(node) {
            address if address.parse::<IpAddr>().is_ok() => {
                format!("move {address} to the new host")
            }
            name => format!(
                "point {name} at {} (behind NAT, at its public address)",
                port.address(node)
            ),
        };
        let mut instructions: Vec<String> = self.ports.iter().map(instruction).collect();
        instructions.dedup();
        sentence(&format!(
            "{}. Change only the records of node \"{key}\", and apply once the hosts have stopped \
             caching the old answer",
            instructions.join(", and ")
        ))
    }

    fn summary(&self) -> String {
        format!("The name of node \"{}\" still leads to its former host", self.key)
    }
}

/// A stale record is only a warning, because the same apply may still change it.
pub(crate) fn check_plan(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let (desired, kept) = (&view.desired, kept(view));
    let moving = view.before.as_ref().map_or_default(|before| moves(before, desired));
    if moving.len() > 1 && kept.iter().any(|one| view.known.is_healthy(&one.key)) {
        // No member can be added while a dead one is listed.
        let first = moving.iter().find(|key| !view.known.is_healthy(key)).unwrap_or(&kept[0].key);
        let records = kept.iter().find(|one| one.key == *first).map(|one| one.hint(desired));
        let hint = format!(
            "Change only the host of node \"{first}\" for now. {}",
            records.unwrap_or_default()
        );
        diagnostics
            .error(
                NODES,
                "Nodes that keep their names move one in each apply",
                format!(
                    "{} nodes would move. While one joins, its name must lead to its new host, \
                     and the names of the others to their current hosts. Nothing was changed.",
                    moving.len()
                ),
            )
            .hint(hint.trim_end());
        return;
    }
    for one in kept {
        let records = one.stale_records(state);
        if records.is_empty() {
            continue;
        }
        let effect = if view.known.is_healthy(&one.key) {
            "the apply stops before it removes the member"
        } else if one.ports.contains(&Port::Peer) {
            "the new member cannot join"
        } else {
            "clients cannot reach the new member"
        };
        diagnostics
            .warning(
                NodeConfig::path(one.key.as_str(), NodeConfig::HOST),
                one.summary(),
                format!("{}. Unless that changes, {effect}.", records.join("; ")),
            )
            .hint(one.hint(desired));
    }
}

/// Refuses to remove a healthy member to which its name still leads.
pub(crate) fn refuse(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    for one in kept(view) {
        let node = &desired.nodes[&one.key];
        let answers = one.former_member_answers(state);
        let keeps_client_name = one.ports.contains(&Port::Client);
        let mut records = one.stale_records(state);
        if answers && keeps_client_name && records.is_empty() {
            // Behind NAT, the address does not show it.
            records
                .push(format!("The former member still answers at {}", desired.client_url(node)));
        }
        // If only the client name leads to the new host, no query reaches the former member.
        let is_hidden = keeps_client_name
            && node.client_advertise.is_some()
            && view.known.is_healthy(&one.key)
            && !names::wrong(state)
                .iter()
                .any(|name| *name.node == one.key && name.port == Port::Client);
        if !records.is_empty() && (answers || is_hidden) {
            diagnostics
                .error(
                    NodeConfig::path(one.key.as_str(), NodeConfig::HOST),
                    one.summary(),
                    format!(
                        "{}. Its member is healthy, and its replacement would be unreachable. \
                         Nothing was changed.",
                        records.join("; ")
                    ),
                )
                .hint(one.hint(desired));
        }
    }
}

#[cfg(test)]
mod tests;
