use std::assert_matches;

use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Obstacle},
        fixture::{
            bare, crash_loop, desired, etcd_mut, file_mut, host, host_mut, id, key, lose_data,
            observed, planned, relist, role_of, silence, stop, without_quorum,
        },
        phases::members::update_peer_urls::peer_url_update,
        preflight,
        state::{
            cluster::ClusterState,
            inputs::membership::{Standing, standing},
            interrupted_join::manifests_before_step,
            network::peer_urls::update,
        },
    },
    lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
    observation::{
        facts::{CheckResult, Dial, PortFact},
        observed::Observed,
    },
};

const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-1-conf.yaml";

/// The changed configuration of a three-member cluster, and its hosts before the change.
fn changed(change: impl Fn(&mut Desired)) -> (Desired, Observed) {
    let before = desired(3);
    let mut configured = before.clone();
    change(&mut configured);
    (configured.with_previous(&before), observed(&before))
}

fn other_ports(desired: &mut Desired) {
    (desired.client_port, desired.peer_port) = (2479, 2480);
}

fn renamed(desired: &mut Desired) {
    for (key, node) in &mut desired.nodes {
        node.advertise = format!("db{key}.example");
    }
}

/// Simulates that a member runs at its new address.
fn arrive(desired: &Desired, observed: &mut Observed, node: &str) {
    let arrived = host(desired, &key(node));
    let etcd = host_mut(observed, node).etcd.take();
    *host_mut(observed, node) = arrived;
    host_mut(observed, node).etcd = etcd;
    enter(desired, observed, node);
}

/// Simulates that the member list has the member's new peer URL.
fn enter(desired: &Desired, observed: &mut Observed, node: &str) {
    let url = desired.peer_url(&desired.nodes[&key(node)]);
    relist(observed, |members| {
        let mut members = members.iter_mut();
        let member = members.find(|member| member.id == id(&key(node)));
        member.expect("a member").peer_urls = vec![url.clone()];
    });
}

fn check(desired: &Desired, observed: &Observed, expected: &Expect) {
    expected.assert_eq(&planned(desired, observed));
}

