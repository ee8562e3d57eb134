//! Removes former members, whose nodes were removed from the configuration or moved to another
//! machine.
//!
//! A dead member is removed before others join, because it counts towards the quorum size. A live
//! member is removed afterwards, so that the fault tolerance never drops.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        change::{Desired, former::Former},
        phases::{
            draft::{Draft, Flow},
            members::join_members::{clear, lost_member_removal},
        },
        state::{
            cluster::ClusterState,
            inputs::membership::Standing,
            interrupted_join::added,
            safety::{check_member_list_known, may_leave},
        },
        step::Step,
    },
    name::NodeKey,
    observation::{
        facts::{HostFacts, MemberFact},
        observed::Observed,
    },
    release::version,
};

/// Records which former members were healthy at the refresh. Plan and apply both use this, so they
/// agree on the order. Whether a removal is safe is checked again right before it.
pub(crate) fn with_former_health(mut desired: Desired, known: &Observed) -> Desired {
    for former in &mut desired.change.former {
        // A member that runs another version would hold back the joining ones.
        let runs_desired_version = known.member(&former.key).is_some_and(|etcd| {
            version::plain(&etcd.version).as_ref() == Some(&desired.spec.version)
        });
        former.is_live = runs_desired_version && known.is_healthy(&former.key);
    }
    desired.change.former.extend(added(&ClusterState::new(&desired, known)));
    desired
}

/// Nodes that have yet to become voters.
fn joiners<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let joins =
        |key: &&NodeKey| matches!(state.standing(key), Standing::Absent | Standing::Learner(_));
    state.nodes().filter(joins).collect()
}

/// Describes the fault tolerance before a scale-up and after each promotion; `None` if the cluster
/// does not grow.
pub(crate) fn growth(before: &Desired, state: &ClusterState<'_>) -> Option<String> {
    let from = before.nodes.len();
    let to = state.desired.nodes.len();
    let down = state.nodes().filter(|key| state.is_unreachable(key)).count();
    let tolerated = (from..=to).map(|voters| {
        let failures = Quorum::of(voters).fault_tolerance().saturating_sub(down);
        format!("{failures} of {voters}")
    });
    let tolerated = tolerated.collect::<Vec<_>>().join(", then ");
    (from < to)
        .then(|| format!("grow to {to} voters, one at a time; failures tolerated: {tolerated}"))
}

/// Removes dead former members, and live ones too if no node is left to join.
pub(crate) fn dead(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    if let Some(blocker) = unknown_member_list(state) {
        plan.block(blocker);
        // The size of the quorum is unknown too, so no healthy member may restart.
        return Flow::RepairsOnly;
    }
    match due_removals(state) {
        Ok(steps) => {
            clear_removed_manually(state, steps.len(), plan);
            plan.extend(steps);
            Flow::Continue
        }
        Err(blocker) => {
            // Removing a member without data lowers the quorum, which may be enough.
            if lost_member_removal(state, &plan.findings()).is_none() {
                plan.block(blocker);
            }
            Flow::RepairsOnly
        }
    }
}

/// Moves the data of manually removed members aside before `removals` leave a minority of the nodes
/// in the member list. A minority beside nodes with data could not be distinguished from a split
/// brain.
fn clear_removed_manually(state: &ClusterState<'_>, removals: usize, plan: &mut Draft<'_>) {
    let remaining = state.quorum().voters().saturating_sub(removals);
    if removals == 0 || Quorum::of(state.desired.nodes.len()).is_met_by(remaining) {
        return;
    }
    for key in state.nodes() {
        if state.standing(key) == Standing::Absent
            && state.has_data(key)
            && let Some(host) = state.host(key)
        {
            clear(state.desired, key, host, plan);
        }
    }
}

