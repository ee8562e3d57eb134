//! Restores the quorum of members whose machines have lost the addresses in the member list (ADR
//! 34).

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        findings::Remedy,
        phases::{
            draft::{Ca, Draft, Flow},
            members::update_peer_urls::peer_url_update,
        },
        render::{proxy::has_proxy, running::started_with_desired_options},
        state::{
            cluster::ClusterState,
            network::peer_urls::{has_lost_address, outdated},
        },
        step::Step,
    },
    name::NodeKey,
};

/// The members that cannot be reached at their peer URLs, if no quorum exists without them.
pub(crate) fn disconnected_members<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let with_data = state.nodes().filter(|key| state.has_data(key));
    let (lost, others): (Vec<_>, Vec<_>) = with_data
        .partition(|key| has_lost_address(state, key) && !started_with_desired_options(state, key));
    let may_have_quorum = state.desired.nodes.len() == 1
        || state.members().is_some()
        || !state.is_unavailable()
        || state.quorum().is_met_by(others.len());
    if may_have_quorum { Vec::new() } else { lost }
}

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let desired = state.desired;
    let disconnected_members = disconnected_members(state);
    if disconnected_members.is_empty() {
        return Flow::Continue;
    }
    let with_data: Vec<NodeKey> =
        state.nodes().filter(|key| state.has_data(key)).cloned().collect();
    if !state.quorum().is_met_by(with_data.len()) {
        let nodes = disconnected_members.iter().map(|key| Location::of(desired, key)).collect();
        return plan.stop_if([Blocker::TooFewWithData {
            nodes,
            with_data: with_data.len(),
            quorum: state.quorum(),
        }]);
    }
    // The members first need certificates that have both the old and the new address.
    if plan.ca() == Ca::Unavailable {
        return Flow::Stop;
    }

    let (mut proxied, mut others): (Vec<_>, Vec<_>) =
        with_data.iter().cloned().partition(|key| disconnected_members.contains(&key));
    proxied.retain(|key| !(state.is_up(key) && has_proxy(state, key)));
    others.retain(|key| !state.is_up(key));
    plan.extend((!proxied.is_empty()).then_some(Step::Reconnect { nodes: proxied }));
    plan.extend((!others.is_empty()).then_some(Step::StartMembers { nodes: others }));
    plan.push(Step::AwaitHealthy { nodes: with_data });
    Flow::Stop
}

/// Updates the peer URLs that only a proxy can reach, before any member gives up its proxy.
pub(crate) fn update_peer_urls(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let proxied: Vec<&NodeKey> = state.nodes().filter(|key| has_proxy(state, key)).collect();
    if proxied.is_empty() {
        return Flow::Continue;
    }
    let lost =
        state.nodes().filter(|key| has_lost_address(state, key) && outdated(state, key).is_some());
    for key in lost {
        if state.is_unavailable() {
            plan.push_once(Step::AwaitHealthy {
                nodes: proxied.iter().copied().cloned().collect(),
            });
        }
        match peer_url_update(state, key) {
            Ok(step) => plan.extend(step),
            Err(blocker) => return plan.stop_if([blocker]),
        }
    }
    // With this remedy, a member's unit is rewritten only right before its restart.
    for key in proxied.into_iter().filter(|key| state.is_healthy(key)) {
        plan.request(key, Remedy::WriteAndRestart);
    }
    Flow::Continue
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use crate::{
        etcd_cluster::fixture::{
            crash_loop, desired, host_mut, key, lose, observed, planned, without_quorum,
        },
        lifecycle::on_hosts::OnHosts as _,
    };

    #[test]
    fn members_that_lost_their_addresses_reconnect_before_any_restart() {
        let before = desired(3);
        let (mut desired, mut facts) = (before.clone(), observed(&before));
        for name in ["2", "3"] {
            let node = desired.nodes.get_mut(&key(name)).expect("a node");
            node.advertise = format!("10.0.2.1{name}");
            node.address = node.advertise.parse().expect("an address");
            host_mut(&mut facts, name).addresses = vec![node.advertise.clone()];
            crash_loop(&mut facts, name);
        }
        without_quorum(&mut facts);
        let desired = desired.with_previous(&before);
        expect![[r"
            issue the peer certificate of node 2
            issue the server certificate of node 2
            issue the peer certificate of node 3
            issue the server certificate of node 3
            reconnect nodes 2, 3 at the new addresses through a temporary proxy; the outage lasts until then
            wait until nodes 1, 2, 3 are healthy
            set https://10.0.2.12:2380 as the peer URL of node 2
            set https://10.0.2.13:2380 as the peer URL of node 3
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
        "]].assert_eq(&planned(&desired, &facts));
        lose(&mut facts, "1");
        lose(&mut facts, "2");
        expect![[r"
            issue the peer certificate of node 3
            issue the server certificate of node 3
            blocked: node 3 (10.0.1.13) cannot become healthy yet: 1 of 3 members are known to have their data, and quorum requires 2
        "]].assert_eq(&planned(&desired, &facts));
    }
}
