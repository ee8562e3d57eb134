use expect_test::expect;

use super::super::{
    fixture::{bare, manifest, pair, pair_hosts, stop, two},
    plan, wave,
};
use super::*;
use crate::{
    etcd_step_ca::fixture::{describe_plan, key, read},
    lifecycle::on_hosts::OnHostsExt as _,
    observation::facts::{CheckResult, Fact},
};

fn second() -> NodeKey {
    NodeKey::parse("2").expect("a key")
}

/// Checks the drift, steps and blockers with `active` as the active node, after `change` has edited
/// the facts.
fn check(
    active: &str,
    change: impl Fn(&mut HostFacts, &mut HostFacts),
    expected: &expect_test::Expect,
) {
    let mut config = two();
    config.active_node = active.into();
    let [mut first, mut second] = pair_hosts();
    change(&mut first, &mut second);
    expected.assert_eq(&describe_plan(&read(&config), &pair(first, second)));
}

#[test]
fn a_standby_in_sync_needs_no_steps() {
    check("1", |_, _| {}, &expect![[""]]);
}

#[test]
fn a_new_standby_gets_the_keys_after_the_binaries() {
    check(
        "1",
        |_, second| *second = bare(),
        &expect![[r#"
            drift: node 2 (10.0.1.20): /etc/systemd/system/step-ca.service is missing
            drift: node 2 (10.0.1.20): /opt/step-ca/0.31.0/step-ca is missing
            drift: node 2 (10.0.1.20): /opt/step/0.31.1/step is missing
            drift: node 2 (10.0.1.20): the keys have not been copied from node 1 (10.0.1.10)
            prepare the host of node 2
            install step-ca and step on node 2
            copy the CA's keys from node 1 to node 2, encrypted end to end
            write the CA's configuration on node 2
            write the systemd unit on node 2
            make node 2 a standby"#]],
    );
}

#[test]
fn keys_that_differ_from_the_active_node_are_copied_again() {
    let change = |_: &mut HostFacts, second: &mut HostFacts| {
        let ca = second.ca.as_mut().expect("a CA");
        ca.parts.insert("intermediate".to_owned(), "other".to_owned());
    };
    check(
        "1",
        change,
        &expect![[r#"
            drift: node 2 (10.0.1.20): the intermediate differs from the one on node 1 (10.0.1.10)
            prepare the host of node 2
            copy the CA's keys from node 1 to node 2, encrypted end to end
            write the CA's configuration on node 2
            make node 2 a standby"#]],
    );
    let torn = |_: &mut HostFacts, second: &mut HostFacts| {
        let ca = second.ca.as_mut().expect("a CA");
        ca.signing = CheckResult::Failed("the password does not open the key".to_owned());
    };
    check(
        "1",
        torn,
        &expect![[r#"
            drift: node 2 (10.0.1.20): the CA failed a test signature: the password does not open the key
            prepare the host of node 2
            copy the CA's keys from node 1 to node 2, encrypted end to end
            write the CA's configuration on node 2
            make node 2 a standby"#]],
    );
    let forgetful = |first: &mut HostFacts, _: &mut HostFacts| {
        let ca = first.ca.as_mut().expect("a CA");
        ca.consumers = vec!["k8s".to_owned()];
    };
    check(
        "1",
        forgetful,
        &expect![[r#"
            drift: node 2 (10.0.1.20): the list of clusters and clients differs from the one on node 1 (10.0.1.10)
            prepare the host of node 2
            copy the CA's keys from node 1 to node 2, encrypted end to end
            write the CA's configuration on node 2
            make node 2 a standby"#]],
    );
}

#[test]
fn the_new_active_node_signs_before_the_old_one_stops() {
    check(
        "2",
        |_, _| {},
        &expect![[r#"
            drift: node 1 (10.0.1.10): the node still signs, but node 2 (10.0.1.20) is the active node
            drift: node 2 (10.0.1.20): the node is a standby, but it is configured as active_node
            drift: node 2 (10.0.1.20): unit step-ca.service is not enabled
            drift: node 2 (10.0.1.20): unit step-ca.service is stopped
            enable the systemd unit on node 2
            start step-ca on node 2
            wait until step-ca on node 2 responds
            make node 2 the active node
            make node 1 a standby"#]],
    );
    let mut config = two();
    config.active_node = "2".into();
    let desired = read(&config);
    let [first, second] = pair_hosts();
    let (steps, _) = plan(&desired, &pair(first, second));
    let (last, now) = steps.split_last().expect("steps");
    assert_eq!(*last, super::super::Step::StandBy { node: key() });
    assert_eq!(wave(&desired, &steps), now);
    assert_eq!(wave(&desired, &steps[steps.len() - 1..]), std::slice::from_ref(last));
}

#[test]
fn fails_over_without_a_lost_node_and_demotes_it_on_return() {
    let mut config = two();
    let [_, second_host] = pair_hosts();
    let lost = Fact::Unknown("connection timed out".to_owned());
    let mut observed = pair(bare(), second_host);
    observed.hosts.insert(key(), lost);
    assert_eq!(
        read(&config).status(&observed),
        "node 1 (10.0.1.10) is unreachable; node 2 (10.0.1.20) has its keys: give node 1 another \
         host, or set active_node = \"2\", and apply"
    );
    config.active_node = "2".into();
    expect![[r#"
        drift: node 2 (10.0.1.20): the node is a standby, but it is configured as active_node
        drift: node 2 (10.0.1.20): unit step-ca.service is not enabled
        drift: node 2 (10.0.1.20): unit step-ca.service is stopped
        enable the systemd unit on node 2
        start step-ca on node 2
        wait until step-ca on node 2 responds
        make node 2 the active node"#]]
    .assert_eq(&describe_plan(&read(&config), &observed));
    // Both nodes consider themselves active.
    let both = |_: &mut HostFacts, second: &mut HostFacts| {
        *second = pair_hosts()[0].clone();
    };
    check(
        "2",
        both,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the node still signs, but node 2 (10.0.1.20) is the active node
            make node 1 a standby"#]],
    );
}

#[test]
fn an_active_node_without_keys_gets_them_from_a_standby() {
    let lose = |first: &mut HostFacts, _: &mut HostFacts| {
        let machine = bare();
        *first = machine;
    };
    check(
        "1",
        lose,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
            drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0/step-ca is missing
            drift: node 1 (10.0.1.10): /opt/step/0.31.1/step is missing
            drift: node 1 (10.0.1.10): the keys have not been copied from node 2 (10.0.1.20)
            drift: node 1 (10.0.1.10): unit step-ca.service is not enabled
            drift: node 1 (10.0.1.10): unit step-ca.service is stopped
            prepare the host of node 1
            install step-ca and step on node 1
            copy the CA's keys from node 2 to node 1, encrypted end to end
            write the CA's configuration on node 1
            write the systemd unit on node 1
            enable the systemd unit on node 1
            start step-ca on node 1
            wait until step-ca on node 1 responds"#]],
    );
    let key_lost = |first: &mut HostFacts, _: &mut HostFacts| {
        let ca = first.ca.as_mut().expect("a CA");
        ca.lost = vec!["/etc/step-ca/secrets/intermediate_ca_key".to_owned()];
        stop(first);
    };
    check(
        "1",
        key_lost,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/step-ca/secrets/intermediate_ca_key is missing
            drift: node 1 (10.0.1.10): unit step-ca.service is stopped
            prepare the host of node 1
            copy the CA's keys from node 2 to node 1, encrypted end to end
            write the CA's configuration on node 1
            start step-ca on node 1
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn a_ca_without_any_copy_is_lost() {
    let lose = |first: &mut HostFacts, second: &mut HostFacts| {
        *first = bare();
        *second = bare();
    };
    check(
        "1",
        lose,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the CA in /etc/step-ca is missing
            drift: node 2 (10.0.1.20): /etc/systemd/system/step-ca.service is missing
            drift: node 2 (10.0.1.20): /opt/step-ca/0.31.0/step-ca is missing
            drift: node 2 (10.0.1.20): /opt/step/0.31.1/step is missing
            prepare the host of node 2
            install step-ca and step on node 2
            write the systemd unit on node 2
            make node 2 a standby
            blocked: node 1 (10.0.1.10): the CA in /etc/step-ca is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
}

#[test]
fn the_newest_keys_are_those_of_the_node_that_signs() {
    let desired = read(&two());
    let [first, second_host] = pair_hosts();
    let of = |first: &HostFacts, second: &HostFacts| {
        source(&desired, &pair(first.clone(), second.clone())).cloned()
    };
    assert_eq!(of(&first, &second_host), Some(key()));
    let stands_by = |host: &HostFacts, signs| {
        let mut host = host.clone();
        let mut owner = manifest(&desired, "");
        owner.manifest = owner.manifest.replace("\"signs\":true", &format!("\"signs\":{signs}"));
        host.owner = Some(owner);
        host
    };
    let moved = of(&stands_by(&first, false), &stands_by(&second_host, true));
    assert_eq!(moved, Some(second()));
    assert_eq!(of(&bare(), &bare()), None);
}

#[test]
fn a_returning_node_gets_the_consumer_list_of_its_successor() {
    let [first, _] = pair_hosts();
    let both_sign = pair(first.clone(), first);
    let back = Desired { former_active: Some(second()), ..read(&two()) };
    assert_eq!(source(&back, &both_sign), Some(&second()));
}

#[test]
fn a_running_ca_with_damaged_keys_is_not_ready() {
    let [mut first, second] = pair_hosts();
    first.ca.as_mut().expect("a CA").signing = CheckResult::Failed("wrong password".to_owned());
    assert_eq!(
        read(&two()).status(&pair(first, second)),
        "step-ca on node 1 (10.0.1.10) will not start again: wrong password"
    );
}
