//! Rotations that were interrupted, or that find damaged certificates or wiped hosts.

use std::assert_matches;

use expect_test::expect;
use formats::etcd::alarm::Alarm;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{crash_loop, host, lose_data, planned, stop, without_quorum},
        state::cluster::ClusterState,
    },
    observation::{facts::CheckResult, observed::Observed},
};

/// An apply has written the configuration of `stage` for a member, and has not restarted it.
fn owe_restart(stage: &Desired, observed: &mut Observed, node: &str) {
    let mut notes = Notes::default();
    notes.take(observed);
    let manifest = notes.manifest(stage, &key(node), Note::NeedsRestart);
    host_mut(observed, node).owner.as_mut().expect("an owner").manifest = manifest.to_json();
}

fn certificate<'a>(
    observed: &'a mut Observed,
    node: &str,
    role: Role,
) -> &'a mut crate::observation::facts::CertificateFact {
    let stem = desired(1).certificate_stem(&key(node), role.as_str());
    let certificates = &mut host_mut(observed, node).certificates;
    certificates.get_mut(&format!("{stem}.crt")).expect("a certificate")
}

fn restarted(steps: &[Step]) -> Vec<&str> {
    let restarts = steps.iter().filter(|step| matches!(step, Step::RestartMember { .. }));
    restarts.filter_map(Step::node).map(NodeKey::as_str).collect()
}

#[test]
fn first_stage_is_resumed_while_a_member_owes_its_restart() {
    let configured = moving();
    let prepared =
        configurations(&ClusterState::new(&configured, &observed(&desired(3)))).swap_remove(0);
    let mut facts = observed(&prepared);
    assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), 2);
    owe_restart(&prepared, &mut facts, "3");
    let first = &configurations(&ClusterState::new(&configured, &facts))[0];
    assert!(first.has_outgoing_issuer());
    assert_eq!(restarted(&plan_without_ca(first, &facts).steps), ["3"]);
}

#[test]
fn peer_certificates_are_reissued_only_after_the_last_restart() {
    let issued =
        configurations(&ClusterState::new(&moving(), &observed(&desired(3)))).swap_remove(1);
    let mut facts = observed(&issued);
    for node in ["1", "2", "3"] {
        certificate(&mut facts, node, Role::Peer).chain =
            CheckResult::Failed("not signed by next".to_owned());
    }
    let reissued = |facts: &Observed| {
        let steps = plan(&issued, facts).steps.into_iter();
        steps.filter(|step| matches!(step, Step::IssueCertificate { .. })).count()
    };
    assert_eq!(reissued(&facts), 3);
    owe_restart(&issued, &mut facts, "3");
    assert_eq!(reissued(&facts), 0);
    assert_eq!(restarted(&plan(&issued, &facts).steps), ["3"]);
    certificate(&mut facts, "3", Role::Peer).key_matches = false;
    assert_eq!(reissued(&facts), 1, "it cannot start with a damaged certificate");
}

#[test]
fn member_with_a_damaged_certificate_is_left_to_the_second_stage() {
    let (configured, mut facts) = (moving_with(5), observed(&desired(5)));
    "not PEM".clone_into(&mut certificate(&mut facts, "2", Role::Client).error);
    silence(&mut facts, "2");
    let prepared = configurations(&ClusterState::new(&configured, &facts)).swap_remove(0);
    let first = plan_without_ca(&prepared, &facts);
    assert_eq!(first.blocked, []);
    assert_eq!(restarted(&first.steps), ["3", "4", "5", "1"]);

    let damaged = host_mut(&mut facts, "2").clone();
    let mut facts = observed(&prepared);
    *host_mut(&mut facts, "2") = damaged;
    let issued = configurations(&ClusterState::new(&configured, &facts)).swap_remove(0);
    assert!(!issued.has_outgoing_issuer());
    assert_eq!(restarted(&plan(&issued, &facts).steps), ["2"]);

    // The apply is interrupted between the new certificate and the restart.
    let client = certificate(&mut facts, "2", Role::Client);
    client.error.clear();
    client.chain = CheckResult::Failed("not signed by main".to_owned());
    assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), 2);
}

#[test]
fn rejoin_of_a_wiped_host_is_announced() {
    let (configured, mut facts) = (moving(), observed(&desired(3)));
    *host_mut(&mut facts, "3") = bare(&configured, &key("3"));
    let announced = forecast(&configured, &facts);
    assert_eq!(announced.blocked, [""; 0]);
    let join = Step::AddLearner { node: key("3") };
    let needed = join.grant().expect("a disruption").disruption;
    assert!(announced.consent.grant(&needed).is_some(), "{:?}", announced.steps);
    assert_eq!(warned(&configured, &facts).len(), 1, "the outage is announced");
}

