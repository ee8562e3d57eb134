//! The creation of a cluster.

use expect_test::expect;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::lose_data,
        render::{files::InitialState, install::written},
        spec::restore::Restore,
    },
    host::item::Item,
};

#[test]
fn creates_all_members_concurrently() {
    let desired = desired(3);
    let observed = observed_as(&desired, bare);
    expect![[r#"
        prepare the host of node 1
        install etcd 3.5.37 on node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        enable the unit and timers on node 1
        prepare the host of node 2
        install etcd 3.5.37 on node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        enable the unit and timers on node 2
        prepare the host of node 3
        install etcd 3.5.37 on node 3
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
        install etcd 3.5.37 on node 1 (10.0.1.11), node 2 (10.0.1.12), node 3 (10.0.1.13)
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
        observed.hosts.insert(key.clone(), Fact::Known(bare(&desired, &key)));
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
fn creation_is_blocked_if_a_host_cannot_reach_the_ca() {
    let desired = desired(3);
    let mut observed = observed_as(&desired, half_created);
    for node in ["1", "2", "3"] {
        stop(&mut observed, node);
    }
    assert!(planned(&desired, &observed).contains("start"));
    host_mut(&mut observed, "2").ca_connection =
        Err("https://10.0.1.10:9000 did not answer within 4 s".to_owned()).into();
    expect![[r#"
        blocked: node 2 (10.0.1.12) cannot reach the CA main, so it could not renew its certificates: https://10.0.1.10:9000 did not answer within 4 s. Allow it to connect to that port, and apply again
    "#]].assert_eq(&planned(&desired, &observed));
    // An existing cluster is not blocked, and can still be changed.
    check(
        |observed| {
            host_mut(observed, "2").ca_connection = Err("connection refused".to_owned()).into();
        },
        &expect![[""]],
    );
}

fn from_backup(from: &str) -> Desired {
    let restore = Restore { from: from.to_owned(), ..Restore::default() };
    desired(3).with(|next| next.restore = Some(restore))
}

#[test]
fn a_unit_that_awaits_a_backup_requires_data_before_it_is_enabled() {
    let items = written(&from_backup("a"), &key("1"), InitialState::New);
    let unit = "/etc/systemd/system/etcd-k8s-1.service";
    let assertions = "AssertPathExists=|/var/lib/etcd/etcd-k8s-1/member/wal\n\
                      AssertPathExists=|/etc/etcd/etcd-k8s-1-joins\n";
    let guarded = items.iter().position(|item| {
        matches!(item, Item::File(file) if file.path == unit && file.content.contains(assertions))
    });
    let enabled =
        items.iter().position(|item| matches!(item, Item::Link { target, .. } if target == unit));
    assert!(guarded.expect("the unit") < enabled.expect("its link"));
}

#[test]
fn a_resumed_creation_restores_the_members_without_data_before_it_starts_them() {
    let desired = from_backup("a");
    let mut observed = observed_as(&desired, half_created);
    // After an interrupted restore and a reboot, only the restored member runs.
    for node in ["2", "3"] {
        lose_data(&desired, &mut observed, node);
    }
    without_quorum(&mut observed);
    expect![[r#"
        restore backup a on nodes 2, 3
        start nodes 2, 3
        wait until nodes 1, 2, 3 are healthy
        record on node 1 that the cluster exists
        record on node 2 that the cluster exists
        record on node 3 that the cluster exists
    "#]]
    .assert_eq(&planned(&desired, &observed));
    assert_eq!(plan(&desired, &observed).wave().len(), 1);
}

/// A resumed creation skips the nodes that have data, so that data must come from its own backup.
#[test]
fn a_creation_with_other_data_is_not_resumed() {
    let fingerprint = from_backup("a").fingerprint();
    assert_ne!(fingerprint, desired(3).fingerprint());
    assert_ne!(fingerprint, from_backup("b").fingerprint());
}
