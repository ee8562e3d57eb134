//! Checks for nodes that move to another host and keep their advertised names.
//!
//! A name leads to one host at a time. While node 3 joins, `etcd-3.example` must lead to its new
//! host, and the names of the others to the hosts that they still run on. So such nodes move one in
//! each apply, and the record changes first.

use model::Diagnostics;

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
    /// The ID of its member, if the refresh has found that healthy.
    healthy_id: Option<u64>,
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
        let member = view.known.member(&key).filter(|_| view.known.is_healthy(&key));
        let healthy_id = member.map(|etcd| etcd.member_id);
        (!ports.is_empty()).then_some(Move { key, ports, healthy_id })
    };
    moves(before, desired).into_iter().filter_map(of_node).collect()
}

impl Move {
    /// Its records that still lead to the former host.
    fn stale_records(&self, state: &ClusterState<'_>) -> Vec<String> {
        let records = names::wrong(state).into_iter();
        let records = records.filter(|name| *name.node == self.key && name.leads_to_former_host());
        records.map(|name| name.describe(state.desired)).collect()
    }

    fn hint(&self, desired: &Desired) -> String {
        let node = &desired.nodes[&self.key];
        let mut records: Vec<String> = self
            .ports
            .iter()
            .map(|port| format!("{} at {}", port.name(node), port.address(node)))
            .collect();
        records.dedup();
        format!(
            "Point {}, and change only the records of node \"{}\". Apply once the hosts have \
             stopped caching the old answer.",
            records.join(" and "),
            self.key
        )
    }
}

/// A stale record is only a warning, because the same apply may still change it.
pub(crate) fn check_plan(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let (desired, kept) = (&view.desired, kept(view));
    let moving = view.before.as_ref().map_or(0, |before| moves(before, desired).len());
    if moving > 1 && kept.iter().any(|one| one.healthy_id.is_some()) {
        // No member can be added while a dead one is listed.
        let first = kept.iter().min_by_key(|one| one.healthy_id.is_some()).expect("a move");
        diagnostics
            .error(
                NODES,
                "Nodes that keep their names move one in each apply",
                format!(
                    "{moving} nodes would move. While one joins, its name must lead to its new \
                     host, and the names of the others to their current hosts. Nothing was changed."
                ),
            )
            .hint(format!(
                "Change only the host of node \"{}\" for now. {}",
                first.key,
                first.hint(desired)
            ));
        return;
    }
    for one in kept {
        let records = one.stale_records(state);
        if records.is_empty() {
            continue;
        }
        let stops = if one.healthy_id.is_some() {
            "before it removes the member"
        } else {
            "after it has removed the member"
        };
        diagnostics
            .warning(
                NodeConfig::path(one.key.as_str(), NodeConfig::HOST),
                format!("The name of node \"{}\" still leads to its former host", one.key),
                format!("{}. Unless that changes, the apply stops {stops}.", records.join("; ")),
            )
            .hint(one.hint(desired));
    }
}

/// Refuses to remove a healthy member to which its name still leads.
pub(crate) fn refuse(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    for one in kept(view) {
        let Some(id) = one.healthy_id else { continue };
        let node = &desired.nodes[&one.key];
        // The other hosts have just queried the member at its former client URL.
        let answers = state.hosts().any(|host| host.healthy_remote_voters.contains(&id));
        let keeps_client_name = one.ports.contains(&Port::Client);
        let mut records = one.stale_records(state);
        if answers && keeps_client_name && records.is_empty() {
            // Behind NAT, the address does not show it.
            records
                .push(format!("The former member still answers at {}", desired.client_url(node)));
        }
        // If only the client name has changed hands, that query has not reached the member.
        let is_hidden = keeps_client_name
            && node.client_advertise.is_some()
            && !names::wrong(state)
                .iter()
                .any(|name| *name.node == one.key && name.port == Port::Client);
        if !records.is_empty() && (answers || is_hidden) {
            diagnostics
                .error(
                    NodeConfig::path(one.key.as_str(), NodeConfig::HOST),
                    format!("The name of node \"{}\" still leads to its former host", one.key),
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