#[test]
fn single_member_without_its_peer_certificate_skips_the_first_stage() {
    let (configured, mut facts) = (moving_with(1), observed(&desired(1)));
    certificate(&mut facts, "1", Role::Peer).present = false;
    let issued = configurations(&ClusterState::new(&configured, &facts)).swap_remove(0);
    assert!(!issued.has_outgoing_issuer());
    assert_eq!(restarted(&plan(&issued, &facts).steps), ["1"]);
}

#[test]
fn resumed_rotation_announces_other_repairs() {
    let configured = moving();
    let stages = configurations(&ClusterState::new(&configured, &observed(&desired(3))));
    for (reached, remaining) in [(&stages[0], 2), (&stages[2], 1)] {
        let mut facts = observed(reached);
        for etcd in facts.responses_mut() {
            etcd.alarms = vec![(id(&key("2")), Alarm::NoSpace)];
            (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, 2040 << 20);
            etcd.has_history = true;
        }
        assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), remaining);
        let announced = forecast(&configured, &facts);
        let grant = announced.consent.grant(&Disruption::Compact);
        assert!(grant.is_some(), "{:?}", announced.steps);
    }
}

/// Damages a certificate of these members. They keep serving, but cannot be queried without a
/// client or server certificate.
fn damaged(members: usize, nodes: &[&str], role: Role) -> Observed {
    let mut facts = observed(&desired(members));
    for node in nodes {
        "not PEM".clone_into(&mut certificate(&mut facts, node, role).error);
        if role != Role::Peer {
            silence(&mut facts, node);
        }
    }
    facts
}

#[test]
fn a_majority_with_damaged_certificates_restarts_together() {
    for (members, nodes) in
        [(2, &["2"][..]), (3, &["2", "3"]), (3, &["1", "2", "3"]), (5, &["1", "3", "5"])]
    {
        for role in Role::ALL {
            let (configured, facts) = (moving_with(members), damaged(members, nodes, role));
            let announced = forecast(&configured, &facts);
            assert_eq!(announced.blocked, [""; 0]);
            assert!(
                announced.consent.grant(&Disruption::RestartAll).is_some(),
                "{nodes:?} {role}: {:?}",
                announced.steps
            );
            if configured.nodes.keys().any(|key| facts.is_healthy(key)) {
                assert_eq!(
                    warned(&configured, &facts),
                    ["Cluster k8s will be unavailable while all members restart"]
                );
            }
        }
    }
}

#[test]
fn an_outage_that_the_plan_did_not_announce_is_refused_before_any_step() {
    let view = View::of(moving(), damaged(3, &["2", "3"], Role::Peer));
    let second_task = |consent: Consent| {
        let mut rollout = Rollout::new(&view, &view.desired, Some(consent));
        assert_matches!(rollout.next_task(&view.observed), Some(Ok(Task::Observe(_))));
        rollout.next_task(&view.observed)
    };
    let of_healthy = forecast(&moving(), &observed(&desired(3))).consent;
    assert_matches!(second_task(of_healthy), Some(Err(Halt::Refused(_))));
    let of_damaged = forecast(&view.desired, &view.observed).consent;
    assert_matches!(second_task(of_damaged), Some(Ok(Task::Converge(_))));
}