/// The former members that are due for removal.
fn in_order_of_removal<'a>(state: &'a ClusterState<'_>) -> Vec<(&'a Former, &'a MemberFact)> {
    let mut listed = state.listed_former();
    let healthy = state.healthy_ids();
    if !joiners(state).is_empty() {
        listed.retain(|(former, _)| !former.is_live);
    }
    // Learners come first, then dead members, which count towards the quorum size. A plan does not
    // observe the former host of a moving node, so such a node keeps its position.
    listed.sort_by_key(|(former, member)| {
        let is_electing = |host: &HostFacts| host.electing_voters().any(|id| id == member.id);
        let is_removed_later = healthy.contains(&member.id)
            || state.hosts().any(is_electing)
            || state.desired.nodes.contains_key(&former.key);
        (!member.is_learner, is_removed_later)
    });
    listed
}

/// The steps that remove former members one at a time, or why the first one cannot be removed now.
pub(crate) fn due_removals(state: &ClusterState<'_>) -> Result<Vec<Step>, Blocker> {
    let listed = in_order_of_removal(state);
    if let Some((former, member)) = listed.first()
        && let Err(reason) = may_leave(state, &former.key, member.id)
    {
        return Err(Blocker::UnsafeRemoval { node: Location::of_former(former), reason });
    }
    Ok(retirements(&listed, state.quorum().voters()))
}

/// Reports a live former member that stays until a node has joined.
pub(crate) fn report_live(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let live = state.listed_former().into_iter().find(|(former, _)| former.is_live);
    if let Some(((former, _), key)) = live.zip(joiners(state).first()) {
        plan.block(Blocker::RemovalAwaitsJoin {
            node: Location::of_former(former),
            successor: Location::of(state.desired, key),
        });
    }
}

fn retirements(listed: &[(&Former, &MemberFact)], voters: usize) -> Vec<Step> {
    let mut members = voters;
    let steps = listed.iter().map(|(former, member)| {
        members = members.saturating_sub(usize::from(!member.is_learner));
        Step::RetireMember {
            node: former.key.clone(),
            host: former.host.clone(),
            member_id: member.id,
            members,
            tolerance: Quorum::of(members).fault_tolerance(),
        }
    });
    steps.collect()
}

/// Blocks removals while the member list is unknown. A former member may still be a voter, and
/// uninstalling it before it has left the list would lose a vote.
fn unknown_member_list(state: &ClusterState<'_>) -> Option<Blocker> {
    let former = state.desired.change.former.first()?;
    if state.members().is_some() {
        return None;
    }
    let reason = check_member_list_known(state).err()?;
    Some(Blocker::UnsafeRemoval { node: Location::of_former(former), reason })
}

#[cfg(test)]
mod tests {
    use model::Diagnostics;

    use super::*;
    use crate::{
        etcd_cluster::{
            blocker::sentences,
            change::nodes::{former_members, joining},
            fixture::{
                config, desired, host_mut, key, lose_data, observed, plan, read, silence, unlist,
            },
            preflight::changes::membership,
            spec::restore::Restore,
        },
        lifecycle::{
            check::CheckStage,
            on_hosts::{OnHosts as _, View},
        },
        observation::facts::{Fact, HostFacts},
    };

    fn changed(change: impl Fn(&mut Desired)) -> (Desired, Observed) {
        changed_of(3, change)
    }

    /// A cluster after a change of its nodes, and an observation of the remaining hosts.
    fn changed_of(members: usize, change: impl Fn(&mut Desired)) -> (Desired, Observed) {
        let before = desired(members);
        let mut configured = before.clone();
        change(&mut configured);
        configured.change.former = former_members(&before, &configured);
        let mut facts = observed(&before);
        facts.hosts.retain(|key, _| configured.nodes.contains_key(key));
        for key in joining(&before, &configured).nodes.keys() {
            let bare = Fact::Known(HostFacts::default());
            facts.hosts.insert(key.clone(), bare);
        }
        (configured, facts)
    }

