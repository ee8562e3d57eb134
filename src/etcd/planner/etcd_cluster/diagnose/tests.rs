use expect_test::{Expect, expect};
use formats::{
    etcd::{alarm::Alarm, divergence::Position},
    unit_state::ActiveState,
};

use crate::{
    etcd_cluster::{
        fixture::{
            desired, etcd_mut, host_mut, key, lose, observed, planned, silence, stop, unit_mut,
            warned, without_quorum,
        },
        state::cluster::ClusterState,
    },
    lifecycle::{on_hosts::OnHostsExt as _, problems},
    observation::{
        facts::{MemberFact, Override, UnitFact},
        observed::Observed,
    },
    problem::ProblemKind,
};

fn check(change: impl Fn(&mut Observed), expected: &Expect) {
    let desired = desired(3);
    let mut facts = observed(&desired);
    change(&mut facts);
    expected.assert_eq(&warned(&desired, &facts));
}

#[test]
fn no_warnings_for_a_converged_cluster_or_an_unobserved_host() {
    check(|_| {}, &expect![""]);
    check(|observed| lose(observed, "2"), &expect![""]);
}

#[test]
fn warns_about_a_member_that_times_out_but_not_one_that_refuses() {
    check(|observed| silence(observed, "2"), &expect![""]);
    let hang = |observed: &mut Observed| {
        silence(observed, "2");
        etcd_mut(observed, "2").timed_out = true.into();
    };
    check(
        hang,
        &expect![[r#"
            Cluster k8s: requests to the member on 10.0.1.12 time out
            The member is still starting, is hung, or its host is overloaded. It does not count as healthy, and an apply waits for it.
            Hint: Check the load and `journalctl -u etcd-k8s-2.service` on 10.0.1.12. If the member is hung, run `systemctl restart etcd-k8s-2.service` there."#]],
    );
}

#[test]
fn warns_about_a_drop_in_that_overrides_the_command() {
    let limit = |observed: &mut Observed| {
        let unit = unit_mut(observed, "2");
        unit.drop_ins = vec!["/etc/systemd/system/etcd-k8s-2.service.d/limit.conf".to_owned()];
    };
    check(limit, &expect![""]);
    let sleeps = |observed: &mut Observed| {
        limit(observed);
        unit_mut(observed, "2").exec_start = vec!["/bin/sleep 1000".to_owned()];
    };
    check(
        sleeps,
        &expect![[r#"
            Cluster k8s: a drop-in overrides etcd-k8s-2.service on 10.0.1.12
            Because of /etc/systemd/system/etcd-k8s-2.service.d/limit.conf, the unit starts `/bin/sleep 1000` as etcd. The provider does not manage drop-ins, so no apply will remove it.
            Hint: Remove that override from /etc/systemd/system/etcd-k8s-2.service.d/limit.conf on 10.0.1.12, then run `systemctl daemon-reload` and `systemctl restart etcd-k8s-2.service`."#]],
    );
}

#[test]
fn a_full_database_file_has_the_command_that_frees_it() {
    let desired = desired(3);
    for (used_mib, expected) in [(1700, "start compact-etcd-k8s"), (1200, "defragment --force /")] {
        let mut observed = observed(&desired);
        let etcd = etcd_mut(&mut observed, "2");
        (etcd.database_size_bytes, etcd.database_used_bytes) = (1700 << 20, used_mib << 20);
        let state = ClusterState::new(&desired, &observed);
        let action = super::data::full_database(&state, &key("2")).and_then(|full| full.action);
        assert!(format!("{action:?}").contains(expected), "{action:?}");
    }
}

#[test]
fn warns_about_a_full_database_an_alarm_and_an_unmanaged_member() {
    let full = |observed: &mut Observed| {
        let etcd = etcd_mut(observed, "2");
        (etcd.database_size_bytes, etcd.database_used_bytes) = (1700 << 20, 1600 << 20);
    };
    check(
        full,
        &expect![[r#"
            Cluster k8s: the database on 10.0.1.12 uses 1700 MiB of its 2048 MiB quota
            When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm. `terraform-provider-etcd usage k8s` shows what fills it.
            Hint: Compact and defragment the database, or increase quota_backend_bytes."#]],
    );
    let alarm = |observed: &mut Observed| {
        let id = etcd_mut(observed, "2").member_id;
        for key in ["1", "2", "3"] {
            etcd_mut(observed, key).alarms = vec![(id, Alarm::NoSpace)];
        }
    };
    // The plan disarms it, and the CLI would print the warning after that.
    check(
        alarm,
        &expect![[r#"
        Cluster k8s: node 2 (10.0.1.12) raised the alarm NOSPACE
        The database has reached its quota, and the cluster rejects all writes except deletions. `terraform-provider-etcd usage k8s` shows what fills it.
        Hint: A timer clears the alarm within minutes if old revisions fill the database, and so does an apply. If the alarm remains, raise quota_backend_bytes or delete keys, and apply."#]],
    );
    let desired = desired(3);
    let mut after_apply = observed(&desired);
    alarm(&mut after_apply);
    let warnings = super::warn_if_still_full(&desired, &after_apply);
    assert!(warnings.0[0].summary.ends_with("raised the alarm NOSPACE"), "{warnings:?}");
    let full_of_keys = |observed: &mut Observed| {
        alarm(observed);
        for key in ["1", "2", "3"] {
            let etcd = etcd_mut(observed, key);
            (etcd.database_size_bytes, etcd.database_used_bytes) = (2048 << 20, 2040 << 20);
            etcd.has_history = false;
        }
    };
    check(
        full_of_keys,
        &expect![[r#"
        Cluster k8s: node 2 (10.0.1.12) raised the alarm NOSPACE
        The database has reached its quota, and the cluster rejects all writes except deletions. `terraform-provider-etcd usage k8s` shows what fills it.
        Hint: A timer clears the alarm within minutes if old revisions fill the database, and so does an apply. If the alarm remains, raise quota_backend_bytes or delete keys, and apply.
        Cluster k8s: the database on 10.0.1.11 uses 2048 MiB of its 2048 MiB quota; live keys fill it: delete keys, or set quota_backend_bytes = 4294967296
        When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm. `terraform-provider-etcd usage k8s` shows what fills it.
        Hint: Compact and defragment the database, or increase quota_backend_bytes.
        Cluster k8s: the database on 10.0.1.12 uses 2048 MiB of its 2048 MiB quota; live keys fill it: delete keys, or set quota_backend_bytes = 4294967296
        When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm. `terraform-provider-etcd usage k8s` shows what fills it.
        Hint: Compact and defragment the database, or increase quota_backend_bytes.
        Cluster k8s: the database on 10.0.1.13 uses 2048 MiB of its 2048 MiB quota; live keys fill it: delete keys, or set quota_backend_bytes = 4294967296
        When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm. `terraform-provider-etcd usage k8s` shows what fills it.
        Hint: Compact and defragment the database, or increase quota_backend_bytes."#]],
    );
    let unmanaged = |observed: &mut Observed| {
        let other = MemberFact { id: 0xabc, name: "other".to_owned(), ..MemberFact::default() };
        for key in ["1", "2", "3"] {
            etcd_mut(observed, key).members.push(other.clone());
        }
    };
    check(
        unmanaged,
        &expect![[r#"
            Cluster k8s: member abc () is in the member list but not in nodes
            It counts toward quorum. The provider does not remove members that it did not add.
            Hint: If you do not need it, run this on a member's host:
              sudo /opt/etcd-node/current/etcd-node etcdctl k8s -- member remove abc"#]],
    );
}

#[test]
fn warns_about_a_lost_quorum_but_not_about_an_unknown_one() {
    let lost = |observed: &mut Observed| {
        silence(observed, "2");
        without_quorum(observed);
        lose(observed, "3");
    };
    check(
        lost,
        &expect![[r#"
            Cluster k8s has lost quorum
            At the time of the refresh, it rejected writes: node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) is not responding; node 3 (10.0.1.13) is unreachable: connection timed out.
            Hint: An apply starts stopped members on the hosts that it can reach. If most members are permanently lost, see "Quorum is lost" in the guide "Disaster recovery"."#]],
    );
    // The apply would end with a warning about what it has just repaired.
    let stopped = |observed: &mut Observed| {
        lost(observed);
        stop(observed, "2");
    };
    check(stopped, &expect![""]);
    let partitioned = |observed: &mut Observed| {
        without_quorum(observed);
        lose(observed, "2");
        lose(observed, "3");
    };
    check(
        partitioned,
        &expect![[r#"
            Cluster k8s may have lost quorum
            No reachable member is healthy: node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) is unreachable: connection timed out; node 3 (10.0.1.13) is unreachable: connection timed out.
            Hint: The unreachable members may still be serving behind a network partition. Confirm that they are down before you follow "Quorum is lost" in the guide "Disaster recovery"."#]],
    );
    let unknown = |observed: &mut Observed| {
        stop(observed, "1");
        lose(observed, "2");
        lose(observed, "3");
    };
    check(unknown, &expect![""]);
    let cannot_be_queried = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            silence(observed, node);
        }
    };
    check(cannot_be_queried, &expect![""]);
}

#[test]
fn warns_about_a_failed_renewal() {
    let failed = |observed: &mut Observed| {
        let unit = UnitFact { active_state: ActiveState::Failed, ..UnitFact::default() };
        let name = "step-renew-k8s-peer.service".to_owned();
        host_mut(observed, "2").units.insert(name, unit);
    };
    check(
        failed,
        &expect![[r#"
            Cluster k8s: the last renewal of the peer certificate on 10.0.1.12 failed
            The timer also tests renewals that are not due yet. It retries every 15 minutes.
            Hint: To retry now, run `systemctl start step-renew-k8s-peer` on 10.0.1.12. `journalctl -u step-renew-k8s-peer` shows the cause."#]],
    );
}

#[test]
fn warns_once_about_hosts_that_cannot_reach_the_ca() {
    let closed = |observed: &mut Observed| {
        for node in ["2", "3"] {
            host_mut(observed, node).ca_connection =
                Err("https://10.0.1.10:9000: connection refused".to_owned()).into();
        }
    };
    check(
        closed,
        &expect![[r#"
            Cluster k8s: node 2 (10.0.1.12), node 3 (10.0.1.13) cannot reach the CA main
            Certificates on these hosts cannot be renewed automatically: https://10.0.1.10:9000: connection refused.
            Hint: Check that step-ca is running and that its port is open to these hosts."#]],
    );
}

/// The plan, its `problems` attribute and `status` report `words`, and no repair is blocked.
fn expect_in_every_view(words: &str, change: impl Fn(&mut Observed)) {
    let desired = desired(3);
    let mut facts = observed(&desired);
    change(&mut facts);
    let [sentence] = &problems::diagnose(&desired, &facts).problems_attribute()[..] else {
        panic!("one problem")
    };
    assert!(sentence.contains(words), "{sentence}");
    assert!(warned(&desired, &facts).contains(sentence));
    assert_eq!(problems::all(&desired, &facts)[0].sentence, *sentence);
    assert_eq!((desired.status(&facts), desired.drift(&facts)), ("ready".to_owned(), Vec::new()));
}

#[test]
fn all_views_report_a_full_disk_a_drop_in_and_a_divergence() {
    expect_in_every_view("a disk of 10.0.1.12 is full", |facts| {
        host_mut(facts, "2")
            .space
            .to_mut()
            .entry("/var/lib/etcd".to_owned())
            .or_default()
            .free_bytes = 19 << 20;
    });
    expect_in_every_view("a drop-in overrides a.timer", |facts| {
        let [unit, path, setting] = ["a.timer", "/a.conf", "OnCalendar"].map(str::to_owned);
        host_mut(facts, "2").overrides.to_mut().push(Override {
            unit,
            path,
            settings: vec![setting],
        });
    });
    expect_in_every_view("still applies /a.service.d/a.conf", |facts| {
        let unit = unit_mut(facts, "2");
        unit.drop_ins = vec!["/a.service.d/a.conf".to_owned()];
        unit.deleted_drop_ins = unit.drop_ins.clone().into();
    });
    expect_in_every_view("node 3 (10.0.1.13) has diverged from that of another member", |facts| {
        for (node, revision) in [("1", 52), ("3", 32)] {
            let position = Position { revision, first_index: 70, last_index: 70, leader_id: 1 };
            etcd_mut(facts, node).position = Some(position);
        }
    });
}

#[test]
fn running_members_that_cannot_be_queried_have_not_lost_quorum() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    for node in ["1", "2", "3"] {
        silence(&mut facts, node);
    }
    assert_eq!(problems::all(&desired, &facts)[0].kind, ProblemKind::HealthHidden);
}

#[test]
fn a_loaded_edit_needs_a_restart_only_if_it_affects_the_member() {
    let desired = desired(3);
    for (path, addition, restarts) in [
        ("/etc/etcd/ssl/main-root_ca.crt", "", true),
        ("/etc/etcd/etcd-k8s-2-conf.yaml", "max-txn-ops: 7\n", true),
        ("/etc/etcd/etcd-k8s-2-conf.yaml", "# A note.\n", false),
        ("/etc/systemd/system/etcd-k8s-2.service", "[Service]\nProtectHome=no\n", true),
        ("/etc/systemd/system/etcd-k8s-2.service", "# A note.\n", false),
        ("/etc/systemd/system/step-renew-k8s-peer.timer", "Persistent=no\n", false),
    ] {
        let mut facts = observed(&desired);
        let text = host_mut(&mut facts, "2").files[path].content.clone();
        unit_mut(&mut facts, "2")
            .loaded_edits
            .insert(path.to_owned(), text.map(|text| text + addition));
        let plan = planned(&desired, &facts);
        assert_eq!(plan.matches("restart").count(), usize::from(restarts), "{path}: {plan}");
    }
}
