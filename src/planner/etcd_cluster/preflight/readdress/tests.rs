use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            bare, desired, etcd_mut, file_mut, host, host_mut, id, key, lose_data, observed,
            planned, relist, silence, stands, stop, without_quorum,
        },
        preflight,
        state::{
            interrupted_join::notes_before,
            membership::{Standing, standing},
            peer_urls::update,
        },
    },
    lifecycle::check::Stage,
    observation::facts::PortFact,
};

const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-1-conf.yaml";

/// A cluster of three after a change of its configuration, and its hosts before it.
fn changed(change: impl Fn(&mut Desired)) -> (Desired, Observed) {
    let before = desired(3);
    let mut wanted = before.clone();
    change(&mut wanted);
    (wanted.succeeding(&before), observed(&before))
}

fn other_ports(wanted: &mut Desired) {
    (wanted.client_port, wanted.peer_port) = (2479, 2480);
}

fn renamed(wanted: &mut Desired) {
    for (key, node) in &mut wanted.nodes {
        node.advertise = format!("db{key}.example");
    }
}

/// The member of a node has come to where it should be.
fn arrive(wanted: &Desired, seen: &mut Observed, node: &str) {
    let arrived = host(wanted, &key(node));
    let etcd = host_mut(seen, node).etcd.take();
    *host_mut(seen, node) = arrived;
    host_mut(seen, node).etcd = etcd;
    enter(wanted, seen, node);
}

/// The member list has its new peer URL.
fn enter(wanted: &Desired, seen: &mut Observed, node: &str) {
    let url = wanted.peer_url(&wanted.nodes[&key(node)]);
    relist(seen, |members| {
        let mut members = members.iter_mut();
        let member = members.find(|member| member.id == id(&key(node)));
        member.expect("a member").peer_urls = vec![url.clone()];
    });
}

fn check(wanted: &Desired, seen: &Observed, expected: &Expect) {
    expected.assert_eq(&planned(wanted, seen));
}