    fn steps(desired: &Desired, observed: &Observed) -> Vec<String> {
        let steps = plan(desired, observed).steps;
        let loud = steps.iter().filter(|step| step.ends_wave());
        loud.map(ToString::to_string).collect()
    }

    fn fourth(desired: &mut Desired) -> crate::config::node::Node {
        let node = read(&config(4)).nodes[&key("4")].clone();
        desired.nodes.remove(&key("4"));
        node
    }

    #[test]
    fn an_added_node_joins_as_a_learner() {
        let (desired, observed) = changed(|desired| {
            let node = fourth(desired);
            desired.nodes.insert(key("4"), node);
        });
        assert_eq!(
            steps(&desired, &observed),
            ["add node 4 as a learner", "start node 4", "promote node 4 when it has caught up"]
        );
    }

    #[test]
    fn a_node_is_removed_only_while_the_others_are_a_quorum() {
        let (desired, mut observed) = changed(|desired| drop(desired.nodes.remove(&key("3"))));
        let leaves = "remove node 3 (10.0.1.13) from the cluster, which then has 2 members and \
                      tolerates no failure";
        assert_eq!(steps(&desired, &observed), [leaves]);
        silence(&mut observed, "2");
        let next = crate::etcd_cluster::phases::plan(&desired, &observed);
        assert_eq!(next.steps, [Step::AwaitHealthy { nodes: vec![key("2")] }]);
        let blocked = next.blocked;
        assert!(
            blocked[0]
                .to_string()
                .starts_with("node 3 (10.0.1.13) cannot be removed: the cluster would lose quorum"),
            "{blocked:?}"
        );
        // When shrinking to one member, the other leaving member must be healthy, or quorum is
        // briefly lost.
        let (desired, mut observed) = changed(|desired| {
            desired.nodes.remove(&key("2"));
            desired.nodes.remove(&key("3"));
        });
        assert_eq!(steps(&desired, &observed), [""; 0]);
        let third = crate::etcd_cluster::fixture::id(&key("3"));
        host_mut(&mut observed, "1").healthy_remote_voters.insert(third);
        assert_eq!(steps(&desired, &observed).len(), 2);
    }

    #[test]
    fn no_member_is_removed_while_the_member_list_is_unknown() {
        let (desired, mut observed) = changed(|desired| drop(desired.nodes.remove(&key("3"))));
        for node in ["1", "2"] {
            let etcd = host_mut(&mut observed, node).etcd.as_mut().expect("a member");
            etcd.members.clear();
            etcd.error = "permission denied".to_owned();
        }
        let blocked = plan(&desired, &observed).blocked;
        let reason =
            "node 3 (10.0.1.13) cannot be removed: no member with quorum returned the member list";
        assert!(blocked[0].to_string().starts_with(reason), "{blocked:?}");
    }

    #[test]
    fn members_without_data_are_removed_first_to_unblock_a_removal() {
        let (desired, mut observed) =
            changed_of(5, |desired| drop(desired.nodes.remove(&key("1"))));
        let first = crate::etcd_cluster::fixture::id(&key("1"));
        host_mut(&mut observed, "2").healthy_remote_voters.insert(first);
        for node in ["3", "4"] {
            lose_data(&desired, &mut observed, node);
        }
        assert_eq!(plan(&desired, &observed).blocked, []);
        assert_eq!(
            steps(&desired, &observed)[0],
            "remove member 8e9e0033 of node 3, whose data is lost"
        );
        unlist(&mut observed, "3");
        assert!(
            steps(&desired, &observed)[0].starts_with("remove node 1 (10.0.1.11) from the cluster"),
            "{:?}",
            steps(&desired, &observed)
        );
    }

    #[test]
    fn a_dead_host_is_replaced_by_another_one() {
        let (desired, observed) = changed(|desired| {
            let node = fourth(desired);
            desired.nodes.insert(key("2"), node);
        });
        let steps = steps(&desired, &observed);
        assert!(steps[0].starts_with("remove node 2 (10.0.1.12) from the cluster"), "{steps:?}");
        assert_eq!(
            steps[1..],
            ["add node 2 as a learner", "start node 2", "promote node 2 when it has caught up"]
        );
    }

