use formats::etcd::alarm::Alarm;

use super::*;
use crate::etcd_cluster::{
    change::ca_rotation::QuorumExceptions,
    fixture::{
        desired, etcd_mut, id, key, lose, lose_data, observed, relist, silence, unlist,
        without_quorum,
    },
    spec::restore::Restore,
    state::{
        cluster::ClusterState,
        safety::{may_disrupt, may_leave},
    },
};
use crate::name::NodeKey;

/// The violations of a plan with these steps, for three healthy members after `change`.
fn violations(change: impl Fn(&mut Observed), steps: Vec<Step>) -> Vec<String> {
    let desired = desired(3);
    let mut observed = observed(&desired);
    change(&mut observed);
    let plan = Plan { steps, ..Plan::default() };
    let found = lint(&desired, &observed, &plan);
    found.into_iter().map(|violation| violation.0).collect()
}

fn rule(desired: &Desired, observed: &Observed, step: &Step) -> Option<&'static str> {
    broken_rule(Evidence { desired, observed }, step)
}

fn restart() -> Step {
    Step::RestartMember {
        node: key("1"),
        tolerance: Some(0),
        user: None,
        version: None,
        data_dir: None,
    }
}

fn promote(member_id: u64) -> Step {
    Step::PromoteLearner { node: key("2"), member_id: Some(member_id) }
}

fn remove(member_id: u64) -> Step {
    Step::RemoveMember { why: Removal::Lost, node: key("2"), member_id: Some(member_id) }
}

#[test]
fn a_healthy_cluster_may_be_restarted() {
    assert_eq!(violations(|_| {}, vec![restart()]), [""; 0]);
}

#[test]
fn no_member_is_disrupted_without_quorum() {
    for step in [restart(), remove(id(&key("2")))] {
        let unsafe_now = violations(
            |observed| {
                lose(observed, "3");
                lose(observed, "2");
            },
            vec![step],
        );
        assert_eq!(unsafe_now.len(), 1, "{unsafe_now:?}");
    }
    let to = Step::MoveLeader { node: key("1"), to: key("3") };
    let lost = violations(|observed| lose(observed, "3"), vec![to]);
    assert_eq!(
        lost,
        ["move leadership from node 1 to node 3: the member that it relies on is not known to be \
          healthy"]
    );
}

#[test]
fn data_of_a_possibly_listed_member_is_not_moved() {
    for step in [
        Step::StopMember { node: key("2") },
        Step::SetDataAside { node: key("2") },
        Step::AddLearner { node: key("2") },
    ] {
        let listed = violations(|_| {}, vec![step.clone()]);
        assert_eq!(listed, [format!("{step}: its member may be in the list")]);
        assert_eq!(violations(without_quorum, vec![step.clone()]), listed);
        assert_eq!(violations(|observed| unlist(observed, "2"), vec![step]), [""; 0]);
    }
}

#[test]
fn one_learner_at_a_time() {
    let second = |observed: &mut Observed| {
        unlist(observed, "2");
        relist(observed, |members| members[1].is_learner = true);
    };
    let add = Step::AddLearner { node: key("2") };
    assert_eq!(
        violations(second, vec![add]),
        ["add node 2 as a learner: there is a learner already"]
    );
}

#[test]
fn member_ids_must_be_in_the_member_list() {
    assert_eq!(
        violations(|_| {}, vec![promote(0)]),
        ["promote node 2 when it has caught up: its member is not in the list"]
    );
    assert_eq!(violations(|_| {}, vec![promote(id(&key("2")))]), [""; 0]);
    assert_eq!(
        violations(|_| {}, vec![remove(7)]),
        ["remove member 7 of node 2, whose data is lost: its member is not in the list"]
    );
}

#[test]
fn a_voter_without_data_is_not_started() {
    let start = Step::StartMembers { nodes: vec![key("1"), key("2")] };
    let lost = |observed: &mut Observed| lose_data(&desired(3), observed, "2");
    assert_eq!(
        violations(lost, vec![start]),
        ["start nodes 1, 2: a voter would start without its data"]
    );
}

#[test]
fn a_cluster_is_not_disrupted_during_creation() {
    let new = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            crate::etcd_cluster::fixture::host_mut(observed, node).owner = None;
        }
    };
    let found = violations(new, vec![restart()]);
    assert_eq!(
        found,
        ["restart node 1; the cluster keeps serving, unless another member fails: the cluster \
             has never had \
          quorum"]
    );
}

/// The rule that `step` breaks in a cluster of three that is to be restored `from` a source, if one
/// is given.
fn restore_violation(
    from: Option<(&str, &[&str])>,
    change: impl Fn(&mut Desired, &mut Observed),
    step: &Step,
) -> Option<String> {
    let mut desired = desired(3);
    let mut observed = observed(&desired);
    desired.restore = from.map(|(from, lost_nodes)| Restore {
        from: from.to_owned(),
        trigger: Some("now".to_owned()),
        lost_nodes: lost_nodes.iter().map(ToString::to_string).collect(),
        ..Restore::default()
    });
    change(&mut desired, &mut observed);
    rule(&desired, &observed, step).map(str::to_owned)
}

