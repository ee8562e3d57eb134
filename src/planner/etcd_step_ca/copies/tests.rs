use expect_test::expect;

use super::super::{
    fixture::{bare, manifest, pair, pair_hosts, stop, two},
    plan, status, wave,
};
use super::*;
use crate::{
    etcd_step_ca::fixture::{key, read, told},
    facts::Fact,
};

fn second() -> NodeKey {
    NodeKey::parse("2").expect("a key")
}

/// Drift, steps and what is blocked when `active` is wanted, after a change of facts.
fn check(
    active: &str,
    change: impl Fn(&mut HostFacts, &mut HostFacts),
    expected: &expect_test::Expect,
) {
    let mut config = two();
    active.clone_into(&mut config.active_node);
    let [mut first, mut second] = pair_hosts();
    change(&mut first, &mut second);
    expected.assert_eq(&told(&read(&config), &pair(first, second)));
}

#[test]
fn a_standby_like_the_active_node_needs_nothing() {
    check("1", |_, _| {}, &expect![[""]]);
}

#[test]
fn a_new_standby_gets_the_keys_after_the_programs() {
    check(
        "1",
        |_, second| *second = bare(),
        &expect![[r#"
        drift: 2 (10.0.1.20): /etc/systemd/system/step-ca.service is missing
        drift: 2 (10.0.1.20): /opt/step-ca/0.30.2/step-ca is missing
        drift: 2 (10.0.1.20): /opt/step/0.30.2/step is missing
        drift: 2 (10.0.1.20): it has no copy of the keys on 1 (10.0.1.10)
        prepare the host of 2
        install step-ca and step on 2
        copy the keys of the CA from 1 to 2, encrypted end to end
        write the configuration of the CA on 2
        write the unit on 2
        let the CA on 2 stand by"#]],
    );
}

#[test]
fn keys_that_are_not_those_of_the_active_node_are_copied_again() {
    let change = |_: &mut HostFacts, second: &mut HostFacts| {
        let ca = second.ca.as_mut().expect("a CA");
        ca.parts
            .insert("intermediate".to_owned(), "other".to_owned());
    };
    check(
        "1",
        change,
        &expect![[r#"
        drift: 2 (10.0.1.20): its intermediate is not the one on 1 (10.0.1.10)
        prepare the host of 2
        copy the keys of the CA from 1 to 2, encrypted end to end
        write the configuration of the CA on 2
        let the CA on 2 stand by"#]],
    );
    let torn = |_: &mut HostFacts, second: &mut HostFacts| {
        let ca = second.ca.as_mut().expect("a CA");
        ca.trial_error = "the password does not open the key".to_owned();
    };
    check(
        "1",
        torn,
        &expect![[r#"
        drift: 2 (10.0.1.20): it could not sign: the password does not open the key
        prepare the host of 2
        copy the keys of the CA from 1 to 2, encrypted end to end
        write the configuration of the CA on 2
        let the CA on 2 stand by"#]],
    );
    let forgetful = |first: &mut HostFacts, _: &mut HostFacts| {
        let ca = first.ca.as_mut().expect("a CA");
        ca.consumers = vec!["k8s".to_owned()];
    };
    check(
        "1",
        forgetful,
        &expect![[r#"
        drift: 2 (10.0.1.20): its register of clusters and clients is not the one on 1 (10.0.1.10)
        prepare the host of 2
        copy the keys of the CA from 1 to 2, encrypted end to end
        write the configuration of the CA on 2
        let the CA on 2 stand by"#]],
    );
}

#[test]
fn another_node_signs_before_the_first_stops() {
    check(
        "2",
        |_, _| {},
        &expect![[r#"
        drift: 1 (10.0.1.10): it signs, although 2 (10.0.1.20) is the active node
        drift: 2 (10.0.1.20): it stands by, although it is the active node
        drift: 2 (10.0.1.20): unit step-ca.service is not enabled
        drift: 2 (10.0.1.20): unit step-ca.service is stopped
        enable the unit on 2
        start step-ca on 2
        wait until step-ca on 2 answers
        let the CA on 2 sign
        let the CA on 1 stand by"#]],
    );
    let mut config = two();
    "2".clone_into(&mut config.active_node);
    let desired = read(&config);
    let [first, second] = pair_hosts();
    let (steps, _) = plan(&desired, &pair(first, second));
    let (last, now) = steps.split_last().expect("steps");
    assert_eq!(*last, super::super::Step::StandBy { node: key() });
    assert_eq!(wave(&desired, &steps), now);
    assert_eq!(
        wave(&desired, &steps[steps.len() - 1..]),
        std::slice::from_ref(last)
    );
}

#[test]
fn a_lost_node_is_not_waited_for_and_stands_by_when_it_is_back() {
    let mut config = two();
    let [_, second_host] = pair_hosts();
    let lost = Fact::Unknown("connection timed out".to_owned());
    let mut observed = pair(bare(), second_host);
    observed.hosts.insert(key(), lost);
    assert_eq!(
        status::status(&read(&config), &observed),
        "1 (10.0.1.10) is unreachable; 2 (10.0.1.20) has its keys: set active_node = \"2\" and apply"
    );
    "2".clone_into(&mut config.active_node);
    expect![[r#"
        drift: 2 (10.0.1.20): it stands by, although it is the active node
        drift: 2 (10.0.1.20): unit step-ca.service is not enabled
        drift: 2 (10.0.1.20): unit step-ca.service is stopped
        enable the unit on 2
        start step-ca on 2
        wait until step-ca on 2 answers
        let the CA on 2 sign"#]]
    .assert_eq(&told(&read(&config), &observed));
    // Both think that they are the active one.
    let both = |_: &mut HostFacts, second: &mut HostFacts| {
        *second = pair_hosts()[0].clone();
    };
    check(
        "2",
        both,
        &expect![[r#"
        drift: 1 (10.0.1.10): it signs, although 2 (10.0.1.20) is the active node
        let the CA on 1 stand by"#]],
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
        drift: 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
        drift: 1 (10.0.1.10): /opt/step-ca/0.30.2/step-ca is missing
        drift: 1 (10.0.1.10): /opt/step/0.30.2/step is missing
        drift: 1 (10.0.1.10): it has no copy of the keys on 2 (10.0.1.20)
        drift: 1 (10.0.1.10): unit step-ca.service is not enabled
        drift: 1 (10.0.1.10): unit step-ca.service is stopped
        prepare the host of 1
        install step-ca and step on 1
        copy the keys of the CA from 2 to 1, encrypted end to end
        write the configuration of the CA on 1
        write the unit on 1
        enable the unit on 1
        start step-ca on 1
        wait until step-ca on 1 answers"#]],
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
        drift: 1 (10.0.1.10): /etc/step-ca/secrets/intermediate_ca_key is missing
        drift: 1 (10.0.1.10): unit step-ca.service is stopped
        prepare the host of 1
        copy the keys of the CA from 2 to 1, encrypted end to end
        write the configuration of the CA on 1
        start step-ca on 1
        wait until step-ca on 1 answers"#]],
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
            drift: 1 (10.0.1.10): /etc/step-ca holds no CA any more
            drift: 2 (10.0.1.20): /etc/systemd/system/step-ca.service is missing
            drift: 2 (10.0.1.20): /opt/step-ca/0.30.2/step-ca is missing
            drift: 2 (10.0.1.20): /opt/step/0.30.2/step is missing
            prepare the host of 2
            install step-ca and step on 2
            write the unit on 2
            let the CA on 2 stand by
            blocked: on 1 (10.0.1.10) /etc/step-ca holds no CA any more: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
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
        owner.manifest = owner
            .manifest
            .replace("\"signs\":true", &format!("\"signs\":{signs}"));
        host.owner = Some(owner);
        host
    };
    let moved = of(&stands_by(&first, false), &stands_by(&second_host, true));
    assert_eq!(moved, Some(second()));
    assert_eq!(of(&bare(), &bare()), None);
}

#[test]
fn a_node_that_returns_gets_the_register_of_the_one_that_took_over() {
    let [first, _] = pair_hosts();
    let both_sign = pair(first.clone(), first);
    let back = Desired {
        former_active: Some(second()),
        ..read(&two())
    };
    assert_eq!(source(&back, &both_sign), Some(&second()));
}

#[test]
fn a_ca_that_runs_on_keys_that_are_damaged_by_now_is_not_ready() {
    let [mut first, second] = pair_hosts();
    first.ca.as_mut().expect("a CA").trial_error = "wrong password".to_owned();
    assert_eq!(
        status::status(&read(&two()), &pair(first, second)),
        "step-ca on 1 (10.0.1.10) will not start again: wrong password"
    );
}
