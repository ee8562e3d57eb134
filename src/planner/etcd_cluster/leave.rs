//! Members that the cluster still has and the configuration does not: nodes that are gone, or have moved to another
//! machine. A dead one leaves before others join, because it counts against the quorum. A live one leaves after
//! them, so that the cluster never tolerates fewer failures than before.

use std::borrow::Cow;

use super::{
    Plan,
    added::added,
    desired::Desired,
    former::Former,
    membership::{Standing, listed_former, standing},
    observed::Observed,
    safety::voters::is_unreachable,
    safety::{Unsafe, agreed, healthy_ids, quorum, told, voters},
    step::Step,
    step::mended,
};
use crate::{facts::MemberFact, name::NodeKey, on_hosts::OnHosts as _, problem::Problems, version};

/// Nodes that the current configuration has on no machine, or on another one.
pub(super) fn former(before: &Desired, wanted: &Desired) -> Vec<Former> {
    let gone = before.leaving(wanted).into_iter();
    gone.map(|key| {
        let node = &before.nodes[&key];
        Former {
            host: node.host.clone(),
            peer_url: before.peer_url(node),
            client_url: before.client_url(node),
            is_live: false,
            is_unfinished: false,
            key,
        }
    })
    .collect()
}

/// The same, knowing which former members were healthy at the refresh. Plan and apply both go by that, and so agree on the
/// order; whether a member may leave is asked again when its turn comes.
pub fn knowing(mut desired: Desired, known: &Observed) -> Desired {
    for former in &mut desired.former {
        // One that runs another version would hold back those that join.
        let runs_it = known
            .member(&former.key)
            .is_some_and(|etcd| version::plain(&etcd.version).as_ref() == Some(&desired.version));
        former.is_live = runs_it && known.is_healthy(&former.key);
    }
    desired.former.extend(added(&desired, known));
    desired
}

/// Nodes that are still to become voters.
fn joiners<'a>(desired: &'a Desired, observed: &Observed) -> Vec<&'a NodeKey> {
    let joins = |key: &&NodeKey| {
        matches!(
            standing(desired, observed, key),
            Standing::Absent | Standing::Learner(_)
        )
    };
    desired.nodes.keys().filter(joins).collect()
}

/// The cluster with those nodes alone that are on a machine where they were not before.
pub(super) fn joining(before: &Desired, wanted: &Desired) -> Desired {
    let (keys, mut joining) = (wanted.joining(before), wanted.clone());
    joining.nodes.retain(|key, _| keys.contains(key));
    joining
}

/// What a cluster tolerates before it grows, and after each promotion; `None` if it does not grow.
pub(super) fn growth(before: &Desired, wanted: &Desired, observed: &Observed) -> Option<String> {
    let (from, to) = (before.nodes.len(), wanted.nodes.len());
    let keys = wanted.nodes.keys();
    let down = keys.filter(|key| is_unreachable(observed, key)).count();
    let tolerated = (from..=to).map(|voters| {
        let failures = voters.saturating_sub(quorum(voters) + down);
        format!("{failures} of {voters}")
    });
    let tolerated = tolerated.collect::<Vec<_>>().join(", then ");
    (from < to)
        .then(|| format!("grow to {to} voters, one at a time; failures tolerated: {tolerated}"))
}

/// Nodes that are on other machines from now on.
pub(super) fn moves(before: &Desired, wanted: &Desired) -> Vec<NodeKey> {
    let joining = wanted.joining(before).into_iter();
    joining
        .filter(|key| before.nodes.contains_key(key))
        .collect()
}

/// Whether `id` may leave the list: the others must be a quorum of what is left.
///
/// # Errors
/// [`Unsafe`] with the reason.
pub(super) fn may_leave(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    id: u64,
) -> Result<(), Unsafe> {
    let mut healthy = healthy_ids(desired, observed);
    healthy.remove(&id);
    let left = voters(desired, observed).saturating_sub(1);
    if healthy.len() < quorum(left) {
        return Err(Unsafe::NoQuorum {
            node: key.to_string(),
            healthy: healthy.len(),
            others: left,
            needed: quorum(left),
            reasons: super::status::status(desired, observed),
        });
    }
    told(desired, observed)?;
    agreed(desired, observed)
}