    #[test]
    fn refuses_to_replace_more_members_than_the_cluster_tolerates() {
        let check = |change: &dyn Fn(&mut Desired)| {
            let before = desired(3);
            let mut configured = before.clone();
            change(&mut configured);
            let mut diagnostics = Diagnostics::default();
            membership::check(&before, &configured, &mut diagnostics);
            let mut found = diagnostics.0.into_iter();
            found.next().map(|diagnostic| diagnostic.summary)
        };
        let exchange = |configured: &mut Desired, nodes: &[&str]| {
            let others = read(&config(9)).spec.nodes;
            for (node, other) in nodes.iter().zip(["7", "8", "9"]) {
                configured.nodes.insert(key(node), others[&key(other)].clone());
            }
        };
        assert_eq!(check(&|configured| exchange(configured, &["2"])), None);
        let lone = {
            let (before, mut configured, mut diagnostics) =
                (desired(1), desired(1), Diagnostics::default());
            exchange(&mut configured, &["1"]);
            membership::check(&before, &configured, &mut diagnostics);
            diagnostics.0.remove(0).summary
        };
        assert_eq!(lone, "No existing member would remain");
        let two = check(&|configured| exchange(configured, &["2", "3"]));
        assert_eq!(two.as_deref(), Some("2 members would be replaced at once"));
        let named = |configured: &mut Desired| {
            exchange(configured, &["1", "2"]);
            for node in configured.nodes.values_mut() {
                node.machine = Some(node.host.clone());
            }
        };
        assert_eq!(check(&named), None);
        let all = check(&|configured| exchange(configured, &["1", "2", "3"]));
        assert_eq!(all.as_deref(), Some("3 members would be replaced at once"));
        let and_more = check(&|configured| {
            named(configured);
            configured.client_port += 1;
        });
        assert_eq!(and_more.as_deref(), Some("Moving several members requires a separate apply"));
        let restored = check(&|configured| {
            configured.nodes.remove(&key("3"));
            configured.restore = Some(Restore {
                from: "latest".to_owned(),
                trigger: Some("now".to_owned()),
                ..Restore::default()
            });
        });
        assert_eq!(restored.as_deref(), Some("Members cannot be removed during a restore"));
        let renamed = check(&|configured| {
            let node = configured.nodes.remove(&key("3")).expect("a node");
            configured.nodes.insert(key("4"), node);
        });
        assert_eq!(renamed.as_deref(), Some("Node \"3\" cannot be renamed"));
        assert_eq!(check(&|configured| drop(configured.nodes.remove(&key("2")))), None);
    }

    #[test]
    fn a_mistyped_host_costs_no_member() {
        let (configured, mut observed) = changed(|configured| {
            let node = fourth(configured);
            configured.nodes.insert(key("2"), node);
        });
        observed.hosts.insert(key("2"), Fact::Unknown("timed out".to_owned()));
        let view = View {
            before: Some(desired(3)),
            joining: [key("2")].into(),
            ..View::of(configured, observed)
        };
        let diagnostics = Desired::check(CheckStage::Change, &view);
        assert!(diagnostics.has_errors());
        assert_eq!(diagnostics.0[0].summary, "The new host of node 2 (10.0.1.14) is unreachable");
    }

    #[test]
    fn a_dead_member_leaves_before_one_that_serves() {
        let (desired, mut observed) =
            changed(|desired| desired.nodes.retain(|node, _| *node == key("1")));
        let second = crate::etcd_cluster::fixture::id(&key("2"));
        host_mut(&mut observed, "1").healthy_remote_voters.insert(second);
        let steps = steps(&desired, &observed);
        assert!(
            steps[0].starts_with("remove node 3") && steps[1].starts_with("remove node 2"),
            "{steps:?}"
        );
    }

