use expect_test::{Expect, expect};
use formats::unit_state::ActiveState;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            bare, desired, edit, etcd_mut, host_mut, id, key, lose, lose_data, observed, planned,
            relist, stop, unit_mut, unlist,
        },
        state::cluster::ClusterState,
    },
    observation::observed::Observed,
};

fn check(members: usize, change: impl Fn(&Desired, &mut Observed), expected: &Expect) {
    let desired = desired(members);
    let mut observed = observed(&desired);
    change(&desired, &mut observed);
    let text = planned(&desired, &observed);
    assert_eq!(text, planned(&desired, &observed));
    expected.assert_eq(&text);
}

fn learner(observed: &mut Observed, node: &str, started: bool) {
    let id = id(&key(node));
    relist(observed, |members| {
        let member = members.iter_mut().find(|member| member.id == id);
        let member = member.expect("a member");
        member.is_learner = true;
        if !started {
            member.name.clear();
        }
    });
}

#[test]
fn a_member_without_data_rejoins_with_a_new_id() {
    check(
        3,
        |desired, observed| lose_data(desired, observed, "2"),
        &expect![[r#"
            remove member 8e9e0032 of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
    // The process still runs on deleted files, and is the leader.
    let running = |desired: &Desired, observed: &mut Observed| {
        let wal = desired.paths(&key("1")).wal();
        host_mut(observed, "1").files.remove(&wal);
    };
    check(
        3,
        running,
        &expect![[r#"
            move leadership from node 1 to node 2
            remove member 8e9e0031 of node 1, whose data is lost
            stop node 1, which is not in the member list
            move the data directory of node 1 aside
            add node 1 as a learner
            start node 1
            promote node 1 when it has caught up
        "#]],
    );
}

#[test]
fn a_member_is_not_replaced_without_the_others() {
    let two = |desired: &Desired, observed: &mut Observed| {
        lose_data(desired, observed, "2");
        lose(observed, "3");
        etcd_mut(observed, "1").linearizable = false;
    };
    check(
        3,
        two,
        &expect![[r#"
            blocked: node 1 (10.0.1.11) cannot become healthy yet: 1 of 3 members are known to have their data, and quorum requires 2
            blocked: node 2 (10.0.1.12) has no data, and no member with quorum can confirm that it may rejoin; if most of the other members are permanently lost, see "Quorum is lost" in the guide "Disaster recovery"
        "#]],
    );
    check(
        1,
        |desired, observed| lose_data(desired, observed, "1"),
        &expect![[r#"
            blocked: no member has data, because the data directories on all hosts are empty. If a disk is only unmounted, mount it. Otherwise, restore the latest backup in place: add a `restore` block with from = "latest" and a new trigger, as in the guide "Backup and restore"
        "#]],
    );
    let running = |desired: &Desired, observed: &mut Observed| {
        let wal = desired.paths(&key("1")).wal();
        host_mut(observed, "1").files.remove(&wal);
    };
    check(
        1,
        running,
        &expect![[r#"
            blocked: the data files of node 1 (10.0.1.11) are lost, and no other member has its data: take a snapshot while the member is still running, and restore it
        "#]],
    );
}

#[test]
fn nothing_is_installed_after_an_interrupted_destroy() {
    let half = |desired: &Desired, observed: &mut Observed| {
        for node in ["1", "2"] {
            *host_mut(observed, node) = bare(desired, &key(node));
        }
        etcd_mut(observed, "3").linearizable = false;
    };
    check(
        3,
        half,
        &expect![[r#"
            blocked: node 3 (10.0.1.13) cannot become healthy yet: 1 of 3 members are known to have their data, and quorum requires 2
            blocked: node 1 (10.0.1.11) has no data, and no member with quorum can confirm that it may rejoin; if a destroy was interrupted, see "A destroy was interrupted" in the guide "Troubleshooting"
            blocked: node 2 (10.0.1.12) has no data, and no member with quorum can confirm that it may rejoin; if a destroy was interrupted, see "A destroy was interrupted" in the guide "Troubleshooting"
        "#]],
    );
}

#[test]
fn an_unlisted_node_rejoins_with_an_empty_data_directory() {
    let removed = |_: &Desired, observed: &mut Observed| unlist(observed, "2");
    check(
        3,
        removed,
        &expect![[r#"
            stop node 2, which is not in the member list
            move the data directory of node 2 aside
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
    let stopped = |desired: &Desired, observed: &mut Observed| {
        unlist(observed, "2");
        lose_data(desired, observed, "2");
    };
    check(
        3,
        stopped,
        &expect![[r#"
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_removed_member_that_is_exiting_is_stopped_before_systemd_restarts_it() {
    let exiting = |_: &Desired, observed: &mut Observed| {
        unlist(observed, "2");
        stop(observed, "2");
        unit_mut(observed, "2").active_state = ActiveState::Deactivating;
    };
    check(
        3,
        exiting,
        &expect![[r#"
            stop node 2, which is not in the member list
            move the data directory of node 2 aside
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_learner_is_started_and_promoted() {
    let fresh = |desired: &Desired, observed: &mut Observed| {
        learner(observed, "2", false);
        lose_data(desired, observed, "2");
    };
    check(
        3,
        fresh,
        &expect![[r#"
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
    let running = |_: &Desired, observed: &mut Observed| learner(observed, "2", true);
    check(
        3,
        running,
        &expect![[r#"
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_learner_that_runs_with_other_options_is_restarted_first() {
    let edited = |_: &Desired, observed: &mut Observed| {
        learner(observed, "2", true);
        let path = "/etc/etcd/etcd-k8s-2-conf.yaml";
        edit(observed, "2", path, "10000", "10001");
        unit_mut(observed, "2").active_since_ms += 7_200_000;
        // One voter is down, which is safe because a learner has no vote.
        lose(observed, "3");
    };
    check(
        5,
        edited,
        &expect![[r#"
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_learner_with_a_stale_initial_cluster_is_reconfigured() {
    let misled = |desired: &Desired, observed: &mut Observed| {
        learner(observed, "2", false);
        lose_data(desired, observed, "2");
        unit_mut(observed, "2").active_state = ActiveState::Activating;
    };
    check(
        3,
        misled,
        &expect![[r#"
            promote node 2 when it has caught up
        "#]],
    );
    let removed = |desired: &Desired, observed: &mut Observed| {
        misled(desired, observed);
        unlist(observed, "3");
        lose(observed, "3");
    };
    check(
        3,
        removed,
        &expect![[r#"
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_learner_that_lost_its_data_is_replaced_too() {
    let wiped = |desired: &Desired, observed: &mut Observed| {
        learner(observed, "2", true);
        lose_data(desired, observed, "2");
    };
    check(
        3,
        wiped,
        &expect![[r#"
            remove member 8e9e0032 of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_node_without_data_is_observed_a_second_time() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    assert_eq!(without_data(&ClusterState::new(&desired, &facts)).len(), 0);
    // The member is listed by name but has no files, so it may have started between two
    // observations.
    lose_data(&desired, &mut facts, "2");
    learner(&mut facts, "2", true);
    assert_eq!(without_data(&ClusterState::new(&desired, &facts)), [&key("2")]);
    learner(&mut facts, "2", false);
    assert_eq!(without_data(&ClusterState::new(&desired, &facts)).len(), 0);
    lose(&mut facts, "2");
    assert_eq!(without_data(&ClusterState::new(&desired, &facts)).len(), 0);
}

#[test]
fn a_lost_learner_is_out_before_another_joins() {
    let both = |desired: &Desired, observed: &mut Observed| {
        lose_data(desired, observed, "1");
        lose_data(desired, observed, "4");
        learner(observed, "4", true);
    };
    check(
        7,
        both,
        &expect![[r#"
            remove member 8e9e0034 of node 4, whose data is lost
            remove member 8e9e0031 of node 1, whose data is lost
            add node 1 as a learner
            start node 1
            promote node 1 when it has caught up
            add node 4 as a learner
            start node 4
            promote node 4 when it has caught up
        "#]],
    );
}

#[test]
fn an_unfinished_join_completes_before_the_next_starts() {
    let mixed = |desired: &Desired, observed: &mut Observed| {
        lose_data(desired, observed, "2");
        unlist(observed, "3");
        stop(observed, "3");
        learner(observed, "5", true);
        etcd_mut(observed, "5").is_learner = true;
    };
    check(
        7,
        mixed,
        &expect![[r#"
            promote node 5 when it has caught up
            remove member 8e9e0032 of node 2, whose data is lost
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
            move the data directory of node 3 aside
            add node 3 as a learner
            start node 3
            promote node 3 when it has caught up
        "#]],
    );
}

#[test]
fn one_learner_at_a_time_even_if_its_host_is_unreachable() {
    let unreachable = |_: &Desired, observed: &mut Observed| {
        learner(observed, "5", true);
        lose(observed, "5");
        unlist(observed, "3");
        stop(observed, "3");
    };
    check(
        5,
        unreachable,
        &expect![[r#"
            blocked: node 3 (10.0.1.13) cannot join: node 5 (10.0.1.15) is a learner on a host that was not observed, and etcd allows only one learner at a time
        "#]],
    );
}

#[test]
fn an_unmanaged_member_is_reported_and_blocks_joins() {
    let moved = |desired: &Desired, observed: &mut Observed| {
        lose_data(desired, observed, "2");
        relist(observed, |members| {
            members[1].peer_urls = vec!["https://10.0.1.99:2380".to_owned()];
        });
    };
    check(
        3,
        moved,
        &expect![[r#"
            blocked: node 2 (10.0.1.12) cannot join: the member list contains member 8e9e0032 (https://10.0.1.99:2380), which is not a node of this cluster; if you do not need it, run `sudo /opt/etcd-node/current/etcd-node etcdctl k8s -- member remove 8e9e0032` on a member's host
        "#]],
    );
}

#[test]
fn a_wrong_peer_url_is_corrected_without_losing_data() {
    let moved = |_: &Desired, observed: &mut Observed| {
        relist(observed, |members| {
            members[1].peer_urls = vec!["https://10.0.1.99:2380".to_owned()];
        });
    };
    check(
        3,
        moved,
        &expect![[r#"
            set https://10.0.1.12:2380 as the peer URL of node 2
        "#]],
    );
}

#[test]
fn the_join_marker_is_removed_after_promotion() {
    let left = |_: &Desired, observed: &mut Observed| {
        let host = host_mut(observed, "2");
        let file = host.files["/etc/etcd/etcd-k8s-2-conf.yaml"].clone();
        let path = "/etc/etcd/etcd-k8s-2-joins".to_owned();
        host.files.insert(path, file);
    };
    check(
        3,
        left,
        &expect![[r#"
            promote node 2 when it has caught up
        "#]],
    );
}

#[test]
fn a_wiped_host_is_prepared_first() {
    let wiped = |desired: &Desired, observed: &mut Observed| {
        let bare = bare(desired, &key("3"));
        *host_mut(observed, "3") = bare;
    };
    check(
        3,
        wiped,
        &expect![[r#"
            prepare the host of node 3
            install etcd 3.5.37 on node 3
            issue the peer certificate of node 3
            issue the server certificate of node 3
            issue the client certificate of node 3
            write configuration and units on node 3
            enable the unit and timers on node 3
            record on node 3 that the cluster exists
            remove member 8e9e0033 of node 3, whose data is lost
            add node 3 as a learner
            start node 3
            promote node 3 when it has caught up
        "#]],
    );
}
