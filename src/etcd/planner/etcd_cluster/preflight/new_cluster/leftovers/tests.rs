use super::*;
use crate::{
    etcd_cluster::{
        fixture::{config, desired, half_created, host, host_mut, key, read, run_check},
        state::cluster::ClusterState,
    },
    observation::{
        facts::{EtcdFact, FileFact, JournalFact},
        observed::Observed,
    },
};

/// Three hosts with leftovers of a creation on other ports. The hosts in `finished` recorded
/// quorum.
fn left(finished: &[&str]) -> Observed {
    let earlier = desired(3);
    let of = |key: &NodeKey| {
        let mut host = if finished.contains(&key.as_str()) {
            host(&earlier, key)
        } else {
            half_created(&earlier, key)
        };
        // Nothing responds on the new ports.
        host.etcd = None;
        host.journal = Some(JournalFact {
            id: earlier.id.clone(),
            fingerprint: earlier.fingerprint(),
            by: "ops".to_owned(),
            ..JournalFact::default()
        });
        (key.clone(), Fact::Known(host))
    };
    Observed::of(earlier.nodes.keys().map(of).collect())
}

fn with_ports() -> Desired {
    let mut config = config(3);
    config.client_port = 12379.into();
    read(&config)
}

/// The diagnostics for the given responses from the members of the earlier creation.
fn reported(desired: &Desired, observed: &Observed, etcd: &EtcdFact, wal: bool) -> String {
    let started: &[&str] = if wal { &["1", "2", "3"] } else { &[] };
    reported_with(desired, observed, etcd, started)
}

/// Like [`reported`], if only the members in `started` have a write-ahead log.
fn reported_with(
    desired: &Desired,
    observed: &Observed,
    etcd: &EtcdFact,
    started: &[&str],
) -> String {
    let left = leftovers(&ClusterState::new(desired, observed));
    let probes = left.iter().map(|left| {
        let mut host = HostFacts { etcd: Some(etcd.clone()), ..HostFacts::default() };
        let reach = left.reach(desired).expect("a member");
        if started.contains(&left.key.as_str()) {
            host.files.insert(reach.wal, FileFact::default());
        }
        (left.key.clone(), Fact::Known(host))
    });
    let mut view = View::of(desired.clone(), observed.clone());
    view.answers.leftover_members = probes.collect();
    let mut diagnostics = Diagnostics::default();
    check_leftovers(&view, &ClusterState::new(desired, observed), &mut diagnostics);
    let line = |diagnostic: model::Diagnostic| {
        let kind = if diagnostic.is_error() { "error" } else { "warning" };
        format!("{kind}: {} {}", diagnostic.summary, diagnostic.detail())
    };
    let lines: Vec<String> = diagnostics.0.into_iter().map(line).collect();
    lines.join("\n")
}

#[test]
fn keeps_leftovers_if_any_host_recorded_quorum() {
    let reported = reported(&with_ports(), &left(&["3"]), &EtcdFact::default(), true);
    assert!(
        reported.starts_with("error: An earlier creation of cluster k8s may hold data"),
        "{reported}"
    );
    assert!(
        reported.contains("node 3 (10.0.1.13) has a record that the cluster reached quorum"),
        "{reported}"
    );
    assert!(reported.contains("client_port 2379, peer_port 2380"), "{reported}");
    assert!(reported.contains("Nothing was changed."), "{reported}");
}

#[test]
fn keeps_leftovers_if_any_member_has_a_leader() {
    let leader = EtcdFact { reachable: true, leader_id: 7, ..EtcdFact::default() };
    let reported = reported(&with_ports(), &left(&[]), &leader, true);
    assert!(reported.contains("the member on node 1 (10.0.1.11) has a leader"), "{reported}");
}

#[test]
fn keeps_leftovers_if_a_majority_may_have_run() {
    let stopped = EtcdFact::default();
    let mut with_wiped_host = left(&[]);
    *host_mut(&mut with_wiped_host, "2") = HostFacts::default();
    for (observed, started) in [(left(&[]), &["1", "3"][..]), (with_wiped_host, &["1"][..])] {
        let reported = reported_with(&with_ports(), &observed, &stopped, started);
        assert!(
            reported.starts_with("error: An earlier creation of cluster k8s may hold data"),
            "{reported}"
        );
        let remedy = "systemctl stop etcd-k8s-1.service && mv /var/lib/etcd/etcd-k8s-1/* ";
        assert!(reported.contains(remedy), "{reported}");
    }
}

#[test]
fn warns_before_removing_leftovers_that_never_had_quorum() {
    let unresponsive = EtcdFact::default();
    let reported = reported_with(&with_ports(), &left(&[]), &unresponsive, &["1"]);
    assert!(
        reported.starts_with(
            "warning: Leftovers of an earlier creation of cluster k8s will be removed"
        ),
        "{reported}"
    );
    assert!(
        reported.contains("node 1 (10.0.1.11), node 2 (10.0.1.12), node 3 (10.0.1.13)"),
        "{reported}"
    );
}

#[test]
fn keeps_leftovers_if_a_host_cannot_be_checked() {
    let mut moved = config(3);
    moved.common.nodes.get_mut("3").expect("a node").host = "10.0.1.30".to_owned();
    let moved = read(&moved);
    let mut observed = left(&[]);
    let bare = crate::etcd_cluster::fixture::bare(&moved, &key("3"));
    *host_mut(&mut observed, "3") = bare;
    let unresponsive = EtcdFact::default();
    let started = reported(&moved, &observed, &unresponsive, true);
    assert!(started.contains("its peer \"3\" on 10.0.1.13 cannot be checked"), "{started}");
    let remedy = "systemctl stop etcd-k8s-1.service && mv /var/lib/etcd/etcd-k8s-1/* ";
    assert!(started.contains(remedy), "{started}");
    let never = reported(&moved, &observed, &unresponsive, false);
    assert!(never.starts_with("warning"), "{never}");
    let mut diagnostics = Diagnostics::default();
    run_check(check_leftovers, None, &moved, &observed, &mut diagnostics);
    assert!(diagnostics.has_errors(), "no member was queried");
}

#[test]
fn same_configuration_has_no_leftovers() {
    let desired = desired(3);
    assert_eq!(leftovers(&ClusterState::new(&desired, &left(&["3"]))), []);
    let reported = reported(&desired, &left(&["3"]), &EtcdFact::default(), true);
    assert_eq!(reported, "");
}

#[test]
fn finds_the_endpoint_of_a_leftover_member() {
    let left = leftovers(&ClusterState::new(&with_ports(), &left(&[])));
    let reach = left[1].reach(&with_ports()).expect("a member");
    assert_eq!(reach.endpoint, "https://127.0.0.1:2379");
    assert_eq!(reach.client_stem, "/etc/etcd/ssl/etcd-k8s-2-client");
    assert_eq!(reach.ca_path, "/etc/etcd/ssl/main-root_ca.crt");
    assert_eq!(reach.wal, "/var/lib/etcd/etcd-k8s-2/member/wal");
}
