mod file_repairs;
mod new_clusters;
mod outages;

use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            bare, crash_loop, desired, edit, etcd_mut, file_mut, half_created, host_mut, id, key,
            lines, lose, observed, observed_as, planned, rewrite, silence, stop, unit_mut,
            without_quorum,
        },
        phases::members::bootstrap::announce_creation,
        steady::is_same,
        step::Step,
    },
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

fn stop_two(observed: &mut Observed) {
    stop(observed, "1");
    stop(observed, "3");
    without_quorum(observed);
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
fn settings_roll_one_at_a_time_and_the_leader_last() {
    check_of(
        3,
        tuned,
        |_| {},
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
    check_of(
        5,
        tuned,
        |observed| leads(observed, "3"),
        &expect![[r#"
            write configuration and units on node 1
            restart node 1; the cluster keeps serving, even if another member fails
            wait until node 1 is healthy
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, even if another member fails
            wait until node 2 is healthy
            write configuration and units on node 4
            restart node 4; the cluster keeps serving, even if another member fails
            wait until node 4 is healthy
            write configuration and units on node 5
            restart node 5; the cluster keeps serving, even if another member fails
            wait until node 5 is healthy
            write configuration and units on node 3
            move leadership from node 3 to node 1
            restart node 3; the cluster keeps serving, even if another member fails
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
fn the_forecast_does_not_depend_on_the_leader() {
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
            let is_announced = plan.steps.contains(&step);
            assert!(is_announced || matches!(step, Step::MoveLeader { .. }), "{step}");
        }
        sentences.join("\n")
    };
    assert_eq!(announced("1"), announced("3"));
    expect![
        "reconfigure and restart nodes 1, 2, 3 one at a time (the leader last); the cluster \
             keeps serving, unless another member fails"
    ]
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
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
    check_of(
        5,
        tuned,
        |observed| lose(observed, "3"),
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            write configuration and units on node 4
            restart node 4; the cluster keeps serving, unless another member fails
            wait until node 4 is healthy
            write configuration and units on node 5
            restart node 5; the cluster keeps serving, unless another member fails
            wait until node 5 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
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
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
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
        crash_loop(observed, "2");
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
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
        "#]],
    );
    check(
        edited,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
        "#]],
    );
}

#[test]
fn announces_steps_that_become_safe_after_repairs() {
    check_of(
        3,
        tuned,
        stop_two,
        &expect![[r#"
            write configuration and units on node 1
            write configuration and units on node 3
            start nodes 1, 3
            wait until nodes 1, 3 are healthy
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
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
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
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
            data_dir: None
        }]
    );
    assert_eq!(Plan::default().wave(), []);
}
