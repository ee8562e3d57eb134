use formats::etcd::alarm::Alarm;
use property::assert_error;

use super::*;
use crate::{
    etcd_cluster::fixture::{
        desired, etcd_mut, host_mut, id, key, lose, observed, relist, silence, stop, unlist,
    },
    observation::observed::Observed,
};

/// Whether node 1 may be disrupted after a change of facts.
fn check(members: usize, change: impl Fn(&mut Observed)) -> &'static str {
    let desired = desired(members);
    let mut observed = observed(&desired);
    change(&mut observed);
    match may_disrupt(&ClusterState::new(&desired, &observed), &key("1")) {
        Ok(()) => "yes",
        Err(Unsafe::NoQuorum { .. }) => "no quorum",
        Err(Unsafe::Pair { .. }) => "pair",
        Err(Unsafe::Split) => "split",
        Err(Unsafe::Unanswered { .. }) => "unanswered",
        Err(Unsafe::Corrupt) => "corrupt",
    }
}

#[test]
fn the_others_must_be_a_quorum() {
    for (members, down, verdict) in [
        (1, &[][..], "yes"),
        (1, &["1"], "yes"),
        (2, &[], "pair"),
        (2, &["2"], "no quorum"),
        (3, &[], "yes"),
        (3, &["1"], "yes"),
        (3, &["2"], "no quorum"),
        (3, &["1", "2"], "no quorum"),
        (4, &[], "yes"),
        (4, &["2"], "no quorum"),
        (5, &[], "yes"),
        (5, &["2"], "yes"),
        (5, &["1", "2"], "yes"),
        (5, &["2", "3"], "no quorum"),
    ] {
        for take in [lose, stop, silence] {
            let take_all = |observed: &mut Observed| {
                for node in down {
                    take(observed, node);
                }
            };
            let verdicts = check(members, take_all);
            assert_eq!(verdicts, verdict, "{members} members without {down:?}");
        }
    }
}

#[test]
fn an_unobserved_member_is_not_healthy() {
    let unlook = |observed: &mut Observed| drop(observed.hosts.remove(&key("3")));
    assert_eq!(check(3, unlook), "no quorum");
    let unasked = |observed: &mut Observed| host_mut(observed, "3").etcd = None;
    assert_eq!(check(3, unasked), "no quorum");
}

#[test]
fn a_member_that_answers_for_two_nodes_counts_once() {
    let twins = |observed: &mut Observed| etcd_mut(observed, "3").member_id = id(&key("2"));
    assert_eq!(check(3, twins), "no quorum");
    let own = |observed: &mut Observed| etcd_mut(observed, "3").member_id = id(&key("1"));
    assert_eq!(check(3, own), "no quorum");
}

#[test]
fn learners_have_no_vote() {
    let learner = |observed: &mut Observed| {
        etcd_mut(observed, "3").is_learner = true;
        relist(observed, |members| members[2].is_learner = true);
    };
    // With two voters, the other one alone is not a quorum.
    assert_eq!(check(3, learner), "no quorum");
    let learners = |observed: &mut Observed| {
        learner(observed);
        etcd_mut(observed, "2").is_learner = true;
        relist(observed, |members| members[1].is_learner = true);
    };
    assert_eq!(check(3, learners), "yes");
}

#[test]
fn unmanaged_voters_count_towards_the_quorum_size() {
    let unmanaged = |observed: &mut Observed| {
        relist(observed, |members| {
            for index in [7, 8] {
                let mut unmanaged = members[0].clone();
                unmanaged.id = index;
                unmanaged.peer_urls = vec![format!("https://10.0.9.{index}:2380")];
                members.push(unmanaged);
            }
        });
    };
    // Five voters need a quorum of three, and only two others are known to be healthy.
    assert_eq!(check(3, unmanaged), "no quorum");
    assert_eq!(check(3, |observed| unlist(observed, "1")), "yes");
}

#[test]
fn members_must_agree_on_the_cluster_and_the_leader() {
    assert_eq!(check(3, |observed| etcd_mut(observed, "3").cluster_id = 8), "split");
    assert_eq!(check(3, |observed| etcd_mut(observed, "3").leader_id = 8), "split");
    assert_eq!(check(3, |observed| etcd_mut(observed, "1").cluster_id = 8), "split");
}

#[test]
fn requires_a_member_list_from_some_member() {
    let mute = |observed: &mut Observed| {
        relist(observed, Vec::clear);
        for node in ["1", "2", "3"] {
            "member list: permission denied".clone_into(&mut etcd_mut(observed, node).error);
        }
    };
    assert_eq!(check(3, mute), "unanswered");
    let alarms = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            "alarms: timed out".clone_into(&mut etcd_mut(observed, node).error);
        }
    };
    assert_eq!(check(3, alarms), "unanswered");
    let one = |observed: &mut Observed| {
        alarms(observed);
        etcd_mut(observed, "2").error.clear();
    };
    assert_eq!(check(3, one), "yes");
}

#[test]
fn a_missing_member_list_is_explained_by_any_member_with_an_error() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    relist(&mut observed, Vec::clear);
    let reason = |observed: &Observed| {
        let known = check_member_list_known(&ClusterState::new(&desired, observed));
        known.expect_err("no member list").to_string()
    };
    assert!(reason(&observed).ends_with("(none is healthy)"));
    "timed out".clone_into(&mut etcd_mut(&mut observed, "2").error);
    assert!(reason(&observed).ends_with("(timed out)"));
}

#[test]
fn corrupt_data_stops_everything() {
    let alarm = |kind: &'static str| {
        move |observed: &mut Observed| {
            let alarms = &mut etcd_mut(observed, "2").alarms;
            alarms.push((id(&key("3")), Alarm::parse(kind)));
        }
    };
    assert_eq!(check(3, alarm("CORRUPT")), "corrupt");
    assert_eq!(check(3, alarm("NOSPACE")), "yes");
}

#[test]
fn only_the_recovery_of_other_members_adds_to_the_quorum() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    stop(&mut observed, "3");
    let later = |observed: &Observed, repaired: &[&str]| {
        let nodes: Vec<NodeKey> = repaired.iter().map(|node| key(node)).collect();
        check_quorum_without(&ClusterState::new(&desired, observed), &key("1"), &nodes).is_ok()
    };
    assert!(!later(&observed, &[]));
    assert!(later(&observed, &["3"]));
    assert_error(may_disrupt(&ClusterState::new(&desired, &observed), &key("1")), "NoQuorum");
    stop(&mut observed, "2");
    assert!(!later(&observed, &["3"]));
    assert!(later(&observed, &["2", "3"]));
    assert!(!later(&observed, &["1", "3"]));
}

#[test]
fn names_unhealthy_members_and_the_reason() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    lose(&mut observed, "3");
    let reason =
        may_disrupt(&ClusterState::new(&desired, &observed), &key("1")).expect_err("no quorum");
    assert_eq!(
        reason.to_string(),
        "the cluster would lose quorum without node 1 (10.0.1.11): it needs 2 healthy members and \
         would have 1 (node 3 (10.0.1.13) is unreachable: connection timed out)"
    );
}