#[test]
fn a_restore_is_requested_once_and_reaches_every_member() {
    let restore = |nodes: &[&str], stops| Step::RestoreMembers {
        nodes: nodes.iter().map(|node| key(node)).collect(),
        from: "latest".to_owned(),
        stops,
    };
    let (all, two) = (restore(&["1", "2", "3"], true), restore(&["1", "2"], true));
    let latest = Some(("latest", &[][..]));
    assert_eq!(restore_violation(latest, |_, _| {}, &all), None);
    let third_is_gone = Some(("latest", &["3"][..]));
    let lose_third = |_: &mut Desired, observed: &mut Observed| lose(observed, "3");
    assert_eq!(restore_violation(third_is_gone, lose_third, &two), None);
    let finish = |desired: &mut Desired, _: &mut Observed| {
        desired.change.is_restore_applied = true;
    };
    let lose_two = |_: &mut Desired, observed: &mut Observed| {
        lose(observed, "2");
        lose(observed, "3");
    };
    let two_are_gone = Some(("latest", &["2", "3"][..]));
    let found = [
        restore_violation(None, |_, _| {}, &all),
        restore_violation(latest, finish, &all),
        restore_violation(latest, lose_third, &two),
        restore_violation(two_are_gone, lose_two, &restore(&["1"], true)),
        restore_violation(latest, |_, _| {}, &two),
        restore_violation(latest, |_, _| {}, &restore(&["1"], false)),
    ];
    assert_eq!(
        found.map(Option::unwrap_or_default),
        [
            "the configuration does not request this restore",
            "this trigger was applied already",
            "a member that cannot be stopped may keep serving its old data",
            "the restored members would have no quorum",
            "a member would keep its old data",
            "it would replace data without stopping the members",
        ]
    );
}

#[test]
fn a_new_cluster_is_forced_only_when_quorum_cannot_return() {
    let step = Step::ForceNewCluster { node: key("1") };
    let lose_two = |_: &mut Desired, observed: &mut Observed| {
        without_quorum(observed);
        lose(observed, "2");
        lose(observed, "3");
    };
    let first = Some(("member:1", &["2", "3"][..]));
    assert_eq!(restore_violation(first, lose_two, &step), None);
    let wipe = |desired: &mut Desired, observed: &mut Observed| lose_data(desired, observed, "1");
    let found = [
        restore_violation(Some(("member:2", &[])), lose_two, &step),
        restore_violation(first, wipe, &step),
        restore_violation(first, |_, _| {}, &step),
        restore_violation(Some(("member:1", &["3"])), lose_two, &step),
    ];
    assert_eq!(
        found.map(Option::unwrap_or_default),
        [
            "the configuration does not name it as the surviving member",
            "it is not known to have data",
            "the cluster has quorum",
            "members that may still have their data could form a quorum",
        ]
    );
}

/// Every cluster of up to five nodes in which each member is healthy, down, a learner, or removed
/// but still responding. Node 1 is a voter.
fn small_clusters() -> Vec<(Desired, Observed)> {
    let cluster = |size: usize, mut digits: usize| {
        let desired = desired(size);
        let mut facts = observed(&desired);
        for node in desired.nodes.keys() {
            match (digits % 4, node.as_str()) {
                (0, _) => {}
                (1, node) | (_, node @ "1") => silence(&mut facts, node),
                (2, node) => unlist(&mut facts, node),
                (_, name) => {
                    relist(&mut facts, |members| {
                        for member in members {
                            member.is_learner |= member.id == id(node);
                        }
                    });
                    etcd_mut(&mut facts, name).is_learner = true;
                }
            }
            digits /= 4;
        }
        (desired, facts)
    };
    let sizes = (1..=5).flat_map(|size| (0..1 << (2 * size)).map(move |digits| (size, digits)));
    let sizes = sizes.filter(|(_, digits)| digits % 4 < 2);
    sizes.map(|(size, digits)| cluster(size, digits)).collect()
}

fn remove_first() -> Step {
    Step::RemoveMember { why: Removal::Lost, node: key("1"), member_id: Some(id(&key("1"))) }
}

/// A wrong rule in `state/safety.rs` fails this test, and so does one in the linter.
#[test]
fn the_planner_and_the_linter_allow_the_same_disruptions() {
    let (node, mut verdicts) = (key("1"), std::collections::BTreeSet::new());
    for (index, (desired, observed)) in small_clusters().iter().enumerate() {
        let state = ClusterState::new(desired, observed);
        let planner =
            [may_disrupt(&state, &node).is_ok(), may_leave(&state, &node, id(&node)).is_ok()];
        let linter =
            [restart(), remove_first()].map(|step| rule(desired, observed, &step).is_none());
        assert_eq!(planner, linter, "cluster {index}: {:?}", observed.members());
        verdicts.insert(linter);
    }
    assert_eq!(verdicts.len(), 4, "each combination occurs");
}

