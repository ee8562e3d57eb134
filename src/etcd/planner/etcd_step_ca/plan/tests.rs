use expect_test::{Expect, expect};
use formats::unit_state::UnitFileState;

use crate::{
    etcd_step_ca::{
        Config, Desired, LINK, Observed, SPARE_LINK,
        fixture::{
            bare, config, describe_plan, host, lose_keys, lost, manifest, observation_of, read,
            stop,
        },
        link, unit_file_starting,
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::facts::{FileFact, HostFacts, JournalFact},
    release::checksums::Archives,
};

/// Checks the drift and the plan after `change` has edited the facts.
fn check(change: impl Fn(&mut HostFacts), expected: &Expect) {
    let desired = read(&config());
    let mut host = host(&desired);
    change(&mut host);
    let observed = observation_of(host);
    let text = describe_plan(&desired, &observed);
    assert_eq!(text, describe_plan(&desired, &observed));
    expected.assert_eq(&text);
}

fn begin(host: &mut HostFacts, id: &str) {
    host.journal = Some(JournalFact { id: id.to_owned(), ..JournalFact::default() });
}

#[test]
fn plans_nothing_after_an_apply() {
    check(|_| {}, &expect![[""]]);
}

#[test]
fn renews_the_intermediate_before_certificates_outlive_it() {
    const DAY_MS: i64 = 24 * 3_600_000;
    let ends = |intermediate_days: i64, root_days: i64, has_root_key: bool| {
        move |host: &mut HostFacts| {
            host.now_ms = 1_790_000_000_000;
            let ca = host.ca.as_mut().expect("a CA");
            ca.intermediate_not_after_ms = host.now_ms + intermediate_days * DAY_MS;
            ca.root_not_after_ms = host.now_ms + root_days * DAY_MS;
            if has_root_key {
                ca.parts.insert("key of the root".to_owned(), "1".to_owned());
            }
        }
    };
    check(
        ends(30, 3000, true),
        &expect![[r#"
            drift: node 1 (10.0.1.10): the intermediate expires before the longest-lived certificates that it can issue
            prepare the host of node 1
            renew the intermediate under the same root on node 1
            create or update the CA's keys and configuration on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
    // Certificates live for up to three years.
    check(ends(1200, 3000, true), &expect![[""]]);
    // The root key is missing, or a new intermediate would not live longer.
    check(ends(30, 3000, false), &expect![[""]]);
    check(ends(1000, 1000, true), &expect![[""]]);
}

#[test]
fn creates_a_ca_and_resumes_from_any_point() {
    let desired = read(&config());
    let mut unfinished = bare();
    begin(&mut unfinished, &desired.id);
    expect![[r#"
        drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
        drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0/step-ca is missing
        drift: node 1 (10.0.1.10): /opt/step/0.31.1/step is missing
        drift: node 1 (10.0.1.10): the CA in /etc/step-ca has not been created
        drift: node 1 (10.0.1.10): unit step-ca.service is not enabled
        drift: node 1 (10.0.1.10): unit step-ca.service is stopped
        prepare the host of node 1
        install step-ca and step on node 1
        create or update the CA's keys and configuration on node 1
        write the systemd unit on node 1
        enable the systemd unit on node 1
        start step-ca on node 1
        wait until step-ca on node 1 responds
        mark the creation as complete on node 1"#]]
    .assert_eq(&describe_plan(&desired, &observation_of(unfinished.clone())));
    unfinished.owner = Some(manifest(&desired, ""));
    expect![[r#"
        drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
        drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0/step-ca is missing
        drift: node 1 (10.0.1.10): /opt/step/0.31.1/step is missing
        drift: node 1 (10.0.1.10): the CA in /etc/step-ca has not been created
        drift: node 1 (10.0.1.10): unit step-ca.service is not enabled
        drift: node 1 (10.0.1.10): unit step-ca.service is stopped
        install step-ca and step on node 1
        create or update the CA's keys and configuration on node 1
        write the systemd unit on node 1
        enable the systemd unit on node 1
        start step-ca on node 1
        wait until step-ca on node 1 responds
        mark the creation as complete on node 1"#]]
    .assert_eq(&describe_plan(&desired, &observation_of(unfinished)));
    expect![[r#"
        install step-ca 0.31.0 and step 0.31.1 on node 1 (10.0.1.10)
        generate the root, the intermediate and provisioner etcd-provisioner on node 1 (10.0.1.10)
        start step-ca on port 9000"#]]
    .assert_eq(&desired.announce_creation(&crate::etcd_step_ca::Answers::default()).join("\n"));
}

#[test]
fn an_unreachable_host_is_waited_for() {
    let desired = read(&config());
    expect!["blocked: node 1 (10.0.1.10) is unreachable: connection timed out"]
        .assert_eq(&describe_plan(&desired, &lost()));
    expect!["blocked: node 1 (10.0.1.10) was not observed"]
        .assert_eq(&describe_plan(&desired, &Observed::default()));
}

#[test]
fn repairs_missing_and_edited_files() {
    let remove = |path: &'static str| {
        move |host: &mut HostFacts| assert!(host.files.remove(path).is_some(), "{path}")
    };
    check(
        remove("/opt/step-ca/0.31.0/step-ca"),
        &expect![[r#"
            drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0/step-ca is missing
            install step-ca and step on node 1"#]],
    );
    check(
        remove("/opt/step/0.31.1/step"),
        &expect![[r#"
            drift: node 1 (10.0.1.10): /opt/step/0.31.1/step is missing
            install step-ca and step on node 1"#]],
    );
    check(
        remove("/etc/systemd/system/step-ca.service"),
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
            write the systemd unit on node 1"#]],
    );
    let edit = |path: &'static str| {
        move |host: &mut HostFacts| {
            "other".clone_into(&mut host.files.get_mut(path).expect(path).sha256);
        }
    };
    check(
        edit("/opt/step-ca/0.31.0/step-ca"),
        &expect![[r#"
            drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0/step-ca differs from the binary that was installed
            install step-ca and step on node 1"#]],
    );
    check(
        edit("/etc/systemd/system/step-ca.service"),
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service was edited
            write the systemd unit on node 1"#]],
    );
}

#[test]
fn rewrites_and_reloads_an_edited_configuration() {
    let edit = |host: &mut HostFacts| {
        let file = host.files.get_mut("/etc/step-ca/config/ca.json");
        "other".clone_into(&mut file.expect("a file").sha256);
    };
    check(
        edit,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/step-ca/config/ca.json was edited
            prepare the host of node 1
            create or update the CA's keys and configuration on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
    // The apply was killed before the restart, and the manifest records that it is pending.
    check(
        |host| host.owner = Some(manifest(&read(&config()), "")),
        &expect![[r#"
            create or update the CA's keys and configuration on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn adds_the_ca_name_to_a_ca_of_an_older_version() {
    check(
        |host| host.ca.as_mut().expect("a CA").lacks_name = true,
        &expect![[r#"
            drift: node 1 (10.0.1.10): step-ca's certificate lacks the name main.ca.etcd.internal, so members on its host could impersonate it
            prepare the host of node 1
            create or update the CA's keys and configuration on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn step_ca_does_not_stay_root() {
    const UNIT: &str = "/etc/systemd/system/step-ca.service";
    let closed = |host: &mut HostFacts| {
        host.ca.as_mut().expect("a CA").closed = vec!["/etc/step-ca/secrets".to_owned()];
    };
    check(
        closed,
        &expect![[r#"
            drift: node 1 (10.0.1.10): step-ca cannot read /etc/step-ca/secrets
            create or update the CA's keys and configuration on node 1"#]],
    );
    check(
        |host| {
            closed(host);
            let content = &mut host.files.get_mut(UNIT).expect("a unit").content;
            *content = content.take().map(|text| text.replace("User=step-ca\n", ""));
        },
        &expect![[r#"
            drift: node 1 (10.0.1.10): step-ca.service runs as root
            prepare the host of node 1
            create or update the CA's keys and configuration on node 1
            write the systemd unit on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn writes_and_loads_a_changed_configuration() {
    let other = Config { default_lifetime: "24h".into(), ..config() };
    let host = host(&read(&config()));
    expect![[r#"
        prepare the host of node 1
        create or update the CA's keys and configuration on node 1
        restart step-ca on node 1; signing pauses briefly
        wait until step-ca on node 1 responds"#]]
    .assert_eq(&describe_plan(&read(&other), &observation_of(host)));
}

#[test]
fn repairs_units() {
    check(
        stop,
        &expect![[r#"
            drift: node 1 (10.0.1.10): unit step-ca.service is stopped
            start step-ca on node 1
            wait until step-ca on node 1 responds"#]],
    );
    let disabled = |host: &mut HostFacts| {
        let unit = host.units.values_mut().next().expect("a unit");
        unit.unit_file_state = UnitFileState::Disabled;
    };
    check(
        disabled,
        &expect![[r#"
            drift: node 1 (10.0.1.10): unit step-ca.service is not enabled
            enable the systemd unit on node 1"#]],
    );
    let other = |host: &mut HostFacts| {
        let unit = host.units.values_mut().next().expect("a unit");
        "other".clone_into(&mut unit.executable_sha256);
    };
    check(
        other,
        &expect![[r#"
            drift: node 1 (10.0.1.10): step-ca.service is not running the installed binary
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
    let checksum = format!("{}  step-ca_linux_0.31.0_amd64.tar.gz", "1".repeat(64));
    let desired =
        Desired { archives: Archives::trusting(&checksum).expect("a checksum"), ..read(&config()) };
    let mut poisoned = host(&desired);
    let directory = FileFact {
        recorded_sha256: "0".repeat(64),
        ..poisoned.files["/opt/step-ca/0.31.0/step-ca"].clone()
    };
    let path = "/opt/step-ca/0.31.0".to_owned();
    poisoned.files.insert(path, directory);
    expect![[r#"
        drift: node 1 (10.0.1.10): /opt/step-ca/0.31.0 was extracted from an archive with SHA-256 0000000000000000000000000000000000000000000000000000000000000000, expected 1111111111111111111111111111111111111111111111111111111111111111
        install step-ca and step on node 1
        restart step-ca on node 1; signing pauses briefly
        wait until step-ca on node 1 responds"#]].assert_eq(&describe_plan(&desired, &observation_of(poisoned)));
    let unresponsive = |host: &mut HostFacts| host.ca.as_mut().expect("a CA").healthy = false;
    check(
        unresponsive,
        &expect![[r#"
            drift: node 1 (10.0.1.10): step-ca.service is not responding
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn never_regenerates_lost_keys() {
    check(
        lose_keys,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the CA in /etc/step-ca is missing
            blocked: node 1 (10.0.1.10): the CA in /etc/step-ca is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
    check(
        |host| host.ca = None,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the CA in /etc/step-ca is missing
            blocked: node 1 (10.0.1.10): the CA in /etc/step-ca is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
    // The host was reinstalled, so no ledger records that it had a CA.
    let reinstalled = |host: &mut HostFacts| *host = bare();
    check(
        reinstalled,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the CA in /etc/step-ca is missing
            blocked: node 1 (10.0.1.10): the CA in /etc/step-ca is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
    // Another creation's journal does not make it a new CA.
    let external_ca = |host: &mut HostFacts| {
        lose_keys(host);
        begin(host, "another");
    };
    check(
        external_ca,
        &expect![[r#"
            drift: node 1 (10.0.1.10): the CA in /etc/step-ca is missing
            blocked: node 1 (10.0.1.10): the CA in /etc/step-ca is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
    let torn = |host: &mut HostFacts| {
        let ca = host.ca.as_mut().expect("a CA");
        ca.lost = vec!["/etc/step-ca/secrets/intermediate_ca_key".to_owned()];
    };
    check(
        torn,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/step-ca/secrets/intermediate_ca_key is missing
            blocked: node 1 (10.0.1.10): /etc/step-ca/secrets/intermediate_ca_key is missing. Add a restore block, or restore /etc/step-ca and /etc/etcd-node from a backup, then apply. The provider does not recreate the CA, because no member would trust its new root. Without a backup, create a CA with a different name and set it as the issuer of the clusters, which switch to it without downtime. If their members are lost too, see "All hosts are lost" in the guide "Disaster recovery""#]],
    );
    let unfinished = |host: &mut HostFacts| {
        torn(host);
        begin(host, &read(&config()).id);
    };
    check(unfinished, &expect!["mark the creation as complete on node 1"]);
    check(
        |host| host.ca.as_mut().expect("a CA").lacks_provisioner_key = true,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/step-ca/secrets/provisioner_key is missing
            prepare the host of node 1
            create or update the CA's keys and configuration on node 1
            restart step-ca on node 1; signing pauses briefly
            wait until step-ca on node 1 responds"#]],
    );
    // The keys exist, so only the configuration is recreated.
    let unconfigured = |host: &mut HostFacts| {
        host.files.remove("/etc/step-ca/config/ca.json");
        let ca = host.ca.as_mut().expect("a CA");
        (ca.present, ca.healthy) = (false, false);
    };
    check(
        unconfigured,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/step-ca/config/ca.json is missing
            drift: node 1 (10.0.1.10): step-ca.service is not responding
            create or update the CA's keys and configuration on node 1
            wait until step-ca on node 1 responds"#]],
    );
}

#[test]
fn closes_only_its_own_journal() {
    check(
        |host| begin(host, "0123456789abcdef"),
        &expect!["mark the creation as complete on node 1"],
    );
    check(|host| begin(host, "another"), &expect![[""]]);
}

#[test]
fn leaves_the_binary_of_another_tool_alone() {
    let occupy = |host: &mut HostFacts| {
        host.files.insert("/opt".to_owned(), crate::fixture::written(""));
        host.files.get_mut("/opt").expect("a file").mode = 0o755;
        host.files.insert(LINK.to_owned(), FileFact::default());
    };
    check(
        occupy,
        &expect![[r#"
            drift: node 1 (10.0.1.10): /etc/systemd/system/step-ca.service starts /opt/bin/step-ca, which another tool installed
            drift: node 1 (10.0.1.10): /opt/step-ca/step-ca is missing
            install step-ca and step on node 1
            write the systemd unit on node 1"#]],
    );
    // The unit keeps the spare link after the other binary is removed.
    let desired = read(&config());
    let (mut host, unit) = (host(&desired), unit_file_starting(&desired, SPARE_LINK));
    assert_eq!(link(None, &host), LINK);
    host.files.get_mut(&unit.path).expect("a unit").content = Some(unit.content);
    assert_eq!(link(None, &host), SPARE_LINK);
}
