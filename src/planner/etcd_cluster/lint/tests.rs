use super::*;
use crate::etcd_cluster::{
    fixture::{desired, id, key, lose, lose_data, observed, relist, unlist, without_quorum},
    spec::restore::Restore,
};

/// The violations of a plan with these steps, for three healthy members after `change`.
fn violations(change: impl Fn(&mut Observed), steps: Vec<Step>) -> Vec<String> {
    let desired = desired(3);
    let mut observed = observed(&desired);
    change(&mut observed);
    let plan = Plan {
        steps,
        ..Plan::default()
    };
    let found = lint(&desired, &observed, &plan);
    found.into_iter().map(|violation| violation.0).collect()
}

fn restart() -> Step {
    Step::RestartMember {
        node: key("1"),
        tolerance: Some(0),
        user: None,
        version: None,
    }
}

fn promote(member_id: u64) -> Step {
    Step::PromoteLearner {
        node: key("2"),
        member_id,
    }
}

fn remove(member_id: u64) -> Step {
    Step::RemoveMember {
        why: Removal::Lost,
        node: key("2"),
        member_id,
    }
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
    let to = Step::MoveLeader {
        node: key("1"),
        to: key("3"),
    };
    let lost = violations(|observed| lose(observed, "3"), vec![to]);
    assert_eq!(
        lost,
        ["move leadership from node 1 to node 3: node 3 is not known to be healthy"]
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
        assert_eq!(
            violations(|observed| unlist(observed, "2"), vec![step]),
            [""; 0]
        );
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
        ["promote node 2 when it has caught up: node 2 is not in the list"]
    );
    assert_eq!(violations(|_| {}, vec![promote(id(&key("2")))]), [""; 0]);
    assert_eq!(
        violations(|_| {}, vec![remove(7)]),
        ["remove member 7 of node 2, whose data is lost: its member is not in the list"]
    );
}

#[test]
fn a_voter_without_data_is_not_started() {
    let start = Step::StartMembers {
        nodes: vec![key("1"), key("2")],
    };
    let lost = |observed: &mut Observed| lose_data(&desired(3), observed, "2");
    assert_eq!(
        violations(lost, vec![start]),
        ["start nodes 1, 2: node 2 is a voter and has no data"]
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
        [
            "restart node 1; 0 further failures tolerated meanwhile: the cluster has never had quorum"
        ]
    );
}

/// The rule that `step` breaks in a cluster of three that is to be restored `from` a source, if one is given.
fn restore_violation(
    from: Option<(&str, &[&str])>,
    change: impl Fn(&mut Desired, &mut Observed),
    step: &Step,
) -> Option<String> {
    let mut desired = desired(3);
    let mut observed = observed(&desired);
    desired.restore = from.map(|(from, gone)| Restore {
        from: from.to_owned(),
        trigger: Some("now".to_owned()),
        gone: gone.iter().map(ToString::to_string).collect(),
        ..Restore::default()
    });
    change(&mut desired, &mut observed);
    broken(&ClusterState::new(&desired, &observed), step)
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
