//! Admission of the old cluster, and the join.

use formats::etcd::alarm::Alarm;

use super::*;
use crate::{
    etcd_cluster::state::status::{Unavailable, unavailable},
    etcd_status::{Cluster, Fleet, Timestamp},
    host::item::Item,
    lifecycle::on_hosts::OnHostsExt as _,
    observation::facts::{Authentication, CheckResult},
};

#[test]
fn members_join_one_at_a_time_and_the_plan_stops_for_the_clients() {
    let desired = joining();
    let mut text =
        desired.announce_creation(&crate::etcd_cluster::Answers::default()).join("\n") + "\n\n";
    text += &planned(&desired, &prepared(false));
    assert!(text.ends_with(&planned(&desired, &prepared(true))));
    expect![[r#"
        install etcd 3.5.37 on node 1 (10.0.1.11), node 2 (10.0.1.12), node 3 (10.0.1.13)
        issue peer, server and client certificates from main for each member
        check the running cluster at https://10.0.2.1:2379, https://10.0.2.2:2379, https://10.0.2.3:2379
        add each node as a learner and promote it, one at a time; failures tolerated: 1 of 3, then 1 of 4, then 2 of 5, then 2 of 6
        stop: the old members stay until all clients use https://10.0.1.11:2379,https://10.0.1.12:2379,https://10.0.1.13:2379 and you set clients_moved = true

        record on node 1 that the cluster exists
        record on node 2 that the cluster exists
        record on node 3 that the cluster exists
        add node 1 as a learner
        start node 1
        promote node 1 when it has caught up
        add node 2 as a learner
        start node 2
        promote node 2 when it has caught up
        add node 3 as a learner
        start node 3
        promote node 3 when it has caught up
    "#]].assert_eq(&text);
    assert_eq!(planned(&desired, &joined()), "");
    assert_eq!(desired.status(&joined()), "ready");
}

#[test]
fn an_unsuitable_cluster_is_not_joined() {
    let edits: [fn(&mut EtcdFact); 8] = [
        |etcd| *etcd = EtcdFact { error: "unknown issuer".to_owned(), ..EtcdFact::default() },
        |etcd| etcd.version = "3.3.27".to_owned(),
        |etcd| etcd.version = "3.6.18".to_owned(),
        |etcd| etcd.permission = CheckResult::Failed("permission denied".to_owned()),
        |etcd| etcd.alarms = vec![(1, Alarm::NoSpace)],
        |etcd| etcd.database_size_bytes = 3 << 30,
        |etcd| etcd.cluster_id += 1,
        |etcd| etcd.member_id = OLD[0],
    ];
    let mut text = String::new();
    for edit in edits {
        let mut observed = prepared(false);
        edit_old(&mut observed, OLD[1], edit);
        text += &planned(&joining(), &observed);
    }
    let incomplete = joining().with(|next| next.migration.endpoints.truncate(2));
    text += &planned(&incomplete, &prepared(false));
    expect![[r#"
        blocked: the old cluster cannot be joined: node 1 (10.0.1.11) cannot query https://10.0.2.2:2379: unknown issuer. Check the URL and the firewall, and that issuer signs with the CA of the old members
        blocked: the old cluster cannot be joined: the member at https://10.0.2.2:2379 runs etcd 3.3.27, but learners need at least 3.4. Upgrade the old members first, or restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster")
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.5.37, but the member at https://10.0.2.2:2379 runs etcd 3.6.18. Bring the old members to one minor version first
        blocked: the old cluster cannot be joined: the member at https://10.0.2.2:2379 denies membership changes (permission denied). Set admin_user = "root"
        blocked: the old cluster cannot be joined: the member at https://10.0.2.2:2379 reports the alarm NOSPACE. Resolve it first
        blocked: the old cluster cannot be joined: the database at https://10.0.2.2:2379 has 3072 MiB, which is too close to the quota of 2048 MiB or above it. Raise quota_backend_bytes
        blocked: the old cluster cannot be joined: https://10.0.2.1:2379 and https://10.0.2.2:2379 belong to different clusters. Correct join_endpoints
        blocked: the old cluster cannot be joined: https://10.0.2.2:2379 does not lead to a further old member. List exactly one URL for each in join_endpoints, and no load balancer
        blocked: the old cluster cannot be joined: member a3 (https://10.0.2.3:2380) is in the member list, but at none of join_endpoints. Add its client URL, or remove it with `etcdctl member remove a3`
    "#]].assert_eq(&text);
}

#[test]
fn versions_and_authentication_decide_whether_a_cluster_is_joined() {
    type Edit = fn(&mut EtcdFact);
    let cases: [(&str, Edit); 7] = [
        ("3.4.23", |etcd| etcd.authentication = Authentication::Disabled),
        ("3.4.45", |etcd| etcd.authentication = Authentication::Enabled),
        ("3.4.23", |etcd| {
            etcd.permission = CheckResult::Failed("permission denied".to_owned());
        }),
        ("3.4.23", |_| {}),
        ("3.5.21", |etcd| {
            (etcd.permission, etcd.presented_name) =
                (CheckResult::Failed("user name is empty".to_owned()), "root".to_owned());
        }),
        ("3.6.18", |_| {}),
        ("3.6.18", |etcd| etcd.downgrade_target = "3.5.0".to_owned()),
    ];
    let lines = cases.map(|(version, edit)| {
        let mut observed = prepared(false);
        for id in OLD {
            edit_old(&mut observed, id, |etcd| {
                version.clone_into(&mut etcd.version);
            });
            edit_old(&mut observed, id, edit);
        }
        planned(&joining(), &observed)
    });
    expect![[r#"
        record on node 1 that the cluster exists
        record on node 2 that the cluster exists
        record on node 3 that the cluster exists
        add node 1 as a learner
        start node 1
        promote node 1 when it has caught up
        add node 2 as a learner
        start node 2
        promote node 2 when it has caught up
        add node 3 as a learner
        start node 3
        promote node 3 when it has caught up
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.45 with authentication, which etcd does not support beside 3.5 members. Run `etcdctl auth disable`, which keeps all users and roles but gives every client full access, and enable it again once the old members are removed. To keep it enabled, restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster") instead
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.23 with authentication, which etcd does not support beside 3.5 members. Run `etcdctl auth disable`, which keeps all users and roles but gives every client full access, and enable it again once the old members are removed. To keep it enabled, restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster") instead
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.23, and did not report whether authentication is enabled. Apply again
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 denies membership changes (user name is empty). It ignores the certificate of root, because it runs without client-cert-auth. Set that option on the old members and restart them one at a time, or run `etcdctl auth disable` for the migration
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.6.18. Set version to a 3.6 release, and change it after the migration
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.6.18, and a downgrade to 3.5.0 is in progress. Finish it, or run `etcdctl downgrade cancel`
    "#]].assert_eq(&lines.concat());
}

#[test]
fn plans_warn_of_auth_status_until_no_old_member_can_run_3_4() {
    let names_command = |diagnostics: Diagnostics| {
        diagnostics.0.iter().any(|diagnostic| diagnostic.detail().contains("`etcdctl auth status`"))
    };
    let warns = |observed: &Observed| {
        let mut diagnostics = Diagnostics::default();
        warn(&ClusterState::new(&joining(), observed), &mut diagnostics);
        names_command(diagnostics)
    };
    let mut of_creation = Diagnostics::default();
    run_check(check_creation, None, &joining(), &Observed::default(), &mut of_creation);
    assert!(names_command(of_creation));
    let mut observed = joined();
    assert!(!warns(&observed));
    edit_old(&mut observed, OLD[0], |etcd| {
        etcd.version = "3.4.23".to_owned();
    });
    assert!(warns(&observed));
    unlist(&mut observed, |id| OLD.contains(&id));
    assert!(!warns(&observed));
}

#[test]
fn a_tls_fault_names_its_side_and_a_route() {
    for (fault, of_clients, of_peers) in [
        (None, "Check the URL", "cannot query https://10.0.2.2:2380, the first peer URL"),
        (Some(TlsFault::ClientRejected), "root to trusted-ca-file", "Remove peer-cert-allowed-cn"),
        (
            Some(TlsFault::UnknownIssuer),
            "did not sign the member's server",
            "did not sign the peer",
        ),
        (Some(TlsFault::InvalidServer), "Reissue it", "record on node 1"),
    ] {
        let mut observed = prepared(false);
        edit_old(&mut observed, OLD[1], |etcd| {
            etcd.peer.to_mut().tls_fault = fault.into();
        });
        let text = planned(&joining(), &observed);
        assert!(text.contains(of_peers), "{text}");
        stop_old(&mut observed, OLD[1]);
        edit_old(&mut observed, OLD[1], |etcd| etcd.tls_fault = fault.into());
        let text = planned(&joining(), &observed);
        assert!(text.contains(of_clients), "{text}");
    }
}

#[test]
fn the_fault_tolerance_in_the_status_counts_the_old_members() {
    let mut observed = joined();
    let status = |observed: &Observed| Cluster::new(&joining(), observed, &[]);
    assert_eq!(status(&observed).tolerated_failures, 2);
    assert_eq!(status(&observed).problems, []);

    stop_old(&mut observed, OLD[0]);
    stop_old(&mut observed, OLD[1]);
    let degraded = status(&observed);
    assert_eq!(degraded.tolerated_failures, 0);
    let sentences: Vec<_> = degraded.problems.iter().map(|problem| &problem.sentence).collect();
    assert_eq!(sentences.len(), 2, "{sentences:?}");
    assert!(sentences.iter().all(|sentence| joining().status(&observed).contains(*sentence)));

    let fleet = Fleet::new(Timestamp(0), vec![degraded], Vec::new(), Vec::new());
    let headline = fleet.headline().expect("a problem").sentence;
    assert!(headline.ends_with("no further failure: 4 of 6 members are healthy"), "{headline}");
}

#[test]
fn quorum_is_lost_only_if_neither_side_serves() {
    let mut observed = prepared(true);
    assert_eq!(unavailable(&ClusterState::new(&joining(), &observed)), None);
    for id in OLD {
        stop_old(&mut observed, id);
    }
    assert_eq!(
        unavailable(&ClusterState::new(&joining(), &observed)),
        Some(Unavailable::QuorumLost)
    );
    let status = joining().status(&observed);
    assert!(status.contains("the old member at https://10.0.2.1:2379"), "{status}");
}

#[test]
fn data_is_not_moved_aside_to_join_a_cluster_that_lists_no_node() {
    let (desired, mut observed) = (joining(), joined());
    unlist(&mut observed, |id| !OLD.contains(&id));
    let text = planned(&desired, &observed);
    assert!(text.lines().all(|line| line.starts_with("blocked: ")), "{text}");
    assert!(text.contains("lists none of the nodes"), "{text}");
}

#[test]
fn the_directory_of_an_old_member_keeps_its_mode() {
    let desired = joining().with(|next| next.disks.data = "/srv/etcd".to_owned());
    let observed = fixture::observed(&desired);
    let items = install::to_prepare(&ClusterState::new(&desired, &observed), &key("1"), "root");
    let has = |home| {
        items.iter().any(|item| matches!(item, Item::SharedDirectory { path, .. } if path == home))
    };
    assert!(has(names::HOME) && !has(names::CONVENTIONAL_HOME));
}

#[test]
fn an_old_member_that_is_listed_at_localhost_is_refused_before_a_learner_is_added() {
    let mut observed = prepared(false);
    for id in OLD {
        edit_old(&mut observed, id, |etcd| {
            let listed = etcd.members.iter_mut().find(|member| member.id == OLD[1]);
            listed.expect("a member").peer_urls = vec!["https://localhost:2380".to_owned()];
        });
    }
    let plan = planned(&joining(), &observed);
    assert!(plan.starts_with("blocked: ") && !plan.contains("as a learner"), "{plan}");
    assert!(plan.contains("member update a2 --peer-urls=https://10.0.2.2:2380`"), "{plan}");
}
