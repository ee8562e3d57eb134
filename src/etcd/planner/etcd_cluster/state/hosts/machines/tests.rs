use expect_test::expect;
use formats::unit_state::ActiveState;

use super::*;
use crate::etcd_cluster::{
    findings::drift::drift,
    fixture::{desired, host, host_mut, key, lose, observed, plan, planned, unit_mut},
    state::cluster::ClusterState,
};

/// The errors for three members after a change of facts.
fn errors(change: impl Fn(&Desired, &mut Observed)) -> Vec<String> {
    let desired = desired(3);
    let before = observed(&desired);
    let mut now = before.clone();
    change(&desired, &mut now);
    let mut diagnostics = Diagnostics::default();
    check_machines(&ClusterState::new(&desired, &now), &before, &mut diagnostics);
    let line = |diagnostic: model::Diagnostic| {
        assert!(diagnostic.is_error() && diagnostic.detail().ends_with("Nothing was changed."));
        format!("{}: {}", diagnostic.path.dotted(), diagnostic.detail())
    };
    diagnostics.0.into_iter().map(line).collect()
}

#[test]
fn accepts_members_on_their_own_machines() {
    assert_eq!(errors(|_, _| {}), [""; 0]);
    // Missing facts cause no error.
    let unresponsive = errors(|_, observed| {
        lose(observed, "1");
        host_mut(observed, "2").machine_id.clear();
        host_mut(observed, "2").addresses.clear();
    });
    assert_eq!(unresponsive, [""; 0]);
}

/// The user exchanged the hosts of two nodes and left their addresses.
fn swap(desired: &Desired, observed: &mut Observed) {
    *host_mut(observed, "2") = host(desired, &key("3"));
    *host_mut(observed, "3") = host(desired, &key("2"));
}

