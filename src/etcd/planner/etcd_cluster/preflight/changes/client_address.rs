//! Announces and checks a change of `client_address`.

use model::Diagnostics;

use crate::etcd_cluster::{
    change::Desired,
    preflight::View,
    spec::{client_address::ClientAddress, config::Config},
    state::{cluster::ClusterState, network::port_conflict},
};

/// Whether members will bind addresses that they do not have yet. Adopted members do that when they
/// converge.
pub(crate) fn starts_listening_on_all(before: &Desired, desired: &Desired) -> bool {
    desired.client_address == ClientAddress::All
        && (before.client_address != ClientAddress::All
            || (desired.converges() && !before.converges()))
}

/// States who can reach the client port afterwards.
pub(crate) fn announce(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let name = &desired.name;
    let port = desired.client_port;
    let before = view.before.as_ref().map_or_default(|before| before.client_address);
    let has_new_port = view.before.as_ref().is_some_and(|before| before.client_port != port);
    match (before, desired.client_address) {
        (was, ClientAddress::All) if was == ClientAddress::Node || has_new_port => diagnostics
            .warning(
                Config::CLIENT_ADDRESS,
                format!("Cluster {name} will listen for clients on all addresses"),
                format!(
                    "Each member will accept connections to port {port} on every IPv4 and IPv6 \
                     address of its host, including public ones and those that it gets later."
                ),
            )
            .hint(format!(
                "Restrict port {port} in the firewall, for IPv6 too. Add each address that \
                 clients use to server_sans."
            )),
        (ClientAddress::All, ClientAddress::Node) => diagnostics
            .warning(
                Config::CLIENT_ADDRESS,
                format!("Cluster {name} will listen for clients only on the nodes' addresses"),
                "Clients that use another address of a host, such as a floating address, can no \
                 longer connect.",
            )
            .hint("Before you apply, move those clients to the cluster's endpoints."),
        _ => {}
    }
}

/// Refuses the change while another service has the client port on any address of a host.
pub(crate) fn check_port(
    before: &Desired,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if !starts_listening_on_all(before, state.desired) {
        return;
    }
    for key in state.nodes() {
        let previous_unit = state.origin(key).map(|origin| origin.unit);
        port_conflict::refuse_listening(state, key, previous_unit.as_deref(), diagnostics);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use formats::etcd::member::placed;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{config, desired, host_mut, key, observed, read, validate},
            preflight,
            questions::{Question, questions},
            render::{files::InitialState, install::written},
        },
        host::item::Item,
        lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
        observation::facts::PortConflict,
    };

    fn listening_on(address: &str) -> Desired {
        read(&Config { client_address: address.into(), ..config(3) })
    }

    fn change(before: &Desired, after: &Desired) -> View {
        let view = View::of(after.clone().with_previous(before), observed(before));
        View { before: Some(before.clone()), known: observed(before), ..view }
    }

    fn summaries(stage: CheckStage, view: &View) -> Vec<String> {
        preflight::check(stage, view).0.into_iter().map(|found| found.summary).collect()
    }

    #[test]
    fn the_default_changes_nothing_and_an_address_is_refused() {
        assert_eq!(listening_on("node"), read(&config(3)));
        let found = validate(&Config { client_address: "0.0.0.0".into(), ..config(3) });
        assert_eq!(found[0].summary, "Invalid client address");
    }

    #[test]
    fn the_wildcard_is_written_after_the_helper_that_reads_it() {
        let all = listening_on("all");
        let items = written(&all, &key("1"), InitialState::Existing);
        assert_matches!(items[0], Item::TimerHelper);
        let Some(Item::File(file)) = items.iter().find(|item| matches!(item, Item::File(_))) else {
            panic!("no configuration");
        };
        let lines = "listen-client-urls: \"https://0.0.0.0:2379\"\n\
                     advertise-client-urls: \"https://10.0.1.11:2379\"\n";
        assert!(file.content.contains(lines), "{}", file.content);
        let endpoint = placed(&file.content).expect("a member").endpoint;
        assert_eq!(endpoint, all.local_endpoint(&all.nodes[&key("1")]));
    }

    #[test]
    fn both_directions_announce_the_restart_and_the_exposure_and_reissue_nothing() {
        let node = desired(3);
        let all = node.with(|next| next.client_address = ClientAddress::All);
        for (view, exposure) in [
            (change(&node, &all), "on all addresses"),
            (change(&all, &node), "only on the nodes' addresses"),
        ] {
            let summary = format!("Cluster k8s will listen for clients {exposure}");
            assert_eq!(summaries(CheckStage::PlanChange, &view), [summary]);
            let steps = Desired::forecast(&view).steps.join("\n");
            assert!(steps.contains("restart nodes 1, 2, 3 one at a time"), "{steps}");
            assert!(!steps.contains("certificate"), "{steps}");
        }
        assert_eq!(summaries(CheckStage::PlanChange, &change(&all, &all)), [""; 0]);
        let moved = change(&all, &all.with(|next| next.client_port = 2479));
        assert!(summaries(CheckStage::PlanChange, &moved).concat().contains("on all addresses"));
    }

    #[test]
    fn a_service_on_another_address_of_the_port_is_refused_before_any_restart() {
        let node = desired(3);
        let mut view = change(&node, &node.with(|next| next.client_address = ClientAddress::All));
        assert_eq!(questions(CheckStage::PlanChange, &view), [Question::PortProbes]);
        let mut probed = observed(&node);
        host_mut(&mut probed, "3").port_conflicts = vec![PortConflict {
            service: "haproxy.service".to_owned(),
            held_address: Some("10.0.1.100:2379".to_owned()),
        }];
        let refusal = "Port 2379 on 10.0.1.13 is already in use".to_owned();
        view.answers.port_probes = Some(probed.clone());
        assert!(summaries(CheckStage::PlanChange, &view).contains(&refusal));
        view.answers.port_probes = None;
        view.observed = probed;
        assert!(summaries(CheckStage::Change, &view).contains(&refusal));
    }
}
