use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            bare, desired, edit, etcd_mut, file_mut, half_created, host_mut, id, key, lines, lose,
            observed, planned, silence, stop, unit_mut, without_quorum,
        },
        phases::bootstrap::announce_creation,
        steady::is_same,
        step::Step,
    },
    name::NodeKey,
    observation::facts::Fact,
    release::checksums::Archives,
};

const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-2-conf.yaml";

/// The plan for three members after a change of facts.
fn check(change: impl Fn(&mut Observed), expected: &Expect) {
    check_of(3, |_| {}, change, expected);
}

/// The plan for members after a change of the configuration and of facts.
fn check_of(
    members: usize,
    config: impl Fn(&mut Desired),
    change: impl Fn(&mut Observed),
    expected: &Expect,
) {
    let mut desired = desired(members);
    let mut observed = observed(&desired);
    config(&mut desired);
    change(&mut observed);
    let text = planned(&desired, &observed);
    assert_eq!(text, planned(&desired, &observed));
    expected.assert_eq(&text);
}

fn tuned(desired: &mut Desired) {
    desired.options.set("snapshot-count", "20000");
}

fn leads(observed: &mut Observed, leader: &str) {
    for node in observed.hosts.keys().cloned().collect::<Vec<_>>() {
        etcd_mut(observed, node.as_str()).leader_id = id(&key(leader));
    }
}

#[test]
fn plans_nothing_when_nothing_differs() {
    for members in [1, 2, 3, 5] {
        check_of(members, |_| {}, |_| {}, &expect![[""]]);
    }
}