#[test]
fn a_wiped_host_rejoins_after_the_full_restart() {
    let (configured, mut facts) = (moving(), damaged(3, &["2"], Role::Peer));
    *host_mut(&mut facts, "3") = bare(&configured, &key("3"));
    expect![[r#"
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        restart all members together with new certificates (outage): peers reject the old certificates
        wait until nodes 1, 2 are healthy
        prepare the host of node 3
        install etcd 3.5.37 on node 3
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        write configuration and units on node 3
        enable the unit and timers on node 3
        record on node 3 that the cluster exists
        remove the member of node 3, whose data is lost
        add node 3 as a learner
        start node 3
        promote node 3 when it has caught up"#]].assert_eq(&announced(&configured, &facts));
}

#[test]
fn a_member_without_data_does_not_count_if_it_cannot_rejoin() {
    let (configured, mut facts) = (moving(), damaged(3, &["2"], Role::Peer));
    lose_data(&configured, &mut facts, "1");
    assert_eq!(
        configurations(&ClusterState::new(&configured, &facts)).len(),
        3,
        "the others still serve"
    );
    crash_loop(&mut facts, "2");
    without_quorum(&mut facts);
    let announced = forecast(&configured, &facts);
    assert_eq!(announced.blocked, [""; 0]);
    assert!(announced.consent.grant(&Disruption::RestartAll).is_some());

    // The apply is interrupted after the damaged certificate is replaced.
    let peer = certificate(&mut facts, "2", Role::Peer);
    peer.error.clear();
    peer.chain = CheckResult::Failed("not signed by main".to_owned());
    assert!(configurations(&ClusterState::new(&configured, &facts))[0].restarts_together());
}

#[test]
fn members_that_trust_both_roots_get_new_certificates_without_an_outage() {
    let configured = moving();
    let mut facts =
        observed(&configurations(&ClusterState::new(&configured, &observed(&desired(3))))[0]);
    for node in ["1", "2", "3"] {
        "not PEM".clone_into(&mut certificate(&mut facts, node, Role::Client).error);
        silence(&mut facts, node);
    }
    assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), 2);
    assert_eq!(forecast(&configured, &facts).consent.grant(&Disruption::RestartAll), None);
}

#[test]
fn a_split_brain_blocks_the_full_restart() {
    let mut facts = damaged(3, &["2", "3"], Role::Client);
    for etcd in facts.responses_mut() {
        etcd.members.truncate(1);
    }
    let announced = forecast(&moving(), &facts);
    assert!(
        announced.blocked.iter().any(|reason| reason.starts_with("split brain: ")),
        "{:?}",
        announced.blocked
    );
    assert_eq!(announced.consent.grant(&Disruption::RestartAll), None);

    // The member was forced after a plan that announced the outage.
    let view = View::of(moving(), damaged(3, &["2", "3"], Role::Client));
    let consent = forecast(&view.desired, &view.observed).consent;
    let mut rollout = Rollout::new(&view, &view.desired, Some(consent));
    assert_matches!(rollout.next_task(&view.observed), Some(Ok(Task::Observe(_))));
    assert_matches!(rollout.next_task(&facts), Some(Err(Halt::Blocked(_))));
}

#[test]
fn a_member_that_missed_the_rotation_is_never_awaited() {
    let rotated = moving().with(|next| next.change.former_issuer = None);
    let mut facts = observed(&rotated);
    *host_mut(&mut facts, "2") = host(&desired(3), &key("2"));
    silence(&mut facts, "2");
    without_quorum(&mut facts);
    let with_all_data = facts.clone();
    lose_data(&rotated, &mut facts, "3");
    let steps = planned(&rotated, &facts);
    assert!(
        steps.contains("Run `systemctl stop etcd-k8s-2.service`") && !steps.contains("wait until"),
        "{steps}"
    );
    stop(&mut facts, "2");
    let steps = planned(&rotated, &facts);
    assert!(
        steps.contains("write configuration and units on node 2")
            && steps.contains("start node 2\nwait until nodes 1, 2 are healthy"),
        "{steps}"
    );

    // The others only need an election, and a restart for another option.
    let tuned = rotated.with(|next| next.options.set("snapshot-count", "20000"));
    let steps = planned(&tuned, &with_all_data);
    assert!(steps.contains("wait until nodes 1, 3 are healthy"), "{steps}");
}

#[test]
fn a_wiped_host_does_not_make_a_missed_rotation_look_unfinished() {
    let rotated = moving().with(|next| next.change.former_issuer = None);
    let with = |skipped: &[&str], wiped: &[&str]| {
        let mut facts = observed(&rotated);
        for node in skipped {
            *host_mut(&mut facts, node) = host(&desired(3), &key(node));
        }
        for node in wiped {
            *host_mut(&mut facts, node) = bare(&rotated, &key(node));
        }
        facts
    };
    assert!(!has_unfinished_rotation(&ClusterState::new(&rotated, &with(&["2"], &["2"]))));
    assert!(!has_unfinished_rotation(&ClusterState::new(&rotated, &with(&["2"], &["3"]))));
    assert!(has_unfinished_rotation(&ClusterState::new(&rotated, &with(&["1", "2"], &["3"]))));
    let mut facts = with(&["2"], &[]);
    lose(&mut facts, "3");
    assert!(
        has_unfinished_rotation(&ClusterState::new(&rotated, &facts)),
        "2 and 3 may be a quorum"
    );
}