/// What takes them out of the list, one after the other, or why the first cannot go now.
pub(super) fn leave(desired: &Desired, observed: &Observed) -> Result<Vec<Step>, String> {
    let (mut listed, healthy) = (
        listed_former(desired, observed),
        healthy_ids(desired, observed),
    );
    if !joiners(desired, observed).is_empty() {
        listed.retain(|(former, _)| !former.is_live);
    }
    // A learner goes first, then dead members: they count against the quorum. A plan does not see the former host of a node
    // that moves, so such a node keeps its place in the order.
    listed.sort_by_key(|(former, member)| {
        let is_late = healthy.contains(&member.id) || desired.nodes.contains_key(&former.key);
        (!member.is_learner, is_late)
    });
    if let Some((former, member)) = listed.first()
        && let Err(reason) = may_leave(desired, observed, &former.key, member.id)
    {
        return Err(cannot_leave(former, &reason));
    }
    Ok(retirements(&listed, voters(desired, observed)))
}

/// The facts when those members have left that `steps` take out: what follows is announced for the cluster of then.
pub(super) fn after_leaving<'a>(observed: &'a Observed, steps: &[Step]) -> Cow<'a, Observed> {
    let leaving = steps.iter().filter_map(|step| match step {
        Step::RetireMember { member_id, .. } => Some(*member_id),
        _ => None,
    });
    let leaving: Vec<u64> = leaving.collect();
    if leaving.is_empty() {
        return Cow::Borrowed(observed);
    }
    Cow::Owned(observed.without_members(|id| leaving.contains(&id)))
}

/// Foresees that live members leave when the steps of `plan` have let all others join.
pub(super) fn leave_later(desired: &Desired, observed: &Observed, plan: &mut Plan) {
    let mut live = listed_former(desired, observed);
    live.retain(|(former, _)| former.is_live);
    let (joiners, mended) = (joiners(desired, observed), mended(&plan.steps));
    let Some((first, _)) = live.first().filter(|_| !joiners.is_empty()) else {
        return;
    };
    if let Some(key) = joiners.iter().find(|key| !mended.contains(key)) {
        plan.blocked.push(format!(
            "{} ({}) stays until {} has joined",
            first.key,
            first.host,
            desired.called(key)
        ));
    } else {
        let voters = voters(desired, observed) + joiners.len();
        plan.steps.extend(retirements(&live, voters));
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
            tolerance: members.saturating_sub(quorum(members)),
        }
    });
    steps.collect()
}

/// Why former members cannot leave while the member list is not told: they may still vote, and a member that is taken off
/// its host before it has left the list is a vote that is lost.
pub(super) fn untold(desired: &Desired, observed: &Observed) -> Option<String> {
    let former = desired.former.first()?;
    if observed.members().is_some() {
        return None;
    }
    let reason = told(desired, observed).err()?;
    Some(cannot_leave(former, &reason))
}

fn cannot_leave(former: &Former, reason: &Unsafe) -> String {
    format!("{} ({}) cannot leave: {reason}", former.key, former.host)
}

/// Whether one member goes on alone by this very change: the others are lost already.
pub(super) fn is_saved(before: &Desired, wanted: &Desired) -> bool {
    let restore = wanted.restore.as_ref();
    restore.is_some_and(|restore| restore.survivor().is_some())
        && before.restore_trigger() != wanted.restore_trigger()
}