#[test]
fn creates_all_members_concurrently() {
    let desired = desired(3);
    let host = |key: &NodeKey| (key.clone(), Fact::Known(bare(&desired, key)));
    let observed = Observed::of(desired.nodes.keys().map(host).collect());
    expect![[r#"
        prepare the host of node 1
        install etcd 3.5.35 on node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        enable the unit and timers on node 1
        prepare the host of node 2
        install etcd 3.5.35 on node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        enable the unit and timers on node 2
        prepare the host of node 3
        install etcd 3.5.35 on node 3
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        write configuration and units on node 3
        enable the unit and timers on node 3
        start nodes 1, 2, 3
        wait until nodes 1, 2, 3 are healthy
        record on node 1 that the cluster exists
        record on node 2 that the cluster exists
        record on node 3 that the cluster exists
    "#]]
    .assert_eq(&planned(&desired, &observed));
    expect![[r#"
        install etcd 3.5.35 on node 1 (10.0.1.11), node 2 (10.0.1.12), node 3 (10.0.1.13)
        issue peer, server and client certificates from main for each member
        start 3 members and wait until the cluster is healthy"#]]
    .assert_eq(&announce_creation(&desired).join("\n"));
    let plan = plan(&desired, &observed);
    assert!(plan.wave().iter().all(|step| !step.ends_wave()));
    assert_eq!(plan.wave().len(), 3 * 7);
    assert_eq!(plan.sentences().len(), plan.steps.len());
}

#[test]
fn a_creation_waits_for_every_host() {
    let desired = desired(3);
    let mut observed = Observed::default();
    for node in ["1", "2"] {
        let key = key(node);
        observed
            .hosts
            .insert(key.clone(), Fact::Known(bare(&desired, &key)));
    }
    lose(&mut observed, "2");
    expect![[r#"
        blocked: node 2 (10.0.1.12) is unreachable: connection timed out
        blocked: node 3 (10.0.1.13) was not observed
    "#]]
    .assert_eq(&planned(&desired, &observed));
}

#[test]
fn an_interrupted_creation_resumes() {
    let unfinished = |observed: &mut Observed| {
        let desired = desired(3);
        for node in ["1", "2", "3"] {
            *host_mut(observed, node) = half_created(&desired, &key(node));
        }
    };
    // All members are voters already, so only the record that the cluster exists is missing.
    check(
        unfinished,
        &expect![[r#"
            record on node 1 that the cluster exists
            record on node 2 that the cluster exists
            record on node 3 that the cluster exists
        "#]],
    );
    let one_down = |observed: &mut Observed| {
        unfinished(observed);
        stop(observed, "3");
    };
    check(
        one_down,
        &expect![[r#"
            start node 3
            wait until node 3 is healthy
            record on node 1 that the cluster exists
            record on node 2 that the cluster exists
            record on node 3 that the cluster exists
        "#]],
    );
    let one_knows = |observed: &mut Observed| {
        let finished = host_mut(observed, "1").clone();
        unfinished(observed);
        *host_mut(observed, "1") = finished;
    };
    check(
        one_knows,
        &expect![[r#"
            write configuration and units on node 2
            write configuration and units on node 3
            record on node 2 that the cluster exists
            record on node 3 that the cluster exists
        "#]],
    );
}

#[test]
fn settings_roll_one_at_a_time_and_the_leader_last() {
    check_of(
        3,
        tuned,
        |_| {},
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
    check_of(
        5,
        tuned,
        |observed| leads(observed, "3"),
        &expect![[r#"
            write configuration and units on node 1
            restart node 1; 1 further failure tolerated meanwhile
            wait until node 1 is healthy
            write configuration and units on node 2
            restart node 2; 1 further failure tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 4
            restart node 4; 1 further failure tolerated meanwhile
            wait until node 4 is healthy
            write configuration and units on node 5
            restart node 5; 1 further failure tolerated meanwhile
            wait until node 5 is healthy
            write configuration and units on node 3
            move leadership from node 3 to node 1
            restart node 3; 1 further failure tolerated meanwhile
            wait until node 3 is healthy
        "#]],
    );
    check_of(
        1,
        tuned,
        |_| {},
        &expect![[r#"
            write configuration and units on node 1
            restart node 1; the cluster is unavailable meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn the_preview_does_not_depend_on_the_leader() {
    let mut desired = desired(3);
    let facts = observed(&desired);
    tuned(&mut desired);
    let announced = |leader: &str| {
        let mut facts = facts.clone();
        leads(&mut facts, leader);
        let plan = plan(&desired, &facts.without_leader());
        // The plan announced every step of the apply, except those that are part of another step.
        let sentences = plan.sentences();
        for step in super::plan(&desired, &facts).steps {
            let is_announced = sentences.contains(&step.to_string());
            assert!(
                is_announced || matches!(step, Step::MoveLeader { .. }),
                "{step}"
            );
        }
        sentences.join("\n")
    };
    assert_eq!(announced("1"), announced("3"));
    expect![[r#"
        restart nodes 1, 2, 3 one at a time, the leader last
        write configuration and units on node 1
        restart node 1; 0 further failures tolerated meanwhile
        wait until node 1 is healthy
        write configuration and units on node 2
        restart node 2; 0 further failures tolerated meanwhile
        wait until node 2 is healthy
        write configuration and units on node 3
        restart node 3; 0 further failures tolerated meanwhile
        wait until node 3 is healthy"#]]
    .assert_eq(&announced("2"));
}

#[test]
fn a_leader_change_alone_does_not_change_the_state() {
    let mut desired = desired(3);
    let before = observed(&desired);
    let mut now = before.clone();
    leads(&mut now, "3");
    assert!(is_same(&desired, &now, &before));
    // The same holds while restarts are pending.
    tuned(&mut desired);
    assert!(is_same(&desired, &now, &before));
}

#[test]
fn a_two_member_cluster_refuses_a_restart() {
    check_of(
        2,
        tuned,
        |_| {},
        &expect![[r#"
            blocked: node 2 (10.0.1.12) needs a restart, but a two-member cluster loses quorum while node 2 (10.0.1.12) is down
            blocked: node 1 (10.0.1.11) needs a restart, but a two-member cluster loses quorum while node 1 (10.0.1.11) is down
        "#]],
    );
}

#[test]
fn a_restart_waits_for_a_quorum() {
    check_of(
        3,
        tuned,
        |observed| lose(observed, "3"),
        &expect![[r#"
            blocked: node 2 (10.0.1.12) needs a restart, but the cluster would lose quorum without node 2 (10.0.1.12): it needs 2 healthy members and would have 1 (node 3 (10.0.1.13) is unreachable: connection timed out)
            blocked: node 1 (10.0.1.11) needs a restart, but the cluster would lose quorum without node 1 (10.0.1.11): it needs 2 healthy members and would have 1 (node 3 (10.0.1.13) is unreachable: connection timed out)
        "#]],
    );
    check_of(
        3,
        tuned,
        |observed| silence(observed, "3"),
        &expect![[r#"
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
    check_of(
        5,
        tuned,
        |observed| lose(observed, "3"),
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 4
            restart node 4; 0 further failures tolerated meanwhile
            wait until node 4 is healthy
            write configuration and units on node 5
            restart node 5; 0 further failures tolerated meanwhile
            wait until node 5 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn a_stopped_member_starts_with_the_new_settings_and_is_not_restarted() {
    check_of(
        3,
        tuned,
        |observed| stop(observed, "2"),
        &expect![[r#"
            write configuration and units on node 2
            start node 2
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 3
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn an_unhealthy_member_is_not_awaited_before_its_pending_restart() {
    let edited = |observed: &mut Observed| {
        edit(
            observed,
            "2",
            CONFIGURATION,
            "https://10.0.1.12:2380\"\nh",
            "https://10.0.1.99:2380\"\nh",
        );
        unit_mut(observed, "2").active_since_ms = 0;
        "activating".clone_into(&mut unit_mut(observed, "2").active_state);
        silence(observed, "2");
    };
    let with_another_down = |observed: &mut Observed| {
        edited(observed);
        stop(observed, "3");
        without_quorum(observed);
    };
    check(
        with_another_down,
        &expect![[r#"
            write configuration and units on node 2
            start node 3
            wait until nodes 1, 3 are healthy
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
    check(
        edited,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
}

#[test]
fn an_edited_file_is_overwritten_and_causes_a_restart_only_if_it_was_read() {
    let edited = |observed: &mut Observed| edit(observed, "2", CONFIGURATION, "10000", "10001");
    check(
        edited,
        &expect![[r#"
            write configuration and units on node 2
        "#]],
    );
    let read = |observed: &mut Observed| {
        edited(observed);
        unit_mut(observed, "2").active_since_ms += 7_200_000;
    };
    check(
        read,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
    // The edit falls within the one-second resolution of systemd's start time.
    let at_once = |observed: &mut Observed| {
        edited(observed);
        let file = host_mut(observed, "2").files.get_mut(CONFIGURATION);
        file.expect("a file").modified_ms += 999;
        unit_mut(observed, "2").active_since_ms = crate::etcd_cluster::fixture::NOW_MS;
    };
    check(
        at_once,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
    // A deleted file may have had any content when the member read it.
    let lost_nodes = |observed: &mut Observed| {
        host_mut(observed, "2").files.remove(CONFIGURATION);
    };
    check(
        lost_nodes,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
    // A configuration change is announced from the start.
    check_of(
        3,
        tuned,
        edited,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn announces_steps_that_become_safe_after_repairs() {
    let two = |observed: &mut Observed| {
        stop(observed, "1");
        stop(observed, "3");
        without_quorum(observed);
    };
    check_of(
        3,
        tuned,
        two,
        &expect![[r#"
            write configuration and units on node 1
            write configuration and units on node 3
            start nodes 1, 3
            wait until nodes 1, 3 are healthy
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
    let lost = |observed: &mut Observed| {
        crate::etcd_cluster::fixture::lose_data(&desired(3), observed, "2");
    };
    check_of(
        3,
        tuned,
        lost,
        &expect![[r#"
            write configuration and units on node 2
            remove member 8e9e0032 of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 3
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn starts_stopped_members_together_and_waits() {
    let two = |observed: &mut Observed| {
        stop(observed, "1");
        stop(observed, "3");
        without_quorum(observed);
    };
    check(
        two,
        &expect![[r#"
            start nodes 1, 3
            wait until nodes 1, 2, 3 are healthy
        "#]],
    );
}

#[test]
fn waits_for_a_quorum_that_is_possible_without_an_unreachable_host() {
    let stopped = |observed: &mut Observed| {
        lose(observed, "1");
        stop(observed, "2");
        without_quorum(observed);
    };
    check(
        stopped,
        &expect![[r#"
            start node 2
            wait until nodes 2, 3 are healthy
        "#]],
    );
    // The member has just started and has no leader yet.
    let started = |observed: &mut Observed| {
        lose(observed, "1");
        without_quorum(observed);
    };
    check(
        started,
        &expect![[r#"
            wait until nodes 2, 3 are healthy
        "#]],
    );
}

#[test]
fn an_unavailable_ca_delays_only_steps_that_need_a_certificate() {
    let mut desired = desired(3);
    let mut facts = observed(&desired);
    desired.server_sans.push("etcd.example".to_owned());
    lose(&mut facts, "1");
    stop(&mut facts, "2");
    without_quorum(&mut facts);
    let planned = |facts: &Observed| lines(&desired, facts, &plan_without_ca(&desired, facts));
    expect![[r#"
        start node 2
        wait until nodes 2, 3 are healthy
    "#]]
    .assert_eq(&planned(&facts));
    // A member without a certificate cannot run.
    host_mut(&mut facts, "2").certificates.clear();
    expect![[r#"
        blocked: node 3 (10.0.1.13) cannot become healthy yet: 1 of 3 members are known to have their data, and quorum requires 2
    "#]]
    .assert_eq(&planned(&facts));
}

#[test]
fn does_not_wait_for_an_impossible_quorum() {
    let one = |observed: &mut Observed| {
        stop(observed, "1");
        lose(observed, "2");
        lose(observed, "3");
    };
    check(
        one,
        &expect![[r#"
            start node 1
            blocked: node 1 (10.0.1.11) cannot become healthy yet: 1 of 3 members are known to have their data, and quorum requires 2
        "#]],
    );
}

#[test]
fn an_unreachable_host_causes_no_steps() {
    for members in [3, 5] {
        check_of(
            members,
            |_| {},
            |observed| lose(observed, "1"),
            &expect![[""]],
        );
    }
    check_of(
        1,
        |_| {},
        |observed| lose(observed, "1"),
        &expect![[r#"
            blocked: node 1 (10.0.1.11) is unreachable: connection timed out
        "#]],
    );
}

#[test]
fn no_member_is_disrupted_while_the_member_list_is_unknown() {
    let mute = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            etcd_mut(observed, node).members.clear();
            "member list: permission denied".clone_into(&mut etcd_mut(observed, node).error);
        }
    };
    check(mute, &expect![[""]]);
    check_of(
        3,
        tuned,
        mute,
        &expect![[r#"
            blocked: node 2 (10.0.1.12) needs a restart, but no member with quorum returned the member list and the alarms (member list: permission denied)
            blocked: node 3 (10.0.1.13) needs a restart, but no member with quorum returned the member list and the alarms (member list: permission denied)
            blocked: node 1 (10.0.1.11) needs a restart, but no member with quorum returned the member list and the alarms (member list: permission denied)
        "#]],
    );
}

#[test]
fn certificate_and_file_repairs_disrupt_no_member() {
    let quiet = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.certificates.clear();
        host.users.clear();
        host.files.remove("/opt/etcd/3.5.35/etcdutl");
        host.files
            .remove("/etc/systemd/system/step-renew-k8s-peer.timer");
    };
    check(
        quiet,
        &expect![[r#"
            prepare the host of node 2
            install etcd 3.5.35 on node 2
            issue the peer certificate of node 2
            issue the server certificate of node 2
            issue the client certificate of node 2
            write configuration and units on node 2
        "#]],
    );
    let sans = |desired: &mut Desired| desired.server_sans.push("etcd.example".to_owned());
    check_of(
        3,
        sans,
        |_| {},
        &expect![[r#"
            issue the server certificate of node 1
            issue the server certificate of node 2
            issue the server certificate of node 3
        "#]],
    );
    let shorter = |desired: &mut Desired| desired.certificate_lifetime_s = 3_600;
    check_of(
        1,
        shorter,
        |_| {},
        &expect![[r#"
            issue the peer certificate of node 1
            issue the server certificate of node 1
            issue the client certificate of node 1
            write configuration and units on node 1
        "#]],
    );
    // A CA backdates certificates.
    let dated_back = |observed: &mut Observed| {
        for certificate in host_mut(observed, "1").certificates.values_mut() {
            certificate.not_before_ms -= 60_000;
        }
    };
    check_of(1, |_| {}, dated_back, &expect![[""]]);
}

#[test]
fn only_the_member_that_got_a_bad_option_is_repaired() {
    // The first member of a rolling restart got an option that makes etcd exit. The option has since been reverted.
    let bad = |observed: &mut Observed| {
        let path = "/etc/etcd/etcd-k8s-2-conf.yaml";
        edit(
            observed,
            "2",
            path,
            "snapshot-count: 10000",
            "snapshot-count: 1",
        );
        let file = file_mut(observed, "2", path);
        file.recorded_sha256.clone_from(&file.sha256);
        let unit = unit_mut(observed, "2");
        "activating".clone_into(&mut unit.active_state);
        unit.active_since_ms = 0;
        unit.executable_sha256.clear();
        silence(observed, "2");
    };
    check_of(
        3,
        |_| {},
        bad,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
        "#]],
    );
}

#[test]
fn binaries_from_a_tampered_mirror_are_replaced_one_member_at_a_time() {
    let known = |desired: &mut Desired| {
        desired.archives = Archives::trusting("").expect("no checksums of one's own");
    };
    let poisoned = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            let directory = file_mut(observed, node, "/opt/etcd/3.5.35");
            directory.recorded_sha256 = "0".repeat(64);
        }
    };
    check_of(3, |_| {}, poisoned, &expect![[""]]);
    check_of(3, known, |_| {}, &expect![[""]]);
    check_of(
        3,
        known,
        poisoned,
        &expect![[r#"
            install etcd 3.5.35 on node 1
            install etcd 3.5.35 on node 2
            install etcd 3.5.35 on node 3
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn units_wait_with_the_files_of_a_restart() {
    let unwritten = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.files.remove("/etc/systemd/system/etcd-k8s-2.service");
        host.units.remove("step-renew-k8s-peer.timer");
    };
    check_of(
        3,
        tuned,
        unwritten,
        &expect![[r#"
            write configuration and units on node 2
            enable the unit and timers on node 2
            restart node 2; 0 further failures tolerated meanwhile
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; 0 further failures tolerated meanwhile
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; 0 further failures tolerated meanwhile
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn a_wave_ends_before_a_step_that_needs_new_facts() {
    let mut desired = desired(3);
    let facts = observed(&desired);
    tuned(&mut desired);
    let mut plan = plan(&desired, &facts);
    let write = plan.wave();
    assert_eq!(write.len(), 1);
    assert!(!write.iter().any(Step::disrupts));
    plan.steps.remove(0);
    assert_eq!(
        plan.wave(),
        [Step::RestartMember {
            node: key("2"),
            tolerance: Some(0),
            user: None,
            version: None,
        }]
    );
    assert_eq!(Plan::default().wave(), []);
}

#[test]
fn creation_is_blocked_if_a_host_cannot_reach_the_ca() {
    let desired = desired(3);
    let half_done = |key: &NodeKey| (key.clone(), Fact::Known(half_created(&desired, key)));
    let mut observed = Observed::of(desired.nodes.keys().map(half_done).collect());
    for node in ["1", "2", "3"] {
        stop(&mut observed, node);
    }
    assert!(planned(&desired, &observed).contains("start"));
    host_mut(&mut observed, "2").ca_error =
        "https://10.0.1.10:9000 did not answer within 4 s".to_owned();
    expect![[r#"
        blocked: node 2 (10.0.1.12) cannot reach the CA main, so it could not renew its certificates: https://10.0.1.10:9000 did not answer within 4 s. Allow it to connect to that port, and apply again
    "#]].assert_eq(&planned(&desired, &observed));
    // An existing cluster is not blocked, and can still be changed.
    check(
        |observed| host_mut(observed, "2").ca_error = "connection refused".to_owned(),
        &expect![[""]],
    );
}
