//! Other services on the ports of members, typically the unit of the previous tool that
//! configuration management has restored.
//!
//! No apply stops them: they are not ours, and one that is running may have acknowledged writes.

use std::net::SocketAddr;

use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        blocker::Blocker, change::Desired, names, spec::config::Config,
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::PortConflict,
};

/// Describes a conflict, without the node prefix.
pub(crate) fn describe(desired: &Desired, key: &NodeKey, conflict: &PortConflict) -> String {
    let service = &conflict.service;
    let unit = names::unit(&desired.name, key);
    match &conflict.held_address {
        Some(address) => format!(
            "{service} listens on {address} in place of {unit} and is not a member of this cluster"
        ),
        None => format!("{service} is enabled and uses the ports of {unit}"),
    }
}

/// The drift sentences for all conflicts.
pub(crate) fn drift(state: &ClusterState<'_>) -> Vec<String> {
    let of_node = |key| {
        let conflicts = state.port_conflicts(key).iter();
        conflicts.map(move |conflict| {
            format!("{}: {}", state.desired.label(key), describe(state.desired, key, conflict))
        })
    };
    state.nodes().flat_map(of_node).collect()
}

/// Whether another service listens on the port of a member now.
pub(crate) fn is_port_taken(state: &ClusterState<'_>) -> bool {
    state.nodes().any(|key| state.port_holder(key).is_some())
}

/// Why no step may run: a member that is stopped or restarted could lose its ports to the other
/// service.
pub(crate) fn blocker(state: &ClusterState<'_>) -> Option<Blocker> {
    let conflicts = drift(state);
    (!conflicts.is_empty())
        .then(|| Blocker::PortConflict { conflicts, is_listening: is_port_taken(state) })
}

/// Refuses a host on which an enabled etcd would compete with a new member. `except` is the unit
/// that the member replaces.
pub(crate) fn refuse_enabled(
    state: &ClusterState<'_>,
    key: &NodeKey,
    except: Option<&str>,
    diagnostics: &mut Diagnostics,
) {
    let conflicts = state.host(key).into_iter().flat_map(|host| &host.port_conflicts);
    // The check of the ports reports services that listen.
    for conflict in conflicts.filter(|conflict| conflict.held_address.is_none()) {
        let service = &conflict.service;
        let host = &state.desired.nodes[key].host;
        if except != Some(service.as_str()) {
            diagnostics
                .error(
                    NODES.key(key.as_str()),
                    format!("Another etcd on {host} is configured for the same ports"),
                    format!(
                        "{}. At the next boot it could start first and serve clients another \
                         database. Nothing was changed.",
                        describe(state.desired, key, conflict)
                    ),
                )
                .hint(format!(
                    "Run `systemctl disable --now {service}` on {host}, or choose other ports."
                ));
        }
    }
}

/// Refuses a host on which a member could not bind all addresses of its client port. `except` is
/// the unit that the member replaces.
pub(crate) fn refuse_listening(
    state: &ClusterState<'_>,
    key: &NodeKey,
    except: Option<&str>,
    diagnostics: &mut Diagnostics,
) {
    let port = state.desired.client_port;
    let host = &state.desired.nodes[key].host;
    let conflicts = state.host(key).into_iter().flat_map(|host| &host.port_conflicts);
    for PortConflict { service, held_address } in conflicts {
        let socket = held_address.as_ref().and_then(|text| text.parse::<SocketAddr>().ok());
        if let Some(socket) = socket.filter(|socket| socket.port() == port)
            && except != Some(service.as_str())
        {
            diagnostics
                .error(
                    Config::CLIENT_ADDRESS,
                    format!("Port {port} on {host} is already in use"),
                    format!(
                        "{service} listens on {socket}, so the member could not listen on all \
                         addresses. Nothing was changed."
                    ),
                )
                .hint("Stop that service or move it to another port, or remove client_address.");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{bare, desired, host_mut, key, observed, planned},
            preflight::new_cluster::admission::admit,
        },
        etcd_status::{Cluster, Health},
        lifecycle::on_hosts::OnHostsExt as _,
    };

    fn conflict(held_address: Option<&str>) -> Vec<PortConflict> {
        vec![PortConflict {
            service: "etcd.service".to_owned(),
            held_address: held_address.map(str::to_owned),
        }]
    }

    #[test]
    fn another_process_on_the_port_is_critical_even_if_it_answers_like_the_member() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        host_mut(&mut facts, "2").port_conflicts = conflict(Some("10.0.1.12:2379"));
        assert_eq!(
            desired.status(&facts),
            "2 of 3 members healthy; node 2 (10.0.1.12): etcd.service listens on 10.0.1.12:2379 \
             in place of etcd-k8s-2.service and is not a member of this cluster"
        );
        assert_eq!(Cluster::new(&desired, &facts, &[]).health, Health::Critical);
        assert!(planned(&desired, &facts).starts_with("blocked: node 2 (10.0.1.12): etcd.service"));
    }

    #[test]
    fn an_enabled_unit_on_the_ports_is_drift_and_refused_at_creation() {
        let desired = desired(1);
        let mut facts = observed(&desired);
        host_mut(&mut facts, "1").port_conflicts = conflict(None);
        assert_eq!(
            desired.drift(&facts),
            ["node 1 (10.0.1.11): etcd.service is enabled and uses the ports of \
              etcd-k8s-1.service"]
        );
        assert_eq!(Cluster::new(&desired, &facts, &[]).health, Health::Warning);
        *host_mut(&mut facts, "1") = bare(&desired, &key("1"));
        host_mut(&mut facts, "1").port_conflicts = conflict(None);
        let mut diagnostics = Diagnostics::default();
        admit(&ClusterState::new(&desired, &facts), None, &mut diagnostics);
        assert!(diagnostics.has_errors());
    }
}