#[test]
fn plausible_but_wrong_rules_are_caught() {
    type Rule = fn(&ClusterState<'_>) -> bool;
    fn count(state: &ClusterState<'_>, counts: impl Fn(&NodeKey) -> bool) -> usize {
        state.nodes().filter(|key| counts(key)).count()
    }
    let wrong: [(&str, Rule); 4] = [
        ("counts the disrupted member", |state| state.quorum().is_met_by(state.voters().healthy())),
        ("takes half for a quorum", |state| {
            state.is_healthy(&key("1"))
                && (state.voters().healthy() - 1) * 2 >= state.quorum().voters()
        }),
        ("counts learners", |state| {
            let learns = |node: &NodeKey| state.member(node).is_some_and(|etcd| etcd.is_learner);
            state.is_healthy(&key("1"))
                && state.quorum().is_met_by(state.voters().healthy() - 1 + count(state, learns))
        }),
        ("counts removed members", |state| {
            let serves = |node: &NodeKey| *node != key("1") && state.is_healthy(node);
            state.quorum().is_met_by(count(state, serves))
        }),
    ];
    let clusters = small_clusters();
    for (flaw, allows) in wrong {
        let is_caught = clusters.iter().any(|(desired, observed)| {
            allows(&ClusterState::new(desired, observed))
                && rule(desired, observed, &restart()).is_some()
        });
        assert!(is_caught, "a rule that {flaw} passes the linter");
    }
}

#[test]
fn the_linter_imports_no_rule_of_the_planner() {
    let sources = [
        include_str!("../lint.rs"),
        include_str!("availability.rs"),
        include_str!("data.rs"),
        include_str!("evidence.rs"),
        include_str!("membership.rs"),
        include_str!("migration.rs"),
        include_str!("operation.rs"),
        include_str!("recovery.rs"),
    ];
    for name in [
        "phases::",
        "findings::",
        "safety::",
        "corruption::",
        "voters::",
        "ClusterState",
        "allows_disruption",
    ] {
        assert!(sources.iter().all(|source| !source.contains(name)), "{name}");
    }
}

#[test]
fn an_outage_needs_a_rotation_and_must_be_stated() {
    let mut facts = observed(&desired(3));
    lose(&mut facts, "3");
    let rotating = |skipped: &str| {
        desired(3).with(|next| {
            next.change.exceptions =
                Some(QuorumExceptions { without: [key(skipped)].into(), is_full_restart: false });
        })
    };
    let outage = restart().with_tolerance(None);
    assert_eq!(rule(&rotating("3"), &facts, &outage), None);
    for (desired, step) in
        [(desired(3), &outage), (rotating("2"), &outage), (rotating("3"), &restart())]
    {
        assert_eq!(
            rule(&desired, &facts, step),
            Some("the other voters are not known to be a quorum")
        );
    }
    let all = Step::RestartTogether { nodes: vec![key("1"), key("2")] };
    assert_eq!(rule(&rotating("3"), &facts, &all), Some("a quorum is serving clients"));
    etcd_mut(&mut facts, "2").linearizable = false;
    assert_eq!(rule(&rotating("3"), &facts, &all), Some("a member is serving clients"));
    let mut together = rotating("3");
    together.change.exceptions.as_mut().expect("exceptions").is_full_restart = true;
    assert_eq!(rule(&together, &facts, &all), None);
    without_quorum(&mut facts);
    assert_eq!(rule(&rotating("3"), &facts, &all), None);
    assert_eq!(rule(&desired(3), &facts, &all), Some("the CA is not being rotated"));
}

#[test]
fn only_a_member_that_differs_from_a_quorum_is_corrupt() {
    let passes = |hashes: [&str; 3], step: &Step| {
        let mut facts = observed(&desired(3));
        for (node, hash) in ["1", "2", "3"].into_iter().zip(hashes) {
            let etcd = etcd_mut(&mut facts, node);
            etcd.data_hash = Some(hash.to_owned()).filter(|hash| !hash.is_empty());
            etcd.alarms = vec![(0, Alarm::Corrupt)];
        }
        rule(&desired(3), &facts, step).is_none()
    };
    let remove = Step::RemoveMember {
        why: Removal::Corrupt,
        node: key("3"),
        member_id: Some(id(&key("3"))),
    };
    let disarm = Step::DisarmCorrupt { node: key("1") };
    for (hashes, expected) in [
        (["a", "a", "b"], [true, false]),
        (["a", "a", "a"], [false, true]),
        (["a", "b", "b"], [false, false]),
        (["a", "b", "c"], [false, false]),
        (["a", "a", ""], [false, false]),
    ] {
        assert_eq!([&remove, &disarm].map(|step| passes(hashes, step)), expected, "{hashes:?}");
    }
}
