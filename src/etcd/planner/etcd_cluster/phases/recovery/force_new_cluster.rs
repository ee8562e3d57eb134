//! Recovery from permanent quorum loss: one member forces a new cluster from its data, and the
//! others rejoin.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        phases::{draft::Draft, prepare_hosts::for_restore},
        spec::restore::Restore,
        state::cluster::ClusterState,
        step::Step,
    },
    name::NodeKey,
};

/// Plans the recovery. An interrupted one (`is_resumed`) continues regardless of what the members
/// report.
pub(crate) fn force_new_cluster(
    state: &ClusterState<'_>,
    restore: &Restore,
    is_resumed: bool,
    plan: &mut Draft<'_>,
) {
    let source_member = restore.source_member().unwrap_or_default();
    let has_data = |key: &NodeKey| state.has_data(key);

    let node = state.nodes().find(|key| key.as_str() == source_member);
    // An interrupted recovery may have moved the data aside, after it had built the replacement.
    let is_source = |key: &&NodeKey| has_data(key) || (is_resumed && state.host(key).is_some());
    let Some(node) = node.filter(is_source) else {
        plan.block(Blocker::SourceWithoutData { member: source_member.to_owned() });
        return;
    };
    let others = || state.nodes().filter(|key| *key != node);
    let may_return =
        |key: &&NodeKey| has_data(key) || (state.host(key).is_none() && !restore.is_lost(key));
    let returning: Vec<&NodeKey> = others().filter(may_return).collect();
    let new = returning.iter().filter(|key| state.desired.change.new_nodes.contains(key)).count();
    let mut returning: Vec<Location> =
        returning.into_iter().map(|key| Location::of(state.desired, key)).collect();
    // Members whose nodes were removed from the configuration may also return with their data.
    let former = state.desired.change.former.iter().filter(|former| !restore.is_lost(&former.key));
    returning.extend(former.map(Location::of_former));
    let removed = state.desired.change.former.iter();
    let removed = removed.filter(|former| !state.desired.nodes.contains_key(&former.key));
    let voters = state.desired.nodes.len() + removed.count() - state.desired.change.new_nodes.len();
    // Returning members know either the previous membership, or one with the nodes that an earlier
    // apply added.
    let is_quorum = |others: usize, voters| others > 0 && others + 1 >= Quorum::of(voters).size();
    let may_serve =
        is_quorum(returning.len() - new, voters) || is_quorum(returning.len(), voters + new);
    if !is_resumed && state.members().is_some() {
        plan.block(Blocker::ForceNewClusterWithQuorum);
        // If the option is set in the file, the member's next start would split the cluster.
        if state.configuration(node).is_some_and(|file| file.forces_new_cluster()) {
            let node = node.clone();
            let requires_restart = false;
            plan.push(Step::WriteFiles { node, requires_restart });
        }
        return;
    }
    if !is_resumed && may_serve {
        plan.block(Blocker::MembersMayReturn {
            source_member: Location::of(state.desired, node),
            returning,
        });
        return;
    }
    // If the data turns out to be damaged, the other hosts must still be free for another recovery.
    for_restore(state, |key| key == node, plan);
    plan.push(Step::ForceNewCluster { node: node.clone() });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            blocker::sentences,
            change::{Desired, nodes::former_members},
            fixture::{
                config, desired, host_mut, key, lose, lose_data, observed, plan, read,
                without_quorum,
            },
            spec::restore::Restored,
            state::inputs::manifest::Manifest,
        },
        lifecycle::on_hosts::OnHosts as _,
        observation::{
            facts::{Fact, HostFacts},
            observed::Observed,
        },
    };

    fn requested(from: &str, lost_nodes: &[&str]) -> Desired {
        let restore = Restore {
            from: from.to_owned(),
            trigger: Some("fire".to_owned()),
            lost_nodes: lost_nodes.iter().map(ToString::to_string).collect(),
            ..Restore::default()
        };
        desired(3).with(|next| next.restore = Some(restore))
    }

    fn why_not(desired: &Desired, observed: &Observed) -> String {
        let plan = plan(desired, observed);
        assert_eq!(plan.steps, []);
        sentences(&plan.blocked).join("; ")
    }

    #[test]
    fn forces_a_new_cluster_when_the_other_members_cannot_return() {
        let alone = "force a new cluster from the data of node 1: writes that only other members \
                     have are lost";
        let mut facts = observed(&desired(3));
        without_quorum(&mut facts);
        for node in ["2", "3"] {
            lose(&mut facts, node);
        }
        let steps = plan(&requested("member:1", &["2", "3"]), &facts).steps;
        assert_eq!(steps[0].to_string(), alone);
        // Hosts that lost their data can rejoin.
        let mut facts = observed(&desired(3));
        for node in ["2", "3"] {
            lose_data(&desired(3), &mut facts, node);
        }
        without_quorum(&mut facts);
        let steps = plan(&requested("member:1", &[]), &facts).steps;
        let steps: Vec<String> = steps.iter().map(ToString::to_string).collect();
        assert!(steps.contains(&alone.to_owned()), "{steps:?}");
        assert!(steps.contains(&"add node 3 as a learner".to_owned()), "{steps:?}");
    }

    #[test]
    fn refuses_to_force_a_new_cluster_while_quorum_exists_or_may_return() {
        let mut facts = observed(&desired(3));
        let quorum = why_not(&requested("member:1", &[]), &facts);
        assert!(quorum.contains("has quorum"), "{quorum}");
        without_quorum(&mut facts);
        lose(&mut facts, "3");
        let returning = why_not(&requested("member:1", &["3"]), &facts);
        assert!(returning.starts_with("node 2 (10.0.1.12) may come back with data"), "{returning}");
        assert!(returning.ends_with("move its data directory aside"), "{returning}");
        for wrong in ["member:9", "member:3"] {
            let unobserved = why_not(&requested(wrong, &[]), &facts);
            assert!(unobserved.contains("is not known to have data"), "{unobserved}");
        }
    }

    #[test]
    fn removed_nodes_may_return_with_their_data() {
        let mut configured = requested("member:1", &[]);
        configured.change.former = former_members(&desired(3), &read(&config(1)));
        configured.nodes.retain(|node, _| *node == key("1"));
        let mut facts = observed(&desired(3));
        without_quorum(&mut facts);
        facts.hosts.retain(|node, _| *node == key("1"));
        let returning = why_not(&configured, &facts);
        assert!(
            returning.starts_with("node 2 (10.0.1.12), node 3 (10.0.1.13) may come back"),
            "{returning}"
        );
        let lost_nodes = ["2", "3"].map(str::to_owned).to_vec();
        configured.restore.as_mut().expect("it").lost_nodes = lost_nodes;
        assert_eq!(plan(&configured, &facts).blocked, []);
    }

    #[test]
    fn an_abandoned_recovery_does_not_force_a_new_cluster_later() {
        let configured = requested("member:1", &[]);
        let mut facts = observed(&desired(3));
        let manifest = Manifest {
            restored: Some(Restored::begin(configured.restore.as_ref(), "member:1".to_owned(), 0)),
            ..facts.manifest(&key("1")).expect("a manifest")
        };
        let owner = host_mut(&mut facts, "1").owner.as_mut().expect("an owner");
        owner.manifest = manifest.to_json();
        assert!(why_not(&configured, &facts).contains("has quorum"));
        // Without the `restore` block, nothing is blocked.
        assert_eq!(plan(&desired(3), &facts).blocked, []);
        // The leftover option is removed, with or without the block.
        let files = &mut host_mut(&mut facts, "1").files;
        let file = files.get_mut("/etc/etcd/etcd-k8s-1-conf.yaml").expect("a configuration");
        file.content.as_mut().expect("its text").push_str("force-new-cluster: true\n");
        (file.sha256, file.recorded_sha256) = (String::new(), String::new());
        for configured in [configured, desired(3)] {
            assert_eq!(
                plan(&configured, &facts).steps[0].to_string(),
                "write configuration and units on node 1"
            );
        }
    }

    #[test]
    fn the_machine_of_the_last_member_is_not_replaced() {
        let mut facts = observed(&desired(3));
        without_quorum(&mut facts);
        for node in ["2", "3"] {
            lose(&mut facts, node);
        }
        let replace = |node: &str| {
            ClusterState::new(&desired(3), &facts).tolerance_exceeded_by(&[node.to_owned()])
        };
        assert_eq!((replace("1"), replace("2")), (Some(1), None));
    }

    #[test]
    fn new_nodes_do_not_turn_returning_members_into_a_minority() {
        let mut facts = observed(&desired(3));
        without_quorum(&mut facts);
        facts.hosts.retain(|node, _| *node == key("1"));
        let mut configured =
            requested("member:1", &[]).with(|next| next.nodes = desired(6).spec.nodes);
        configured.nodes.retain(|node, _| !["2", "3"].contains(&node.as_str()));
        for node in ["4", "5", "6"] {
            facts.hosts.insert(key(node), Fact::Known(HostFacts::default()));
        }
        let returning = why_not(&configured.with_previous(&desired(3)), &facts);
        assert!(
            returning.starts_with("node 2 (10.0.1.12), node 3 (10.0.1.13) may come back"),
            "{returning}"
        );
    }

    #[test]
    fn an_interrupted_scale_up_does_not_block_recovery() {
        let mut facts = observed(&desired(5));
        without_quorum(&mut facts);
        for node in ["2", "3", "5"] {
            lose(&mut facts, node);
        }
        let configured =
            requested("member:1", &["2", "3", "5"]).with(|next| next.nodes = desired(5).spec.nodes);
        assert_eq!(plan(&configured.with_previous(&desired(3)), &facts).blocked, []);
    }
}
