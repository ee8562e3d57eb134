#![expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]

use expect_test::expect;
use model::Problems;

use crate::{
    etcd_cluster::{
        change::Desired,
        fixture::{
            self, bare, half_created, host_mut, id, key, lose, lose_data, planned, problems, read,
            relist, silence,
        },
        lint::lint,
        names,
        plan::Plan,
        preflight::migration::{check_change, check_confirmation, check_creation, warn},
        render::{
            files::{InitialState, files, files_to_join},
            install::{self, spare_old_directory},
        },
        spec::config::Config,
        state::cluster::ClusterState,
        step::{Removal, Step},
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::{
        facts::{EtcdFact, Fact, FileFact, MemberFact, TlsFault},
        observed::Observed,
    },
};

const OLD: [u64; 3] = [0xa1, 0xa2, 0xa3];

fn url(scheme: &str, id: u64, port: u16) -> String {
    format!("{scheme}://10.0.2.{}:{port}", id - 0xa0)
}

fn config(scheme: &str) -> Config {
    Config {
        join_endpoints: OLD.map(|id| url(scheme, id, 2379)).into_iter().collect(),
        ..fixture::config(3)
    }
}

fn joining() -> Desired {
    read(&config("https"))
}

fn cutover() -> Desired {
    let confirmed = Config {
        clients_moved: true.into(),
        ..config("https")
    };
    read(&confirmed).succeeding(&joining())
}

fn withdrawal() -> Desired {
    joining().with(|next| next.change.is_withdrawal = true)
}

/// Three old and three new voters.
fn joined() -> Observed {
    let mut observed = fixture::observed(&joining());
    relist(&mut observed, |members| {
        members.extend(OLD.map(|id| MemberFact {
            id,
            name: format!("old-{id}"),
            peer_urls: vec![url("https", id, 2380)],
            is_learner: false,
            has_served: true,
        }));
    });
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut observed, node);
        let own = host.etcd.clone().expect("a member");
        let response = |member_id| EtcdFact {
            member_id,
            ..own.clone()
        };
        host.old_members = OLD.map(|id| (url("https", id, 2379), response(id))).into();
    }
    observed
}

/// Prepared hosts whose members have not joined.
fn prepared(is_admitted: bool) -> Observed {
    let (desired, mut observed) = (joining(), joined());
    unlist(&mut observed, |id| !OLD.contains(&id));
    for node in ["1", "2", "3"] {
        lose_data(&desired, &mut observed, node);
        if !is_admitted {
            host_mut(&mut observed, node).owner = half_created(&desired, &key(node)).owner;
        }
    }
    observed
}

fn unlist(observed: &mut Observed, leaves: impl Fn(u64) -> bool) {
    *observed = observed.without_members(leaves);
}

fn edit_old(observed: &mut Observed, id: u64, edit: impl Fn(&mut EtcdFact)) {
    for fact in observed.hosts.values_mut() {
        if let Fact::Known(host) = fact {
            edit(
                host.old_members
                    .get_mut(&url("https", id, 2379))
                    .expect("a response"),
            );
        }
    }
}

fn stop_old(observed: &mut Observed, id: u64) {
    edit_old(observed, id, |etcd| {
        *etcd = EtcdFact {
            error: "connection refused".to_owned(),
            ..EtcdFact::default()
        };
    });
}

fn errors(problems: &Problems) -> Vec<&str> {
    let errors = problems.0.iter().filter(|problem| problem.is_error());
    errors.map(|problem| problem.summary.as_str()).collect()
}

