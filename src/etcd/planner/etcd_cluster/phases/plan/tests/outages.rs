//! Plans while members, hosts or the CA are down.

use expect_test::expect;

use super::*;

#[test]
fn starts_stopped_members_together_and_waits() {
    check(
        stop_two,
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
        "#]],
    );
}

#[test]
fn an_unreachable_host_causes_no_steps() {
    for members in [3, 5] {
        check_of(members, |_| {}, |observed| lose(observed, "1"), &expect![[""]]);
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