#[test]
fn members_get_other_ports_one_after_the_other() {
    let (wanted, mut seen) = changed(other_ports);
    check(
        &wanted,
        &seen,
        &expect![[r#"
        prepare the host of 1
        prepare the host of 2
        prepare the host of 3
        enter https://10.0.1.12:2480 as the peer URL of 2
        write configuration and units on 2
        restart 2; 0 further failures tolerated meanwhile
        wait until 2 is healthy
        enter https://10.0.1.13:2480 as the peer URL of 3
        write configuration and units on 3
        restart 3; 0 further failures tolerated meanwhile
        wait until 3 is healthy
        enter https://10.0.1.11:2480 as the peer URL of 1
        write configuration and units on 1
        move leadership from 1 to 2
        restart 1; 0 further failures tolerated meanwhile
        wait until 1 is healthy
    "#]],
    );
    for node in ["1", "2", "3"] {
        arrive(&wanted, &mut seen, node);
    }
    check(&wanted, &seen, &expect![[""]]);
}

#[test]
fn certificates_get_new_names_right_before_their_member_is_restarted() {
    let (wanted, seen) = changed(renamed);
    check(
        &wanted,
        &seen,
        &expect![[r#"
        issue the peer certificate of 2
        issue the server certificate of 2
        enter https://db2.example:2380 as the peer URL of 2
        write configuration and units on 2
        restart 2; 0 further failures tolerated meanwhile
        wait until 2 is healthy
        issue the peer certificate of 3
        issue the server certificate of 3
        enter https://db3.example:2380 as the peer URL of 3
        write configuration and units on 3
        restart 3; 0 further failures tolerated meanwhile
        wait until 3 is healthy
        issue the peer certificate of 1
        issue the server certificate of 1
        enter https://db1.example:2380 as the peer URL of 1
        write configuration and units on 1
        move leadership from 1 to 2
        restart 1; 0 further failures tolerated meanwhile
        wait until 1 is healthy
    "#]],
    );
}

#[test]
fn certificates_lose_former_names_when_the_member_has_arrived() {
    let mut before = desired(3);
    renamed(&mut before);
    let (wanted, mut seen) = (desired(3).succeeding(&before), observed(&before));
    // It was restarted with certificates for both.
    arrive(&wanted, &mut seen, "1");
    let certificates = &host_mut(&mut seen, "1").certificates;
    let names = &certificates["/etc/etcd/ssl/etcd-k8s-1-peer.crt"].dns_names;
    assert!(names.contains(&"db1.example".to_owned()), "{names:?}");
    let first = crate::etcd_cluster::plan(&wanted, &seen).steps.remove(0);
    assert_eq!(first.to_string(), "issue the peer certificate of node 1");
}

#[test]
fn nobody_goes_elsewhere_whom_etcd_does_not_let_say_so() {
    let (wanted, mut seen) = changed(other_ports);
    "permission denied".clone_into(&mut etcd_mut(&mut seen, "2").denied);
    let plan = crate::etcd_cluster::plan(&wanted, &seen);
    let restarts = plan.steps.iter().filter(|step| step.disrupts());
    assert_eq!((restarts.count(), plan.blocked.len()), (0, 3), "{plan:?}");
}

#[test]
fn a_change_that_was_cut_off_is_gone_on_with_or_taken_back() {
    let (wanted, mut seen) = changed(other_ports);
    enter(&wanted, &mut seen, "2");
    // Its file is written, and it still runs where it was.
    let file = file_mut(&mut seen, "2", "/etc/etcd/etcd-k8s-2-conf.yaml");
    let arrived = host(&wanted, &key("2"));
    *file = arrived.files["/etc/etcd/etcd-k8s-2-conf.yaml"].clone();
    check(
        &wanted,
        &seen,
        &expect![[r#"
        prepare the host of 1
        prepare the host of 2
        prepare the host of 3
        restart 2; 0 further failures tolerated meanwhile
        wait until 2 is healthy
        enter https://10.0.1.13:2480 as the peer URL of 3
        write configuration and units on 3
        restart 3; 0 further failures tolerated meanwhile
        wait until 3 is healthy
        enter https://10.0.1.11:2480 as the peer URL of 1
        write configuration and units on 1
        move leadership from 1 to 2
        restart 1; 0 further failures tolerated meanwhile
        wait until 1 is healthy
    "#]],
    );
    check(
        &desired(3),
        &seen,
        &expect![[r#"
        enter https://10.0.1.12:2380 as the peer URL of 2
        write configuration and units on 2
        restart 2; 0 further failures tolerated meanwhile
        wait until 2 is healthy
    "#]],
    );
}

#[test]
fn a_member_that_is_down_is_known_by_where_it_was_and_where_it_was_to_be() {
    let (wanted, mut seen) = changed(other_ports);
    stop(&mut seen, "3");
    assert_eq!(stands(&wanted, &seen, "3"), "voter");
    arrive(&wanted, &mut seen, "3");
    stop(&mut seen, "3");
    // The configuration is as it was again.
    assert_eq!(stands(&desired(3), &seen, "3"), "voter");
    // A host cannot pass its member for another one.
    let text = file_mut(&mut seen, "1", CONFIGURATION).content.as_mut();
    let text = text.expect("a text");
    *text = text.replace("10.0.1.11:2380", "10.0.1.12:2380");
    silence(&mut seen, "1");
    let standing = standing(&desired(3), &seen, &key("1"));
    assert!(
        matches!(standing, Standing::Voter(member) if member.id == id(&key("1"))),
        "{standing:?}"
    );
}

#[test]
fn one_that_joins_meanwhile_finds_the_others_where_they_are() {
    let (wanted, mut seen) = changed(other_ports);
    arrive(&wanted, &mut seen, "1");
    enter(&wanted, &mut seen, "3");
    lose_data(&wanted, &mut seen, "3");
    relist(&mut seen, |members| {
        members[2].is_learner = true;
        members[2].name.clear();
    });
    let files =
        crate::etcd_cluster::files_to_join(&wanted, &seen, &key("3"), &wanted.nodes[&key("3")]);
    let line = files[0].content.lines().nth(1);
    assert_eq!(
        line,
        Some(
            "initial-cluster: \"etcd-k8s-1=https://10.0.1.11:2480,etcd-k8s-2=https://10.0.1.12:2380,\
             etcd-k8s-3=https://10.0.1.13:2480\""
        )
    );
}

#[test]
fn ports_of_others_and_addresses_that_a_host_lacks_are_refused() {
    let told = |change: &dyn Fn(&mut Desired), see: &dyn Fn(&mut Observed)| {
        let before = desired(3);
        let (wanted, mut seen) = changed(change);
        see(&mut seen);
        let mut view = preflight::View::of(wanted, seen);
        view.before = Some(before);
        let problems = preflight::check(Stage::Change, &view).0.into_iter();
        problems
            .filter(|problem| problem.is_error)
            .map(|problem| problem.summary)
            .collect::<Vec<_>>()
    };
    assert_eq!(told(&other_ports, &|_| {}), [""; 0]);
    let taken = |seen: &mut Observed| {
        let fact = PortFact {
            claimed_by: "etcd_cluster/events".to_owned(),
            ..PortFact::default()
        };
        host_mut(seen, "2").ports.insert(2479, fact);
    };
    assert_eq!(
        told(&other_ports, &taken),
        ["Port 2479 on 10.0.1.12 belongs to etcd_cluster/events"]
    );
    let moved = |wanted: &mut Desired| {
        let node = wanted.nodes.get_mut(&key("3")).expect("a node");
        node.address = [10, 0, 9, 9].into();
    };
    assert_eq!(
        told(&moved, &|_| {}),
        ["Host 10.0.1.13 has no address 10.0.9.9"]
    );
    let shut = |seen: &mut Observed| {
        let cut_off = &mut host_mut(seen, "1").cut_off;
        cut_off.insert("10.0.1.12:2480".to_owned(), "no answer".to_owned());
    };
    assert_eq!(
        told(&other_ports, &shut),
        ["Members would not reach each other"]
    );
}

#[test]
fn a_leader_hands_over_before_it_goes_elsewhere() {
    let (wanted, mut seen) = changed(other_ports);
    for node in ["2", "3"] {
        arrive(&wanted, &mut seen, node);
        etcd_mut(&mut seen, node).leader_id = id(&key("1"));
    }
    check(
        &wanted,
        &seen,
        &expect![[r#"
        prepare the host of 1
        enter https://10.0.1.11:2480 as the peer URL of 1
        write configuration and units on 1
        move leadership from 1 to 2
        restart 1; 0 further failures tolerated meanwhile
        wait until 1 is healthy
    "#]],
    );
}

/// The first host writes down what it does before `node` gets its new peer URL.
fn note(wanted: &Desired, seen: &mut Observed, node: &str) {
    let step = update(wanted, seen, &key(node)).expect("a step");
    let (_, manifest) = notes_before(&step, wanted, seen, |_| false).swap_remove(0);
    host_mut(seen, "1")
        .owner
        .as_mut()
        .expect("an owner")
        .manifest = manifest.to_json();
}

#[test]
fn an_entry_of_a_change_that_was_taken_back_is_known_without_its_host() {
    let (wanted, mut seen) = changed(other_ports);
    note(&wanted, &mut seen, "2");
    enter(&wanted, &mut seen, "2");
    *host_mut(&mut seen, "2") = bare(&wanted, &key("2"));
    assert_eq!(stands(&desired(3), &seen, "2"), "voter");
}

#[test]
fn without_a_quorum_a_member_starts_where_the_list_has_it() {
    let writes = |is_entered: bool| {
        let (wanted, mut seen) = changed(other_ports);
        if is_entered {
            note(&wanted, &mut seen, "2");
        }
        stop(&mut seen, "2");
        without_quorum(&mut seen);
        let steps = planned(&wanted, &seen);
        let (before, _) = steps.split_once("start node 2\n").expect("it is started");
        before.contains("write configuration and units on node 2")
    };
    assert_eq!((writes(false), writes(true)), (false, true));
}

#[test]
fn a_member_that_got_another_port_is_not_taken_for_its_successor() {
    let (before, mut seen) = changed(other_ports);
    note(&before, &mut seen, "2");
    enter(&before, &mut seen, "2");
    let mut wanted = before.clone();
    wanted
        .nodes
        .insert(key("2"), desired(4).nodes[&key("4")].clone());
    *host_mut(&mut seen, "2") = bare(&wanted, &key("2"));
    assert_eq!(stands(&wanted.succeeding(&before), &seen, "2"), "absent");
}