/// Refuses changes of membership that would cost the cluster, or that cannot be carried out.
pub(super) fn check(before: &Desired, wanted: &Desired, problems: &mut Problems) {
    let (former, joining) = (former(before, wanted), joining(before, wanted));
    let moves = moves(before, wanted);
    let stays = before.nodes.len() - former.len();
    if stays == 0 && moves.len() < 2 {
        problems.error(
            &["nodes"],
            "No member would stay",
            "The new host gets its data from a member that stays. Add it as one more node, and apply; then take the former node \
             away. Nothing was changed.",
        );
        return;
    }
    let is_restored = wanted.restore_trigger().is_some()
        && wanted.restore_trigger() != before.restore_trigger()
        && !is_saved(before, wanted);
    if let Some(gone) = former.first().filter(|_| is_restored) {
        problems.error(
            &["restore"],
            "Members leave by an apply of their own",
            format!(
                "Node \"{}\" leaves, and would keep its old data while the others get that of the backup. Restore \
                 first, with all nodes as they were; name those whose hosts are lost in gone_nodes. Nothing was changed.",
                gone.key
            ),
        );
    }
    let exchanged = former.len().min(joining.nodes.len());
    let spare = before.nodes.len() - quorum(before.nodes.len());
    let is_named = |key: &NodeKey| wanted.nodes[key].machine.is_some();
    let are_there = moves.len() == exchanged && moves.iter().all(is_named);
    if exchanged > spare.max(1) && !are_there && !is_saved(before, wanted) {
        problems.error(
            &["nodes"],
            format!("{exchanged} members would be exchanged at once"),
            format!(
                "A cluster of {} can lose {spare}, and the machines that they are on may be replaced by this very run. \
                 Exchange one at a time, each with an apply of its own. Or, if the former machines stay until a later apply, \
                 give these nodes machine, the ids of their new ones: then they move one after the other. \
                 Nothing was changed.",
                before.nodes.len()
            ),
        );
    }
    let only_moved = before.moved(wanted, &moves);
    if moves.len() > 1 && only_moved.is_other(wanted) && !is_saved(before, wanted) {
        problems.error(
            &["nodes"],
            "Members move by an apply of their own",
            format!(
                "{} members go to other machines, one after the other, and something else would change too. Apply one, then \
                 the other. Nothing was changed.",
                moves.len()
            ),
        );
    }
    for (key, node) in &joining.nodes {
        let on_its_host = |former: &&Former| {
            let was = &before.nodes[&former.key];
            was.address == node.address || was.host == node.host
        };
        if let Some(former) = former.iter().find(on_its_host) {
            problems.error(
                &["nodes", key.as_str()],
                format!("Node \"{}\" cannot be renamed", former.key),
                format!(
                    "Its key is part of names and paths on {} for life. Call it \"{}\" again. Nothing was changed.",
                    node.host, former.key
                ),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        check::Stage,
        etcd_cluster::{
            fixture::{config, desired, host_mut, key, lose_data, observed, read, silence, unlist},
            plan::plan,
            restored::Restore,
        },
        facts::{Fact, HostFacts},
        on_hosts::View,
    };

    fn changed(change: impl Fn(&mut Desired)) -> (Desired, Observed) {
        changed_of(3, change)
    }

    /// A cluster after a change of its nodes, and what hosts say that stay.
    fn changed_of(members: usize, change: impl Fn(&mut Desired)) -> (Desired, Observed) {
        let before = desired(members);
        let mut wanted = before.clone();
        change(&mut wanted);
        wanted.former = former(&before, &wanted);
        let mut seen = observed(&before);
        seen.hosts.retain(|key, _| wanted.nodes.contains_key(key));
        for key in joining(&before, &wanted).nodes.keys() {
            let bare = Fact::Known(HostFacts::default());
            seen.hosts.insert(key.clone(), bare);
        }
        (wanted, seen)
    }

    fn steps(wanted: &Desired, seen: &Observed) -> Vec<String> {
        let steps = plan(wanted, seen).steps;
        let loud = steps.iter().filter(|step| step.ends_wave());
        loud.map(ToString::to_string).collect()
    }

    fn fourth(wanted: &mut Desired) -> crate::node::Node {
        let node = read(&config(4)).nodes[&key("4")].clone();
        wanted.nodes.remove(&key("4"));
        node
    }

    #[test]
    fn a_node_more_joins_as_a_learner() {
        let (wanted, seen) = changed(|wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("4"), node);
        });
        assert_eq!(
            steps(&wanted, &seen),
            [
                "add 4 as a learner",
                "start 4",
                "promote 4 when it has caught up"
            ]
        );
    }

    #[test]
    fn a_node_less_leaves_the_list_while_the_others_are_a_quorum() {
        let (wanted, mut seen) = changed(|wanted| drop(wanted.nodes.remove(&key("3"))));
        let leaves = "remove 3 (10.0.1.13) from the cluster, which has 2 members then and tolerates no failure";
        assert_eq!(steps(&wanted, &seen), [leaves]);
        silence(&mut seen, "2");
        let blocked = plan(&wanted, &seen).blocked;
        assert!(
            blocked[0].starts_with("3 (10.0.1.13) cannot leave: 1 of the other 2"),
            "{blocked:?}"
        );
        // Down to one: the other that leaves must be well, or what is left has no quorum for a moment.
        let (wanted, mut seen) = changed(|wanted| {
            wanted.nodes.remove(&key("2"));
            wanted.nodes.remove(&key("3"));
        });
        assert_eq!(steps(&wanted, &seen), [""; 0]);
        let third = crate::etcd_cluster::fixture::id(&key("3"));
        host_mut(&mut seen, "1").heard.insert(third);
        assert_eq!(steps(&wanted, &seen).len(), 2);
    }

    #[test]
    fn no_member_leaves_while_the_list_is_not_told() {
        let (wanted, mut seen) = changed(|wanted| drop(wanted.nodes.remove(&key("3"))));
        for node in ["1", "2"] {
            let etcd = host_mut(&mut seen, node).etcd.as_mut().expect("a member");
            etcd.members.clear();
            etcd.error = "permission denied".to_owned();
        }
        let blocked = plan(&wanted, &seen).blocked;
        let reason =
            "3 (10.0.1.13) cannot leave: no member that sees a quorum returned the member list";
        assert!(blocked[0].starts_with(reason), "{blocked:?}");
    }

    #[test]
    fn members_without_data_make_way_for_one_that_cannot_leave_before() {
        let (wanted, mut seen) = changed_of(5, |wanted| drop(wanted.nodes.remove(&key("1"))));
        let first = crate::etcd_cluster::fixture::id(&key("1"));
        host_mut(&mut seen, "2").heard.insert(first);
        for node in ["3", "4"] {
            lose_data(&wanted, &mut seen, node);
        }
        assert_eq!(plan(&wanted, &seen).blocked, [""; 0]);
        assert_eq!(
            steps(&wanted, &seen),
            ["remove member 8e9e0033 of 3, whose data is lost"]
        );
        unlist(&mut seen, "3");
        assert!(
            steps(&wanted, &seen)[0].starts_with("remove 1 (10.0.1.11) from the cluster"),
            "{:?}",
            steps(&wanted, &seen)
        );
    }

    #[test]
    fn a_dead_host_is_replaced_by_another_one() {
        let (wanted, seen) = changed(|wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("2"), node);
        });
        let steps = steps(&wanted, &seen);
        assert!(
            steps[0].starts_with("remove 2 (10.0.1.12) from the cluster"),
            "{steps:?}"
        );
        assert_eq!(
            steps[1..],
            [
                "add 2 as a learner",
                "start 2",
                "promote 2 when it has caught up"
            ]
        );
    }

    #[test]
    fn no_more_members_go_than_a_cluster_can_lose() {
        let check = |change: &dyn Fn(&mut Desired)| {
            let before = desired(3);
            let mut wanted = before.clone();
            change(&mut wanted);
            let mut problems = Problems::default();
            check(&before, &wanted, &mut problems);
            let mut found = problems.0.into_iter();
            found.next().map(|problem| problem.summary)
        };
        let exchange = |wanted: &mut Desired, nodes: &[&str]| {
            let others = read(&config(9)).nodes;
            for (node, other) in nodes.iter().zip(["7", "8", "9"]) {
                wanted.nodes.insert(key(node), others[&key(other)].clone());
            }
        };
        assert_eq!(check(&|wanted| exchange(wanted, &["2"])), None);
        let lone = {
            let (before, mut wanted, mut problems) = (desired(1), desired(1), Problems::default());
            exchange(&mut wanted, &["1"]);
            super::check(&before, &wanted, &mut problems);
            problems.0.remove(0).summary
        };
        assert_eq!(lone, "No member would stay");
        let two = check(&|wanted| exchange(wanted, &["2", "3"]));
        assert_eq!(two.as_deref(), Some("2 members would be exchanged at once"));
        let named = |wanted: &mut Desired| {
            exchange(wanted, &["1", "2"]);
            for node in wanted.nodes.values_mut() {
                node.machine = Some(node.host.clone());
            }
        };
        assert_eq!(check(&named), None);
        let all = check(&|wanted| exchange(wanted, &["1", "2", "3"]));
        assert_eq!(all.as_deref(), Some("3 members would be exchanged at once"));
        let and_more = check(&|wanted| {
            named(wanted);
            wanted.client_port += 1;
        });
        assert_eq!(
            and_more.as_deref(),
            Some("Members move by an apply of their own")
        );
        let restored = check(&|wanted| {
            wanted.nodes.remove(&key("3"));
            wanted.restore = Some(Restore {
                from: "latest".to_owned(),
                trigger: Some("now".to_owned()),
                ..Restore::default()
            });
        });
        assert_eq!(
            restored.as_deref(),
            Some("Members leave by an apply of their own")
        );
        let renamed = check(&|wanted| {
            let node = wanted.nodes.remove(&key("3")).expect("a node");
            wanted.nodes.insert(key("4"), node);
        });
        assert_eq!(renamed.as_deref(), Some("Node \"3\" cannot be renamed"));
        assert_eq!(check(&|wanted| drop(wanted.nodes.remove(&key("2")))), None);
    }

    #[test]
    fn a_mistyped_host_costs_no_member() {
        let (wanted, mut seen) = changed(|wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("2"), node);
        });
        seen.hosts
            .insert(key("2"), Fact::Unknown("timed out".to_owned()));
        let view = View {
            before: Some(desired(3)),
            joining: [key("2")].into(),
            ..View::of(wanted, seen)
        };
        let problems = Desired::check(Stage::Change, &view);
        assert!(problems.has_errors());
        assert_eq!(
            problems.0[0].summary,
            "The new host of node 2 (10.0.1.14) is unreachable"
        );
    }

    #[test]
    fn a_dead_member_leaves_before_one_that_serves() {
        let (wanted, mut seen) = changed(|wanted| wanted.nodes.retain(|node, _| *node == key("1")));
        let second = crate::etcd_cluster::fixture::id(&key("2"));
        host_mut(&mut seen, "1").heard.insert(second);
        let steps = steps(&wanted, &seen);
        assert!(
            steps[0].starts_with("remove 3") && steps[1].starts_with("remove 2"),
            "{steps:?}"
        );
    }

    #[test]
    fn the_lock_of_a_node_that_is_out_of_the_list_is_not_waited_for() {
        let (cluster, mut seen) = changed(|_| {});
        assert_eq!(cluster.lost(&cluster, &seen), []);
        unlist(&mut seen, "3");
        assert_eq!(cluster.lost(&cluster, &seen), [key("3")]);
    }

    #[test]
    fn a_plan_says_that_growth_goes_through_two_voters() {
        let view = View {
            before: Some(desired(1)),
            ..View::of(desired(3), observed(&desired(1)))
        };
        assert_eq!(
            Desired::outlook(&view).steps[0],
            "grow to 3 voters, one at a time; failures tolerated: 0 of 1, then 0 of 2, then 1 of 3"
        );
    }

    #[test]
    fn a_live_member_leaves_only_after_its_successor_votes() {
        let (wanted, mut seen) = changed(|wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("2"), node);
        });
        let wanted = knowing(wanted, &observed(&desired(3)));
        assert_eq!(
            steps(&wanted, &seen),
            [
                "add 2 as a learner",
                "start 2",
                "promote 2 when it has caught up",
                "remove 2 (10.0.1.12) from the cluster, which has 3 members then and tolerates 1 failure"
            ]
        );
        seen.hosts
            .insert(key("2"), Fact::Unknown("no route".to_owned()));
        let plan = plan(&wanted, &seen);
        assert_eq!(plan.steps, []);
        assert_eq!(
            plan.blocked,
            ["2 (10.0.1.12) stays until 2 (10.0.1.14) has joined"]
        );
    }

    #[test]
    fn the_only_member_does_not_move() {
        let (wanted, _) = changed_of(1, |wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("1"), node);
        });
        let mut problems = Problems::default();
        check(&desired(1), &wanted, &mut problems);
        assert_eq!(problems.0[0].summary, "No member would stay");
    }

    #[test]
    fn a_voter_without_data_is_out_before_a_new_node_joins() {
        let (wanted, mut seen) = changed(|wanted| {
            let node = fourth(wanted);
            wanted.nodes.insert(key("4"), node);
        });
        lose_data(&wanted, &mut seen, "3");
        let steps = steps(&wanted, &seen);
        assert!(steps[0].ends_with("of 3, whose data is lost"), "{steps:?}");
    }

    #[test]
    fn of_several_moves_that_of_a_dead_member_comes_first() {
        let before = desired(3);
        let (mut known, mut moves) = (observed(&before), ["1", "2", "3"].map(key));
        silence(&mut known, "3");
        crate::on_hosts::begun(&before, &mut moves, &Observed::default(), &known);
        assert_eq!(moves, ["3", "1", "2"].map(key));
    }

    #[test]
    fn restarts_are_announced_for_the_cluster_that_is_left() {
        let mut wanted = desired(3);
        wanted.options.set("snapshot-count", "20000");
        let (wanted, seen) = (wanted.succeeding(&desired(5)), observed(&desired(5)));
        assert_eq!(plan(&wanted, &seen).blocked, [""; 0]);
        let steps = steps(&wanted, &seen);
        let restarts = steps.iter().filter(|step| step.starts_with("restart"));
        assert_eq!(restarts.count(), 3, "{steps:?}");
    }
}