    #[test]
    fn a_dead_member_leaves_before_one_that_is_in_an_election() {
        let (desired, mut observed) =
            changed(|desired| desired.nodes.retain(|node, _| *node == key("1")));
        let (second, host) =
            (crate::etcd_cluster::fixture::id(&key("2")), host_mut(&mut observed, "1"));
        host.leaderless_remote_voters.to_mut().insert(second);
        let state = ClusterState::new(&desired, &observed);
        let listed = in_order_of_removal(&state);
        assert_eq!(
            listed.iter().map(|(former, _)| former.key.as_str()).collect::<Vec<_>>(),
            ["3", "2"]
        );
    }

    #[test]
    fn the_lock_of_a_node_that_is_out_of_the_list_is_not_waited_for() {
        let (cluster, mut observed) = changed(|_| {});
        assert_eq!(cluster.lost(&cluster, &observed), []);
        unlist(&mut observed, "3");
        assert_eq!(cluster.lost(&cluster, &observed), [key("3")]);
    }

    #[test]
    fn announces_that_a_scale_up_passes_through_two_voters() {
        let view = View { before: Some(desired(1)), ..View::of(desired(3), observed(&desired(1))) };
        let steps = Desired::forecast(&view).steps;
        let first_join = steps.iter().position(|step| step.ends_with("as a learner"));
        assert_eq!(
            steps[first_join.expect("a join") - 1],
            "grow to 3 voters, one at a time; failures tolerated: 0 of 1, then 0 of 2, then 1 of 3"
        );
    }

    #[test]
    fn a_live_member_leaves_only_after_its_successor_votes() {
        let (configured, mut facts) = changed(|configured| {
            let node = fourth(configured);
            configured.nodes.insert(key("2"), node);
        });
        let configured = with_former_health(configured, &observed(&desired(3)));
        assert_eq!(
            steps(&configured, &facts),
            [
                "add node 2 as a learner",
                "start node 2",
                "promote node 2 when it has caught up",
                "remove node 2 (10.0.1.12) from the cluster, which then has 3 members and \
                 tolerates 1 failure"
            ]
        );
        facts.hosts.insert(key("2"), Fact::Unknown("no route".to_owned()));
        let plan = plan(&configured, &facts);
        assert_eq!(plan.steps, []);
        assert_eq!(
            sentences(&plan.blocked),
            ["node 2 (10.0.1.12) stays until node 2 (10.0.1.14) has joined"]
        );
    }

    #[test]
    fn the_only_member_does_not_move() {
        let (configured, _) = changed_of(1, |configured| {
            let node = fourth(configured);
            configured.nodes.insert(key("1"), node);
        });
        let mut diagnostics = Diagnostics::default();
        membership::check(&desired(1), &configured, &mut diagnostics);
        assert_eq!(diagnostics.0[0].summary, "No existing member would remain");
    }

    #[test]
    fn a_voter_without_data_is_out_before_a_new_node_joins() {
        let (desired, mut observed) = changed(|desired| {
            let node = fourth(desired);
            desired.nodes.insert(key("4"), node);
        });
        lose_data(&desired, &mut observed, "3");
        let steps = steps(&desired, &observed);
        assert!(steps[0].ends_with("of node 3, whose data is lost"), "{steps:?}");
    }

    #[test]
    fn restarts_are_announced_for_the_cluster_that_is_left() {
        let mut configured = desired(3);
        configured.options.set("snapshot-count", "20000");
        let (configured, facts) = (configured.with_previous(&desired(5)), observed(&desired(5)));
        assert_eq!(plan(&configured, &facts).blocked, []);
        let steps = steps(&configured, &facts);
        let restarts = steps.iter().filter(|step| step.starts_with("restart"));
        assert_eq!(restarts.count(), 3, "{steps:?}");
    }
}