#[test]
fn members_join_one_at_a_time_and_the_plan_stops_for_the_clients() {
    let desired = joining();
    let mut text = desired.announce_creation().join("\n") + "\n\n";
    text += &planned(&desired, &prepared(false));
    text += &planned(&desired, &prepared(true));
    expect![[r#"
        install etcd 3.5.35 on node 1 (10.0.1.11), node 2 (10.0.1.12), node 3 (10.0.1.13)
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
        |etcd| {
            *etcd = EtcdFact {
                error: "unknown issuer".to_owned(),
                ..EtcdFact::default()
            }
        },
        |etcd| etcd.version = "3.3.27".to_owned(),
        |etcd| etcd.version = "3.6.16".to_owned(),
        |etcd| etcd.denied = "permission denied".to_owned(),
        |etcd| etcd.alarms = vec![(1, "NOSPACE".to_owned())],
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
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.5.35, but the member at https://10.0.2.2:2379 runs etcd 3.6.16. Bring the old members to one minor version first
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
        ("3.4.23", |etcd| etcd.is_authentication_off = true),
        ("3.4.45", |etcd| etcd.is_authentication_on = true),
        ("3.4.23", |etcd| {
            etcd.denied = "permission denied".to_owned();
        }),
        ("3.4.23", |_| {}),
        ("3.5.21", |etcd| {
            (etcd.denied, etcd.presented_name) =
                ("user name is empty".to_owned(), "root".to_owned());
        }),
        ("3.6.16", |_| {}),
        ("3.6.16", |etcd| etcd.downgrade_target = "3.5.0".to_owned()),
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
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.45 with authentication, which etcd does not support beside 3.5 members. Run `etcdctl auth disable`, which keeps all users and roles but gives every client full access, and enable it again once the old members are removed. To keep it enabled, restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster") instead
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.23 with authentication, which etcd does not support beside 3.5 members. Run `etcdctl auth disable`, which keeps all users and roles but gives every client full access, and enable it again once the old members are removed. To keep it enabled, restore a snapshot into a new cluster (see "Migrate with a snapshot" in the guide "Take over an existing cluster") instead
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.4.23, and did not report whether authentication is enabled. Apply again
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 denies membership changes (user name is empty). It ignores the certificate of root, because it runs without client-cert-auth. Set that option on the old members and restart them one at a time, or run `etcdctl auth disable` for the migration
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.6.16. Set version to a 3.6 release, and change it after the migration
        blocked: the old cluster cannot be joined: the member at https://10.0.2.1:2379 runs etcd 3.6.16, and a downgrade to 3.5.0 is in progress. Finish it, or run `etcdctl downgrade cancel`
    "#]].assert_eq(&lines.concat());
}

#[test]
fn plans_warn_of_auth_status_until_no_old_member_can_run_3_4() {
    let warns = |check: fn(&ClusterState<'_>, &mut Problems), observed: &Observed| {
        let mut problems = Problems::default();
        check(&ClusterState::new(&joining(), observed), &mut problems);
        problems
            .0
            .iter()
            .any(|problem| problem.detail().contains("`etcdctl auth status`"))
    };
    assert!(warns(check_creation, &Observed::default()));
    let mut observed = joined();
    assert!(!warns(warn, &observed));
    edit_old(&mut observed, OLD[0], |etcd| {
        etcd.version = "3.4.23".to_owned();
    });
    assert!(warns(warn, &observed));
    unlist(&mut observed, |id| OLD.contains(&id));
    assert!(!warns(warn, &observed));
}

#[test]
fn a_tls_fault_names_its_side_and_a_route() {
    for (fault, of_clients, of_peers) in [
        (None, "Check the URL", "cannot query the first peer URL"),
        (
            Some(TlsFault::ClientRejected),
            "root to trusted-ca-file",
            "Remove peer-cert-allowed-cn",
        ),
        (
            Some(TlsFault::UnknownIssuer),
            "did not sign the member's server",
            "did not sign the peer",
        ),
        (
            Some(TlsFault::InvalidServer),
            "Reissue it",
            "record on node 1",
        ),
    ] {
        let mut observed = prepared(false);
        edit_old(&mut observed, OLD[1], |etcd| {
            etcd.peer.get_or_insert_default().tls_fault = fault;
        });
        let text = planned(&joining(), &observed);
        assert!(text.contains(of_peers), "{text}");
        stop_old(&mut observed, OLD[1]);
        edit_old(&mut observed, OLD[1], |etcd| etcd.tls_fault = fault);
        let text = planned(&joining(), &observed);
        assert!(text.contains(of_clients), "{text}");
    }
}

#[test]
fn quorum_is_lost_only_if_neither_side_serves() {
    let mut observed = prepared(true);
    assert!(!joining().has_lost_quorum(&observed));
    for id in OLD {
        stop_old(&mut observed, id);
    }
    assert!(joining().has_lost_quorum(&observed));
    let status = joining().status(&observed);
    assert!(
        status.contains("the old member at https://10.0.2.1:2379"),
        "{status}"
    );
}

#[test]
fn data_is_not_moved_aside_to_join_a_cluster_that_lists_no_node() {
    let (desired, mut observed) = (joining(), joined());
    unlist(&mut observed, |id| !OLD.contains(&id));
    let text = planned(&desired, &observed);
    assert!(
        text.lines().all(|line| line.starts_with("blocked: ")),
        "{text}"
    );
    assert!(text.contains("lists none of the nodes"), "{text}");
}

#[test]
fn the_confirmation_removes_dead_old_members_first() {
    let mut observed = joined();
    stop_old(&mut observed, OLD[2]);
    expect![[r#"
        remove old member a3 (https://10.0.2.3:2380) from the cluster, which then has 5 members and tolerates 2 failures
        remove old member a1 (https://10.0.2.1:2380) from the cluster, which then has 4 members and tolerates 1 failure
        remove old member a2 (https://10.0.2.2:2380) from the cluster, which then has 3 members and tolerates 1 failure
    "#]].assert_eq(&planned(&cutover(), &observed));
}

#[test]
fn the_first_removal_needs_all_new_members_and_later_ones_a_quorum() {
    let mut observed = joined();
    lose(&mut observed, "3");
    let mut text = planned(&cutover(), &observed);
    unlist(&mut observed, |id| id == OLD[0]);
    text += &planned(&cutover(), &observed);
    expect![[r#"
        blocked: the old members cannot be removed: 3 of the 3 new members must be healthy voters (2 of 3 members healthy; node 3 (10.0.1.13) is unreachable)
        remove old member a2 (https://10.0.2.2:2380) from the cluster, which then has 4 members and tolerates no failure
        remove old member a3 (https://10.0.2.3:2380) from the cluster, which then has 3 members and tolerates no failure
    "#]].assert_eq(&text);
}

#[test]
fn the_confirmation_is_refused_until_all_nodes_have_joined() {
    let (mut partly, mut by_hand) = (joined(), prepared(true));
    unlist(&mut partly, |member| member == id(&key("3")));
    lose_data(&joining(), &mut partly, "3");
    unlist(&mut by_hand, |id| id == OLD[0]);
    for observed in [prepared(true), partly, by_hand] {
        let mut found = Problems::default();
        warn(&ClusterState::new(&joining(), &observed), &mut found);
        assert!(found.0[0].summary.ends_with("nodes to join"), "{found:?}");
        check_confirmation(&ClusterState::new(&cutover(), &observed), &mut found);
        assert!(found.has_errors());
        assert!(!planned(&cutover(), &observed).contains("remove old member"));
    }
    let mut found = Problems::default();
    check_confirmation(&ClusterState::new(&cutover(), &joined()), &mut found);
    let other = cutover().with(|next| next.migration.endpoints.truncate(2));
    check_change(&joining(), &other, &mut found);
    assert_eq!(
        errors(&found),
        ["join_endpoints cannot change together with clients_moved"]
    );
}

#[test]
fn an_interrupted_destroy_finishes_without_the_last_host() {
    let mut observed = joined();
    lose(&mut observed, "3");
    for node in ["1", "2"] {
        *host_mut(&mut observed, node) = bare(&joining(), &key(node));
    }
    assert_eq!(planned(&withdrawal(), &observed), "");
    lose(&mut observed, "2");
    assert!(planned(&withdrawal(), &observed).starts_with("blocked: "));
}

#[test]
fn the_directory_of_an_old_member_keeps_its_mode() {
    let desired = joining().with(|next| next.disks.data = "/srv/etcd".to_owned());
    let (mut observed, node) = (fixture::observed(&desired), key("1"));
    let home = fixture::file_mut(&mut observed, "1", names::HOME);
    (home.mode, home.is_created) = (0o700, false);
    assert_eq!(planned(&desired, &observed), "");
    let mut items = install::prepared(&desired, &node, "root");
    let all = items.len();
    spare_old_directory(&desired, &observed, &node, &mut items);
    assert_eq!(items.len(), all - 1);
    let finished = desired.with(|next| next.migration.endpoints.clear());
    assert!(planned(&finished, &observed).starts_with("prepare the host of node 1"));
}

#[test]
fn a_member_that_appears_after_the_migration_is_left_alone() {
    let finished = cutover().with(|next| next.change.is_cutover = false);
    assert_eq!(
        planned(&finished.clone().succeeding(&finished), &joined()),
        ""
    );
}

#[test]
fn a_destroy_withdraws_unhealthy_members_first_and_the_leader_last() {
    let mut observed = joined();
    silence(&mut observed, "3");
    expect![[r#"
        withdraw node 3 from the old cluster
        withdraw node 2 from the old cluster
        withdraw node 1 from the old cluster
    "#]]
    .assert_eq(&planned(&withdrawal(), &observed));
    assert_eq!(planned(&withdrawal(), &prepared(true)), "");
}

#[test]
fn a_destroy_is_refused_unless_the_old_members_can_serve_alone() {
    let (mut weak, mut shrunk, mut unknown) = (joined(), joined(), joined());
    stop_old(&mut weak, OLD[0]);
    stop_old(&mut weak, OLD[1]);
    unlist(&mut shrunk, |id| id == OLD[0]);
    for etcd in unknown.answers_mut() {
        (etcd.linearizable, etcd.leader_id) = (false, 0);
    }
    let text = [weak, shrunk, unknown].map(|observed| planned(&withdrawal(), &observed));
    expect![[r#"
        blocked: the new members cannot leave the old cluster: 1 of the 3 old members are healthy, and on their own they need 2. Repair them first
        blocked: the new members cannot leave the old cluster: the member list has fewer old members than join_endpoints has URLs, so their removal is in progress. Set clients_moved = true and apply to finish the migration. If you removed an old member yourself, remove its URL from join_endpoints and apply
        blocked: the new members cannot leave the old cluster: no member with quorum returned the member list (0 of 3 members healthy; node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) has no leader; node 3 (10.0.1.13) has no leader). The quorum counts both old and new members, so start those that are down
    "#]].assert_eq(&text.concat());
}

#[test]
fn the_linter_rejects_unsafe_removals_and_a_bootstrap() {
    let remove = |member_id| Step::RemoveOldMember {
        member_id,
        peer_url: String::new(),
        members: 5,
        tolerance: 2,
    };
    let withdraw = || Step::RemoveMember {
        node: key("1"),
        member_id: id(&key("1")),
        why: Removal::Withdrawn,
    };
    let (mut few_new, mut few_old) = (joined(), joined());
    silence(&mut few_new, "2");
    silence(&mut few_new, "3");
    stop_old(&mut few_old, OLD[0]);
    stop_old(&mut few_old, OLD[1]);
    let start = Step::StartMembers {
        nodes: vec![key("1")],
    };
    let cases = [
        (joining(), joined(), remove(OLD[0])),
        (cutover(), joined(), remove(id(&key("2")))),
        (cutover(), few_new, remove(OLD[0])),
        (joining(), joined(), withdraw()),
        (withdrawal(), few_old, withdraw()),
        (joining(), prepared(false), start),
    ];
    let text = cases.map(|(desired, observed, step)| {
        let plan = Plan {
            steps: vec![step],
            blocked: Vec::new(),
        };
        let violations = lint(&desired, &observed, &plan);
        let why = violations[0].0.rsplit(": ").next().expect("a reason");
        format!("{why}\n")
    });
    expect![[r#"
        the user has not confirmed that the clients have moved
        its member belongs to a node
        the new members alone are not known to be a quorum
        only a destroy withdraws members, and only its own
        the old members alone are not known to be a quorum
        the members would form a cluster of their own
    "#]]
    .assert_eq(&text.concat());
}

#[test]
fn files_name_the_old_members_and_never_allow_a_bootstrap() {
    let plaintext = read(&Config {
        plaintext_client_port: 2479.into(),
        ..config("http")
    });
    let (tls, node) = (joining(), key("1"));
    let rendered = [
        files_to_join(
            &ClusterState::new(&tls, &joined()),
            &node,
            &tls.nodes[&node],
        ),
        files(
            &plaintext,
            &node,
            &plaintext.nodes[&node],
            InitialState::New,
        ),
    ];
    let words = [
        "initial-cluster:",
        "-state",
        "-urls",
        "allowed-hostname",
        "gateway",
        "Assert",
    ];
    let lines = rendered
        .iter()
        .flat_map(|files| files[..2].iter().flat_map(|file| file.content.lines()));
    let lines: Vec<&str> = lines
        .filter(|line| words.iter().any(|word| line.contains(word)))
        .collect();
    expect![[r#"
        initial-cluster: "etcd-k8s-1=https://10.0.1.11:2380,etcd-k8s-2=https://10.0.1.12:2380,etcd-k8s-3=https://10.0.1.13:2380,old-a1=https://10.0.2.1:2380,old-a2=https://10.0.2.2:2380,old-a3=https://10.0.2.3:2380"
        initial-cluster-state: existing
        listen-client-urls: "https://10.0.1.11:2379,https://127.0.0.1:2379"
        advertise-client-urls: "https://10.0.1.11:2379"
        listen-peer-urls: "https://10.0.1.11:2380"
        initial-advertise-peer-urls: "https://10.0.1.11:2380"
        enable-grpc-gateway: true
        AssertPathExists=|/var/lib/etcd/etcd-k8s-1/member/wal
        AssertPathExists=|/etc/etcd/etcd-k8s-1-joins
        initial-cluster: "etcd-k8s-1=http://10.0.1.11:2380,etcd-k8s-2=http://10.0.1.12:2380,etcd-k8s-3=http://10.0.1.13:2380"
        initial-cluster-state: existing
        listen-client-urls: "http://10.0.1.11:2479,https://10.0.1.11:2379,https://127.0.0.1:2379"
        advertise-client-urls: "https://10.0.1.11:2379,http://10.0.1.11:2479"
        listen-peer-urls: "http://10.0.1.11:2380"
        initial-advertise-peer-urls: "http://10.0.1.11:2380"
        enable-grpc-gateway: false
          allowed-hostname: [k8s.client.etcd.internal]
          allowed-hostname: [k8s.peer.etcd.internal]
        AssertPathExists=|/var/lib/etcd/etcd-k8s-1/member/wal
        AssertPathExists=|/etc/etcd/etcd-k8s-1-joins"#]].assert_eq(&lines.join("\n"));
}

#[test]
fn the_stages_cannot_be_skipped_or_reversed() {
    let (plain, finished) = (fixture::desired(3), cutover());
    let other = |edit: fn(&mut Desired)| joining().with(edit);
    let changes = vec![
        (plain.clone(), joining()),
        (joining(), plain.clone()),
        (finished.clone(), joining()),
        (joining(), other(|next| next.peer_port = 1)),
        (joining(), other(|next| next.version.minor = 6)),
        (joining(), other(|next| drop(next.nodes.pop_last()))),
        (
            joining(),
            other(|next| next.migration.plaintext_client_port = Some(1)),
        ),
        (joining(), finished.clone()),
        (finished.clone(), plain),
    ];
    let mut found = Problems::default();
    for (before, desired) in changes {
        check_change(&before, &desired.succeeding(&before), &mut found);
    }
    let mut observed = Observed::default();
    let mut host = bare(&finished, &key("1"));
    host.files
        .insert(format!("{}/member", names::HOME), FileFact::default());
    observed.hosts.insert(key("1"), Fact::Known(host));
    check_creation(&ClusterState::new(&finished, &observed), &mut found);
    expect![[r#"
        An existing cluster cannot join another
        The migration is not finished
        The old members have been removed
        peer_port cannot change while the old members remain
        version cannot change while the old members remain
        nodes cannot change while the old members remain
        plaintext_client_port needs join_endpoints without TLS
        clients_moved cannot be set before the members have joined
        /var/lib/etcd on 10.0.1.11 holds another member's data"#]]
    .assert_eq(&errors(&found).join("\n"));
}

#[test]
fn endpoints_must_be_distinct_urls_with_one_scheme() {
    let is_valid = |urls: &[&str]| {
        let endpoints = urls.iter().map(|url| (*url).to_owned());
        problems(&Config {
            join_endpoints: endpoints.collect(),
            ..fixture::config(3)
        })
        .is_empty()
    };
    assert!(is_valid(&[
        "https://a.example:2379",
        "https://[fd00::1]:2379"
    ]));
    for urls in [
        &[][..],
        &["10.0.2.1:2379"],
        &["https://10.0.2.1"],
        &["https://10.0.2.1:2379/"],
        &["https://fd00::1:2379"],
        &["http://127.0.0.1:2379"],
        &["http://localhost:2379"],
        &["https://a:1,https://b:1"],
        &["https://a:1", "https://a:1"],
        &["https://a:1", "http://b:1"],
    ] {
        assert!(!is_valid(urls), "{urls:?}");
    }
}
