//! Forecasts the joins of a plan that first has to restore the quorum.
//!
//! For example, member 3 is stopped and member 2 has lost its data. No member can return the member
//! list, which has the ID to remove. The plan starts member 3, and announces the replacement of
//! member 2 without that ID. The apply has read the list before it gets there, and takes only the
//! steps that it then needs.

use crate::{
    etcd_cluster::{
        findings::Remedy,
        phases::{
            draft::Draft,
            members::join_members::{add, is_empty_without_quorum, join_obstacle},
            prepare_hosts,
        },
        state::cluster::ClusterState,
        step::{Removal, Step},
    },
    name::NodeKey,
};

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if state.members().is_some() || join_obstacle(state).is_some() {
        return;
    }
    let nodes: Vec<&NodeKey> = plan.findings().nodes_with(Remedy::Rejoin).collect();
    if !awaits_enough_members(state, &nodes) {
        return;
    }
    for key in nodes.iter().filter(|key| is_empty_without_quorum(state, key)) {
        prepare_hosts::after_quorum(state, key, plan);
    }
    plan.extend(removals(state, &nodes));
    for key in nodes {
        if let Some(host) = state.host(key) {
            add(state.desired, key, host, plan);
        }
    }
    plan.retain_findings(|_, remedy| remedy != Remedy::Rejoin);
}

/// Whether the members that earlier steps wait for are a quorum, and enough to admit `nodes`.
fn awaits_enough_members(state: &ClusterState<'_>, nodes: &[&NodeKey]) -> bool {
    let awaited = state.recovering().iter().filter(|key| !nodes.contains(key));
    let mut voters = state.voters().clone();
    for key in nodes {
        voters.apply(&removal(key));
    }
    let newest = state.nodes().filter_map(|key| state.version(key)).max();
    state.quorum().is_met_by(awaited.count())
        && voters.healthy() >= voters.needed_to_add(newest.as_ref())
}

/// The removals that precede the joins of `nodes`. A new node has no member to remove.
pub(crate) fn removals(state: &ClusterState<'_>, nodes: &[&NodeKey]) -> Vec<Step> {
    let new_nodes = &state.desired.change.new_nodes;
    nodes.iter().filter(|key| !new_nodes.contains(key)).map(|key| removal(key)).collect()
}

fn removal(key: &NodeKey) -> Step {
    Step::RemoveMember { node: key.clone(), member_id: None, why: Removal::Lost }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use semver::Version;

    use crate::{
        etcd_cluster::fixture::{
            bare, desired, host_mut, key, lose, lose_data, observed, planned, stop, without_quorum,
        },
        lifecycle::on_hosts::OnHosts as _,
    };

    #[test]
    fn a_member_without_data_is_replaced_after_the_start_of_the_others() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        lose_data(&desired, &mut facts, "2");
        stop(&mut facts, "3");
        without_quorum(&mut facts);
        expect![[r"
            start node 3
            wait until nodes 1, 3 are healthy
            remove the member of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "]]
        .assert_eq(&planned(&desired, &facts));
    }

    #[test]
    fn a_reinstalled_host_is_prepared_once_the_quorum_is_back() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        *host_mut(&mut facts, "2") = bare(&desired, &key("2"));
        stop(&mut facts, "3");
        without_quorum(&mut facts);
        expect![[r"
            start node 3
            wait until nodes 1, 3 are healthy
            prepare the host of node 2
            install etcd 3.5.35 on node 2
            issue the peer certificate of node 2
            issue the server certificate of node 2
            issue the client certificate of node 2
            write configuration and units on node 2
            enable the unit and timers on node 2
            remove the member of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "]]
        .assert_eq(&planned(&desired, &facts));
    }

    #[test]
    fn a_new_node_has_no_member_to_remove() {
        let before = desired(3);
        let desired = desired(4).with_previous(&before);
        let mut facts = observed(&desired);
        *host_mut(&mut facts, "4") = bare(&desired, &key("4"));
        stop(&mut facts, "2");
        stop(&mut facts, "3");
        without_quorum(&mut facts);
        let steps = planned(&desired, &facts);
        assert!(steps.contains("add node 4 as a learner"), "{steps}");
        assert!(!steps.contains("remove") && !steps.contains("blocked"), "{steps}");
    }

    #[test]
    fn no_member_is_removed_if_etcd_would_refuse_its_successor() {
        for (version, is_replaced) in [("3.5.21", false), ("3.5.35", true)] {
            let version = Version::parse(version).expect("a version");
            let desired = desired(5).with(|next| next.version = version);
            let mut facts = observed(&desired);
            lose_data(&desired, &mut facts, "2");
            stop(&mut facts, "3");
            lose(&mut facts, "5");
            without_quorum(&mut facts);
            let steps = planned(&desired, &facts);
            assert_eq!(steps.contains("remove the member of node 2"), is_replaced, "{steps}");
        }
    }
}