#[test]
fn rejects_swapped_hosts() {
    let lines = errors(swap);
    assert_eq!(lines.len(), 2);
    let line = "nodes.2.host: It has the member of node \"3\". ";
    assert!(lines[0].starts_with(line), "{lines:?}");
    let desired = desired(3);
    let mut facts = observed(&desired);
    swap(&desired, &mut facts);
    assert_eq!(plan(&desired, &facts).steps, []);
    expect_test::expect![[r#"
        blocked: node 2 (10.0.1.12) is on the wrong machine: it has the member of node "3"
        blocked: node 3 (10.0.1.13) is on the wrong machine: it has the member of node "2"
    "#]]
    .assert_eq(&planned(&desired, &facts));
    // Drift reports only this, and not the files that the wrong machine lacks.
    expect_test::expect![[r#"
        node 2 (10.0.1.12) is on the wrong machine: it has the member of node "3"
        node 3 (10.0.1.13) is on the wrong machine: it has the member of node "2""#]]
    .assert_eq(&drift(&ClusterState::new(&desired, &facts)).join("\n"));
}

#[test]
fn rejects_two_nodes_on_one_machine() {
    let twins = |desired: &Desired, facts: &mut Observed| {
        *host_mut(facts, "3") = host(desired, &key("2"));
        // A machine without a manifest.
        host_mut(facts, "3").owner = None;
        for node in ["2", "3"] {
            host_mut(facts, node).addresses = vec!["10.0.1.12".to_owned(), "10.0.1.13".to_owned()];
        }
    };
    let lines = errors(twins);
    assert_eq!(lines.len(), 1);
    let line = "nodes.3.host: It is also the machine of node \"2\" (machine id machine-2)";
    assert!(lines[0].starts_with(line), "{lines:?}");
    let desired = desired(3);
    let mut facts = observed(&desired);
    twins(&desired, &mut facts);
    assert_eq!(plan(&desired, &facts).steps, []);
}

#[test]
fn rejects_clones_with_the_command_to_regenerate_the_id() {
    let cloned = |_: &Desired, facts: &mut Observed| {
        host_mut(facts, "3").machine_id = "machine-2".to_owned();
        host_mut(facts, "3").owner = None;
    };
    let desired = desired(3);
    let mut facts = observed(&desired);
    cloned(&desired, &mut facts);
    let mut diagnostics = Diagnostics::default();
    check_machines(&ClusterState::new(&desired, &facts), &observed(&desired), &mut diagnostics);
    let reported = diagnostics.0.pop().expect("a problem");
    expect_test::expect![[r#"
        Hosts 10.0.1.12 and 10.0.1.13 have the same machine id
        The hosts are clones of one disk: /etc/machine-id is machine-2 on both. systemd, DHCP and this provider identify machines by this ID. Nothing was changed.
        Hint: Run `rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup && reboot` as root on 10.0.1.13. Only one clone may keep the ID."#]].assert_eq(&format!("{}\n{}", reported.summary, reported.detail()));
    assert_eq!(diagnostics.0, []);
    expect_test::expect![[r#"
        blocked: node 3 (10.0.1.13) is on the wrong machine: it is a clone of the machine of node "2", with the same /etc/machine-id
    "#]].assert_eq(&planned(&desired, &facts));
}

#[test]
fn rejects_a_changed_machine() {
    let lines = errors(|_, observed| {
        host_mut(observed, "2").machine_id = "machine-9".to_owned();
        host_mut(observed, "2").owner = None;
    });
    let line = "nodes.2.host: Its machine id is machine-9, but the node's machine had machine-2,";
    assert!(lines.len() == 1 && lines[0].starts_with(line), "{lines:?}");
    // The node's manifest takes precedence over the machine ID.
    let renewed = errors(|_, observed| host_mut(observed, "2").machine_id = "machine-9".to_owned());
    assert_eq!(renewed, [""; 0]);
}

#[test]
fn remembers_the_machine_of_an_unreachable_host() {
    let desired = desired(3);
    let known = observed(&desired);
    let mut unreachable = known.clone();
    lose(&mut unreachable, "2");
    let unreachable =
        unreachable.with_last_known_machines(&known).with_last_known_machines(&Observed::default());
    assert_eq!(unreachable.machine(&key("2")), Some("machine-2"));
    let stored = Observed::load(&unreachable.store()).expect("ours").expect("facts");
    let mut other = known.clone();
    host_mut(&mut other, "2").machine_id = "machine-9".to_owned();
    host_mut(&mut other, "2").owner = None;
    let mut diagnostics = Diagnostics::default();
    check_machines(&ClusterState::new(&desired, &other), &stored, &mut diagnostics);
    assert_eq!(diagnostics.0.len(), 1, "{diagnostics:?}");
    // A refresh that observes the host accepts it as the node's machine.
    let facts = other.clone().with_last_known_machines(&stored);
    assert_eq!(facts.machine(&key("2")), Some("machine-9"));
}

#[test]
fn rejects_a_host_without_the_address_of_its_member() {
    let lines = errors(|_, observed| {
        host_mut(observed, "2").owner = None;
        host_mut(observed, "2").addresses = vec!["10.0.1.14".to_owned()];
    });
    let line = "nodes.2.host: It has no address 10.0.1.12 (it has 10.0.1.14).";
    assert!(lines.len() == 1 && lines[0].starts_with(line), "{lines:?}");
}

#[test]
fn a_lost_address_or_a_copied_machine_id_does_not_block_repairs() {
    let change = |_: &Desired, facts: &mut Observed| {
        host_mut(facts, "3").addresses = vec!["10.0.1.14".to_owned()];
        host_mut(facts, "3").etcd = None;
        host_mut(facts, "1").machine_id = "machine-2".to_owned();
        unit_mut(facts, "2").active_state = ActiveState::Inactive;
    };
    let desired = desired(3);
    let mut facts = observed(&desired);
    change(&desired, &mut facts);
    let mut diagnostics = Diagnostics::default();
    check_machines(&ClusterState::new(&desired, &facts), &facts.clone(), &mut diagnostics);
    assert!(diagnostics.0.is_empty(), "{diagnostics:?}");
    let steps = plan(&desired, &facts).sentences();
    assert!(steps.contains(&"start node 2".to_owned()), "{steps:?}");
}

#[test]
fn explains_how_to_clear_the_files_of_a_reverted_node() {
    let is_reported = |other: &str| {
        let (configured, before) = (desired(4), observed(&desired(3)));
        let (mut now, mut diagnostics) = (observed(&configured), Diagnostics::default());
        *host_mut(&mut now, "4") = host(&desired(5), &key(other));
        check_machines(&ClusterState::new(&configured, &now), &before, &mut diagnostics);
        diagnostics.0[0].detail().contains("leave etcd_cluster/k8s")
    };
    assert!(is_reported("5"));
    assert!(!is_reported("3"), "that is the host of a member");
}
