use expect_test::{Expect, expect};

use crate::{
    archives::Archives,
    etcd_step_ca::{
        Config, Observed, announce_creation,
        fixture::{bare, config, host, lose_keys, lost, manifest, read, seen, stop, told},
    },
    facts::{FileFact, HostFacts, JournalFact},
};

/// Drift and plan after a change of facts.
fn check(change: impl Fn(&mut HostFacts), expected: &Expect) {
    let desired = read(&config());
    let mut host = host(&desired);
    change(&mut host);
    let observed = seen(host);
    let text = told(&desired, &observed);
    assert_eq!(text, told(&desired, &observed));
    expected.assert_eq(&text);
}

fn begin(host: &mut HostFacts, id: &str) {
    host.journal = Some(JournalFact {
        id: id.to_owned(),
        ..JournalFact::default()
    });
}

#[test]
fn plans_nothing_after_an_apply() {
    check(|_| {}, &expect![[""]]);
}

#[test]
fn an_intermediate_gets_a_successor_before_certificates_outlive_it() {
    const DAY_MS: i64 = 24 * 3_600_000;
    let ends = |intermediate_days: i64, root_days: i64, has_root_key: bool| {
        move |host: &mut HostFacts| {
            host.now_ms = 1_790_000_000_000;
            let ca = host.ca.as_mut().expect("a CA");
            ca.intermediate_not_after_ms = host.now_ms + intermediate_days * DAY_MS;
            ca.root_not_after_ms = host.now_ms + root_days * DAY_MS;
            if has_root_key {
                ca.parts
                    .insert("key of the root".to_owned(), "1".to_owned());
            }
        }
    };
    check(
        ends(30, 3000, true),
        &expect![[r#"
        drift: 1 (10.0.1.10): its intermediate ends before the longest certificates that it signs
        prepare the host of 1
        make another intermediate on 1, which the same root signs
        make keys and configuration of the CA on 1 where they differ
        restart step-ca on 1; signing pauses for a moment
        wait until step-ca on 1 answers"#]],
    );
    // Certificates live for up to three years.
    check(ends(1200, 3000, true), &expect![[""]]);
    // No key can sign it, or nothing is won.
    check(ends(30, 3000, false), &expect![[""]]);
    check(ends(1000, 1000, true), &expect![[""]]);
}

#[test]
fn makes_a_ca_from_nothing_and_goes_on_from_any_point() {
    let desired = read(&config());
    let mut begun = bare();
    begin(&mut begun, &desired.id);
    expect![[r#"
        drift: 1 (10.0.1.10): /etc/step-ca holds no CA
        drift: 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
        drift: 1 (10.0.1.10): /opt/step-ca/0.30.2/step-ca is missing
        drift: 1 (10.0.1.10): /opt/step/0.30.2/step is missing
        drift: 1 (10.0.1.10): unit step-ca.service is not enabled
        drift: 1 (10.0.1.10): unit step-ca.service is stopped
        prepare the host of 1
        install step-ca and step on 1
        make keys and configuration of the CA on 1 where they differ
        write the unit on 1
        enable the unit on 1
        start step-ca on 1
        wait until step-ca on 1 answers
        close the journal of the creation on 1"#]]
    .assert_eq(&told(&desired, &seen(begun.clone())));
    begun.owner = Some(manifest(&desired, ""));
    expect![[r#"
        drift: 1 (10.0.1.10): /etc/step-ca holds no CA
        drift: 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
        drift: 1 (10.0.1.10): /opt/step-ca/0.30.2/step-ca is missing
        drift: 1 (10.0.1.10): /opt/step/0.30.2/step is missing
        drift: 1 (10.0.1.10): unit step-ca.service is not enabled
        drift: 1 (10.0.1.10): unit step-ca.service is stopped
        install step-ca and step on 1
        make keys and configuration of the CA on 1 where they differ
        write the unit on 1
        enable the unit on 1
        start step-ca on 1
        wait until step-ca on 1 answers
        close the journal of the creation on 1"#]]
    .assert_eq(&told(&desired, &seen(begun)));
    expect![[r#"
        install step-ca 0.30.2 and step 0.30.2 on 1 (10.0.1.10)
        make root, intermediate and provisioner etcd-provisioner there
        start it on port 9000"#]]
    .assert_eq(&announce_creation(&desired).join("\n"));
}

#[test]
fn an_unreachable_host_is_waited_for() {
    let desired = read(&config());
    expect!["blocked: 1 (10.0.1.10) is unreachable: connection timed out"]
        .assert_eq(&told(&desired, &lost()));
    expect!["blocked: 1 (10.0.1.10) was not looked at"]
        .assert_eq(&told(&desired, &Observed::default()));
}

#[test]
fn mends_what_is_missing_or_edited() {
    let remove = |path: &'static str| {
        move |host: &mut HostFacts| assert!(host.files.remove(path).is_some(), "{path}")
    };
    check(
        remove("/opt/step-ca/0.30.2/step-ca"),
        &expect![[r#"
            drift: 1 (10.0.1.10): /opt/step-ca/0.30.2/step-ca is missing
            install step-ca and step on 1"#]],
    );
    check(
        remove("/opt/step/0.30.2/step"),
        &expect![[r#"
            drift: 1 (10.0.1.10): /opt/step/0.30.2/step is missing
            install step-ca and step on 1"#]],
    );
    check(
        remove("/etc/systemd/system/step-ca.service"),
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/systemd/system/step-ca.service is missing
            write the unit on 1"#]],
    );
    let edit = |path: &'static str| {
        move |host: &mut HostFacts| {
            "other".clone_into(&mut host.files.get_mut(path).expect(path).sha256);
        }
    };
    check(
        edit("/opt/step-ca/0.30.2/step-ca"),
        &expect![[r#"
        drift: 1 (10.0.1.10): /opt/step-ca/0.30.2/step-ca is another program than the one installed
        install step-ca and step on 1"#]],
    );
    check(
        edit("/etc/systemd/system/step-ca.service"),
        &expect![[r#"
        drift: 1 (10.0.1.10): /etc/systemd/system/step-ca.service was edited
        write the unit on 1"#]],
    );
}

#[test]
fn an_edited_configuration_is_written_and_loaded_anew() {
    let edit = |host: &mut HostFacts| {
        let file = host.files.get_mut("/etc/step-ca/config/ca.json");
        "other".clone_into(&mut file.expect("a file").sha256);
    };
    check(
        edit,
        &expect![[r#"
        drift: 1 (10.0.1.10): /etc/step-ca/config/ca.json was edited
        prepare the host of 1
        make keys and configuration of the CA on 1 where they differ
        restart step-ca on 1; signing pauses for a moment
        wait until step-ca on 1 answers"#]],
    );
    // Killed before the restart: that it is owed stands in the manifest.
    check(
        |host| host.owner = Some(manifest(&read(&config()), "")),
        &expect![[r#"
            make keys and configuration of the CA on 1 where they differ
            restart step-ca on 1; signing pauses for a moment
            wait until step-ca on 1 answers"#]],
    );
}

#[test]
fn a_ca_of_an_older_build_gets_a_name_of_its_own() {
    check(
        |host| host.ca.as_mut().expect("a CA").lacks_name = true,
        &expect![[r#"
            drift: 1 (10.0.1.10): step-ca has no name of its own (main.ca.etcd.internal), and members on its host could pass for it
            prepare the host of 1
            make keys and configuration of the CA on 1 where they differ
            restart step-ca on 1; signing pauses for a moment
            wait until step-ca on 1 answers"#]],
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
        drift: 1 (10.0.1.10): step-ca cannot read /etc/step-ca/secrets
        make keys and configuration of the CA on 1 where they differ"#]],
    );
    check(
        |host| {
            closed(host);
            let content = &mut host.files.get_mut(UNIT).expect("a unit").content;
            *content = content
                .take()
                .map(|text| text.replace("User=step-ca\n", ""));
        },
        &expect![[r#"
            drift: 1 (10.0.1.10): step-ca.service runs as root
            prepare the host of 1
            make keys and configuration of the CA on 1 where they differ
            write the unit on 1
            restart step-ca on 1; signing pauses for a moment
            wait until step-ca on 1 answers"#]],
    );
}

#[test]
fn another_configuration_is_written_and_loaded() {
    let other = Config {
        default_lifetime: Some("24h".to_owned()),
        ..config()
    };
    let host = host(&read(&config()));
    expect![[r#"
        prepare the host of 1
        make keys and configuration of the CA on 1 where they differ
        restart step-ca on 1; signing pauses for a moment
        wait until step-ca on 1 answers"#]]
    .assert_eq(&told(&read(&other), &seen(host)));
}

#[test]
fn mends_units() {
    check(
        stop,
        &expect![[r#"
        drift: 1 (10.0.1.10): unit step-ca.service is stopped
        start step-ca on 1
        wait until step-ca on 1 answers"#]],
    );
    let disabled = |host: &mut HostFacts| {
        let unit = host.units.values_mut().next().expect("a unit");
        "disabled".clone_into(&mut unit.unit_file_state);
    };
    check(
        disabled,
        &expect![[r#"
        drift: 1 (10.0.1.10): unit step-ca.service is not enabled
        enable the unit on 1"#]],
    );
    let other = |host: &mut HostFacts| {
        let unit = host.units.values_mut().next().expect("a unit");
        "other".clone_into(&mut unit.executable_sha256);
    };
    check(
        other,
        &expect![[r#"
        drift: 1 (10.0.1.10): step-ca.service runs another program than the one installed
        restart step-ca on 1; signing pauses for a moment
        wait until step-ca on 1 answers"#]],
    );
    let desired = read(&Config {
        archives: Archives::trusting("").expect("no checksums of one's own"),
        ..config()
    });
    let mut poisoned = host(&desired);
    let directory = FileFact {
        recorded_sha256: "0".repeat(64),
        ..poisoned.files["/opt/step-ca/0.30.2/step-ca"].clone()
    };
    let path = "/opt/step-ca/0.30.2".to_owned();
    poisoned.files.insert(path, directory);
    expect![[r#"
        drift: 1 (10.0.1.10): /opt/step-ca/0.30.2 came out of an archive with the SHA-256 0000000000000000000000000000000000000000000000000000000000000000, wanted 126615795bafe3f2d3f890e2d628fa6e2857315fb48d0671d34b23047cc37d73
        install step-ca and step on 1
        restart step-ca on 1; signing pauses for a moment
        wait until step-ca on 1 answers"#]].assert_eq(&told(&desired, &seen(poisoned)));
    let silent = |host: &mut HostFacts| host.ca.as_mut().expect("a CA").healthy = false;
    check(
        silent,
        &expect![[r#"
        drift: 1 (10.0.1.10): step-ca.service does not answer
        wait until step-ca on 1 answers"#]],
    );
}

#[test]
fn lost_keys_are_never_made_anew() {
    check(
        lose_keys,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca holds no CA any more
            blocked: on 1 (10.0.1.10) /etc/step-ca holds no CA any more: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
    );
    check(
        |host| host.ca = None,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca holds no CA any more
            blocked: on 1 (10.0.1.10) /etc/step-ca holds no CA any more: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
    );
    // Installed anew: no ledger is there to say that there was a CA.
    let anew = |host: &mut HostFacts| *host = bare();
    check(
        anew,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca holds no CA any more
            blocked: on 1 (10.0.1.10) /etc/step-ca holds no CA any more: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
    );
    // Another creation's journal does not make it a new CA.
    let foreign = |host: &mut HostFacts| {
        lose_keys(host);
        begin(host, "another");
    };
    check(
        foreign,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca holds no CA any more
            blocked: on 1 (10.0.1.10) /etc/step-ca holds no CA any more: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
    );
    let torn = |host: &mut HostFacts| {
        let ca = host.ca.as_mut().expect("a CA");
        ca.lost = vec!["/etc/step-ca/secrets/intermediate_ca_key".to_owned()];
    };
    check(
        torn,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca/secrets/intermediate_ca_key is missing
            blocked: on 1 (10.0.1.10) /etc/step-ca/secrets/intermediate_ca_key is missing: put it back from a backup of /etc/step-ca and /etc/etcd-node, and apply. A new CA would have another root, and no member trusts that yet. If there is no backup, make a CA of another name and give it to the clusters as their issuer: they learn to trust it while they serve"#]],
    );
    let begun = |host: &mut HostFacts| {
        torn(host);
        begin(host, &read(&config()).id);
    };
    check(begun, &expect!["close the journal of the creation on 1"]);
    check(
        |host| host.ca.as_mut().expect("a CA").lacks_provisioner_key = true,
        &expect![[r#"
            drift: 1 (10.0.1.10): /etc/step-ca/secrets/provisioner_key is missing
            prepare the host of 1
            make keys and configuration of the CA on 1 where they differ
            restart step-ca on 1; signing pauses for a moment
            wait until step-ca on 1 answers"#]],
    );
    // The keys are there: only their configuration is made again.
    let unconfigured = |host: &mut HostFacts| {
        host.files.remove("/etc/step-ca/config/ca.json");
        let ca = host.ca.as_mut().expect("a CA");
        (ca.present, ca.healthy) = (false, false);
    };
    check(
        unconfigured,
        &expect![[r#"
        drift: 1 (10.0.1.10): /etc/step-ca/config/ca.json is missing
        drift: 1 (10.0.1.10): step-ca.service does not answer
        make keys and configuration of the CA on 1 where they differ
        wait until step-ca on 1 answers"#]],
    );
}

#[test]
fn closes_only_its_own_journal() {
    check(
        |host| begin(host, "0123456789abcdef"),
        &expect!["close the journal of the creation on 1"],
    );
    check(|host| begin(host, "another"), &expect![[""]]);
}