#[test]
fn members_change_ports_one_at_a_time() {
    let (desired, mut observed) = changed(other_ports);
    check(
        &desired,
        &observed,
        &expect![[r#"
            prepare the host of node 1
            prepare the host of node 2
            prepare the host of node 3
            set https://10.0.1.12:2480 as the peer URL of node 2
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            set https://10.0.1.13:2480 as the peer URL of node 3
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            set https://10.0.1.11:2480 as the peer URL of node 1
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
    for node in ["1", "2", "3"] {
        arrive(&desired, &mut observed, node);
    }
    check(&desired, &observed, &expect![[""]]);
}

#[test]
fn certificates_get_new_names_right_before_their_member_is_restarted() {
    let (desired, observed) = changed(renamed);
    check(
        &desired,
        &observed,
        &expect![[r#"
            issue the peer certificate of node 2
            issue the server certificate of node 2
            set https://db2.example:2380 as the peer URL of node 2
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            issue the peer certificate of node 3
            issue the server certificate of node 3
            set https://db3.example:2380 as the peer URL of node 3
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            issue the peer certificate of node 1
            issue the server certificate of node 1
            set https://db1.example:2380 as the peer URL of node 1
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
}

#[test]
fn certificates_drop_old_names_after_the_restart() {
    let mut before = desired(3);
    renamed(&mut before);
    let (configured, mut facts) = (desired(3).with_previous(&before), observed(&before));
    // The member was restarted with certificates for both names.
    arrive(&configured, &mut facts, "1");
    let certificates = &host_mut(&mut facts, "1").certificates;
    let names = &certificates["/etc/etcd/ssl/etcd-k8s-1-peer.crt"].dns_names;
    assert!(names.contains(&"db1.example".to_owned()), "{names:?}");
    let first = crate::etcd_cluster::phases::plan(&configured, &facts).steps.remove(0);
    assert_eq!(first.to_string(), "issue the peer certificate of node 1");
}

#[test]
fn member_is_not_readdressed_without_permission_to_update_it() {
    let (desired, mut observed) = changed(other_ports);
    etcd_mut(&mut observed, "2").permission = CheckResult::Failed("permission denied".to_owned());
    let plan = crate::etcd_cluster::phases::plan(&desired, &observed);
    let restarts = plan.steps.iter().filter(|step| step.disrupts());
    assert_eq!((restarts.count(), plan.blocked.len()), (0, 3), "{plan:?}");
}

#[test]
fn interrupted_change_is_resumed_or_rolled_back() {
    let (configured, mut observed) = changed(other_ports);
    enter(&configured, &mut observed, "2");
    // The new configuration is written, but the member still runs at its old address.
    let file = file_mut(&mut observed, "2", "/etc/etcd/etcd-k8s-2-conf.yaml");
    let arrived = host(&configured, &key("2"));
    *file = arrived.files["/etc/etcd/etcd-k8s-2-conf.yaml"].clone();
    check(
        &configured,
        &observed,
        &expect![[r#"
            prepare the host of node 1
            prepare the host of node 2
            prepare the host of node 3
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
            set https://10.0.1.13:2480 as the peer URL of node 3
            write configuration and units on node 3
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            set https://10.0.1.11:2480 as the peer URL of node 1
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
    check(
        &desired(3),
        &observed,
        &expect![[r#"
            set https://10.0.1.12:2380 as the peer URL of node 2
            write configuration and units on node 2
            restart node 2; the cluster keeps serving, unless another member fails
            wait until node 2 is healthy
        "#]],
    );
}

#[test]
fn stopped_member_is_recognized_by_its_old_or_new_peer_url() {
    let (configured, mut observed) = changed(other_ports);
    stop(&mut observed, "3");
    assert_eq!(role_of(&configured, &observed, "3"), "voter");
    arrive(&configured, &mut observed, "3");
    stop(&mut observed, "3");
    // The configuration is reverted.
    assert_eq!(role_of(&desired(3), &observed, "3"), "voter");
    // A host cannot pass its member off as another one.
    let text = file_mut(&mut observed, "1", CONFIGURATION).content.as_mut();
    let text = text.expect("a text");
    *text = text.replace("10.0.1.11:2380", "10.0.1.12:2380");
    silence(&mut observed, "1");
    let standing = standing(&desired(3), &observed, &key("1"));
    assert_matches!(standing, Standing::Voter(member) if member.id == id(&key("1")));
}

#[test]
fn joining_member_uses_the_current_peer_urls() {
    let (desired, mut observed) = changed(other_ports);
    arrive(&desired, &mut observed, "1");
    enter(&desired, &mut observed, "3");
    lose_data(&desired, &mut observed, "3");
    relist(&mut observed, |members| {
        members[2].is_learner = true;
        members[2].name.clear();
    });
    let files = crate::etcd_cluster::render::files_to_join(
        &ClusterState::new(&desired, &observed),
        &key("3"),
        &desired.nodes[&key("3")],
    );
    let line = files[0].content.lines().nth(1);
    assert_eq!(
        line,
        Some(
            "initial-cluster: \
             \"etcd-k8s-1=https://10.0.1.11:2480,etcd-k8s-2=https://10.0.1.12:2380,\
             etcd-k8s-3=https://10.0.1.13:2480\""
        )
    );
}

#[test]
fn refuses_ports_in_use_and_missing_addresses() {
    let diagnostics = |change: &dyn Fn(&mut Desired), edit_facts: &dyn Fn(&mut Observed)| {
        let before = desired(3);
        let (configured, mut observed) = changed(change);
        edit_facts(&mut observed);
        let mut view = View::of(configured, observed);
        view.before = Some(before);
        let found = preflight::check(CheckStage::Change, &view).0.into_iter();
        found
            .filter(model::Diagnostic::is_error)
            .map(|diagnostic| diagnostic.summary)
            .collect::<Vec<_>>()
    };
    assert_eq!(diagnostics(&other_ports, &|_| {}), [""; 0]);
    let taken = |observed: &mut Observed| {
        let fact = PortFact { claimed_by: "etcd_cluster/events".to_owned(), ..PortFact::default() };
        host_mut(observed, "2").ports.insert(2479, fact);
    };
    assert_eq!(
        diagnostics(&other_ports, &taken),
        ["Port 2479 on 10.0.1.12 belongs to etcd_cluster/events"]
    );
    let moved = |configured: &mut Desired| {
        let node = configured.nodes.get_mut(&key("3")).expect("a node");
        node.address = [10, 0, 9, 9].into();
    };
    assert_eq!(diagnostics(&moved, &|_| {}), ["Host 10.0.1.13 has no address 10.0.9.9"]);
    let directory_drift = |observed: &mut Observed| {
        host_mut(observed, "1")
            .dials
            .to_mut()
            .insert("10.0.1.12:2480".to_owned(), Dial::Unreachable("no answer".to_owned()));
    };
    assert_eq!(diagnostics(&other_ports, &directory_drift), ["Members would not reach each other"]);
}

#[test]
fn leader_transfers_leadership_before_it_is_readdressed() {
    let (desired, mut observed) = changed(other_ports);
    for node in ["2", "3"] {
        arrive(&desired, &mut observed, node);
        etcd_mut(&mut observed, node).leader_id = id(&key("1"));
    }
    check(
        &desired,
        &observed,
        &expect![[r#"
            prepare the host of node 1
            set https://10.0.1.11:2480 as the peer URL of node 1
            write configuration and units on node 1
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]],
    );
}

/// Records on the first host that `node` is about to get its new peer URL.
fn note(desired: &Desired, observed: &mut Observed, node: &str) {
    let step = update(&ClusterState::new(desired, observed), &key(node)).expect("a step");
    let (_, manifest) = manifests_before_step(&step, desired, observed, |_| false).swap_remove(0);
    host_mut(observed, "1").owner.as_mut().expect("an owner").manifest = manifest.to_json();
}

#[test]
fn peer_url_of_a_reverted_change_is_recognized_without_its_host() {
    let (configured, mut observed) = changed(other_ports);
    note(&configured, &mut observed, "2");
    enter(&configured, &mut observed, "2");
    *host_mut(&mut observed, "2") = bare(&configured, &key("2"));
    assert_eq!(role_of(&desired(3), &observed, "2"), "voter");
}

#[test]
fn without_quorum_a_member_starts_at_its_listed_peer_url() {
    let writes = |is_recorded_peer_url: bool| {
        let (desired, mut observed) = changed(other_ports);
        if is_recorded_peer_url {
            note(&desired, &mut observed, "2");
        }
        stop(&mut observed, "2");
        without_quorum(&mut observed);
        let steps = planned(&desired, &observed);
        let (before, _) = steps.split_once("start node 2\n").expect("it is started");
        before.contains("write configuration and units on node 2")
    };
    assert_eq!((writes(false), writes(true)), (false, true));
}

#[test]
fn member_with_a_new_port_is_not_mistaken_for_its_replacement() {
    let (before, mut observed) = changed(other_ports);
    note(&before, &mut observed, "2");
    enter(&before, &mut observed, "2");
    let mut configured = before.clone();
    configured.nodes.insert(key("2"), desired(4).nodes[&key("4")].clone());
    *host_mut(&mut observed, "2") = bare(&configured, &key("2"));
    assert_eq!(role_of(&configured.with_previous(&before), &observed, "2"), "absent");
}

#[test]
fn a_member_does_not_start_on_a_clone_while_the_original_listens() {
    let (desired, mut observed) = changed(|desired| {
        desired.nodes.get_mut(&key("3")).expect("a node").address = [10, 0, 2, 13].into();
    });
    let is_refused = |observed: &Observed| {
        let mut diagnostics = Diagnostics::default();
        refuse_duplicates(&ClusterState::new(&desired, observed), &mut diagnostics);
        diagnostics.has_errors()
    };
    host_mut(&mut observed, "1").dials.to_mut().insert("10.0.1.13:2380".to_owned(), Dial::Accepted);
    assert!(!is_refused(&observed), "the machine still has that address");
    host_mut(&mut observed, "3").addresses = vec!["10.0.2.13".to_owned()];
    assert!(is_refused(&observed));
    host_mut(&mut observed, "1").dials.to_mut().clear();
    assert!(!is_refused(&observed));
}

#[test]
fn no_peer_url_changes_without_the_member_list() {
    let (desired, mut observed) = changed(other_ports);
    relist(&mut observed, Vec::clear);
    let state = ClusterState::new(&desired, &observed);
    let node = Location::of(&desired, &key("2"));
    assert_eq!(
        peer_url_update(&state, &key("2")).err(),
        Some(Blocker::CannotUpdatePeerUrl { node, why: Obstacle::NoMemberList })
    );
}

#[test]
fn a_new_name_for_clients_is_checked_before_the_restarts() {
    let (desired, mut facts) = changed(|desired| {
        desired.nodes.get_mut(&key("2")).expect("a node").client_advertise =
            Some("db2.example".to_owned());
    });
    host_mut(&mut facts, "1").unresolved = vec!["db2.example".to_owned()];
    let mut view = View::of(desired, facts.clone());
    view.answers.port_probes = Some(facts);
    let mut found = Diagnostics::default();
    warn(&view, &ClusterState::new(&view.desired, &view.observed), &mut found);
    assert!(
        found.iter().any(|one| one.cause.contains("does not resolve on 10.0.1.11")),
        "{found:?}"
    );
}

fn with_client_network(desired: &mut Desired) {
    for (last, node) in (1..).zip(desired.nodes.values_mut()) {
        node.client_address = Some([10, 88, 0, last].into());
        node.client_advertise = Some(format!("10.88.0.{last}"));
    }
}

#[test]
fn members_that_cannot_bind_their_client_address_get_new_files_without_a_quorum() {
    let before = desired(3).with(with_client_network);
    let mut facts = observed(&before);
    for (node, address) in [("2", "10.0.1.12"), ("3", "10.0.1.13")] {
        host_mut(&mut facts, node).addresses = vec![address.to_owned()];
        crash_loop(&mut facts, node);
    }
    without_quorum(&mut facts);
    let steps = planned(&desired(3).with_previous(&before), &facts);
    let (first, _) = steps.split_once("wait until").expect("a wait for the quorum");
    for node in ["2", "3"] {
        assert!(
            first.contains(&format!("write configuration and units on node {node}")),
            "{steps}"
        );
    }
}

#[test]
fn a_reverted_client_address_stays_in_the_certificate_until_its_member_restarts() {
    let moved = desired(3).with(with_client_network).with_previous(&desired(3));
    let steps = planned(&desired(3), &observed(&moved));
    let (first, _) = steps.split_once("restart node").expect("a restart");
    assert_eq!(first.matches("issue the server certificate").count(), 1, "{steps}");
}
