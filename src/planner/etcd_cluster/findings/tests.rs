use expect_test::{Expect, expect};

use super::*;
use crate::{
    etcd_cluster::{
        findings::drift::drift as sentences,
        fixture::{
            NOW_MS, desired, edit, file_mut, host_mut, key, lose, lose_data, observed, planned,
            relist, silence, stop, unit_mut, unlist, without_quorum,
        },
        names,
    },
    observation::{
        facts::{EtcdFact, JournalFact},
        observed::Observed,
    },
    release::checksums::Archives,
};

const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-2-conf.yaml";
const UNIT: &str = "/etc/systemd/system/etcd-k8s-2.service";
const PEER: &str = "/etc/etcd/ssl/etcd-k8s-2-peer.crt";

/// Drift of three members after a change of facts.
fn check(change: impl Fn(&mut Observed), expected: &Expect) {
    let desired = desired(3);
    let mut observed = observed(&desired);
    change(&mut observed);
    let drift = sentences(&desired, &observed);
    assert_eq!(drift, sentences(&desired, &observed));
    assert!(drift.is_sorted());
    // Every drift sentence has a step or a blocker.
    let plan = crate::etcd_cluster::plan(&desired, &observed);
    assert!(drift.is_empty() || !plan.steps.is_empty() || !plan.blocked.is_empty());
    expected.assert_eq(&drift.join("\n"));
}

fn remove(path: &'static str) -> impl Fn(&mut Observed) {
    move |observed| {
        let host = host_mut(observed, "2");
        assert!(host.files.remove(path).is_some(), "{path}");
    }
}

#[test]
fn finds_nothing_after_an_apply() {
    for members in [1, 3, 5] {
        let desired = desired(members);
        let observed = observed(&desired);
        assert_eq!(sentences(&desired, &observed), Vec::<String>::new());
        let plan = crate::etcd_cluster::plan(&desired, &observed);
        assert_eq!(plan, crate::etcd_cluster::Plan::default());
    }
}

#[test]
fn drift_sentences_do_not_change_over_time() {
    let desired = desired(3);
    let mut one = observed(&desired);
    let mut other = observed(&desired);
    for facts in [&mut one, &mut other] {
        stop(facts, "2");
        edit(facts, "3", "/etc/etcd/etcd-k8s-3-conf.yaml", "250", "251");
        host_mut(facts, "1").users.clear();
    }
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut other, node);
        host.now_ms += 3_600_000;
        host.files
            .values_mut()
            .for_each(|file| file.modified_ms += 60_000);
        host.units
            .values_mut()
            .for_each(|unit| unit.active_since_ms += 1);
    }
    let drift = sentences(&desired, &one);
    assert!(!drift.is_empty());
    assert_eq!(drift, sentences(&desired, &other));
}

#[test]
fn reports_a_failing_renewal_within_hours() {
    let desired = desired(3);
    let reported = |hours: i64| {
        let mut facts = observed(&desired);
        let host = host_mut(&mut facts, "2");
        let certificate = host.certificates.get_mut(PEER).expect("a certificate");
        "https://10.0.1.10:9000: connection refused".clone_into(&mut certificate.renewal_error);
        certificate.renewal_fails_since_ms = NOW_MS;
        host.now_ms = NOW_MS + hours * 3_600_000;
        // An apply cannot open a port.
        let plan = crate::etcd_cluster::plan(&desired, &facts);
        assert_eq!(plan, crate::etcd_cluster::Plan::default());
        sentences(&desired, &facts)
    };
    assert_eq!(reported(1), Vec::<String>::new());
    expect!["node 2 (10.0.1.12): the peer certificate could not be renewed since 2026-09-21T15:13:20Z: https://10.0.1.10:9000: connection refused"].assert_eq(&reported(2).join("\n"));
}

#[test]
fn reissues_all_expired_certificates_in_one_apply() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut facts, node);
        host.now_ms = host
            .certificates
            .values()
            .map(|fact| fact.not_after_ms)
            .max()
            .expect("some")
            + 1;
        // Members reject each other.
        silence(&mut facts, node);
    }
    expect![[r#"
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        wait until nodes 1, 2, 3 are healthy
    "#]]
    .assert_eq(&planned(&desired, &facts));
}

#[test]
fn an_unreachable_host_is_not_drift() {
    check(|observed| lose(observed, "2"), &expect![[""]]);
    let most = |observed: &mut Observed| {
        lose(observed, "2");
        lose(observed, "3");
        without_quorum(observed);
    };
    check(most, &expect![[""]]);
}

#[test]
fn finds_the_root_of_another_ca_of_the_same_name() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let path = desired.issuer.root_path();
    // The ledger matches the file, because this provider also wrote the other CA's root.
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut facts, node);
        let root = host.certificates.get_mut(&path).expect("a root");
        root.fingerprint = "f".repeat(64);
        silence(&mut facts, node);
    }
    let drift = sentences(&desired, &facts);
    expect![[r#"
        node 1 (10.0.1.11): /etc/etcd/ssl/main-root_ca.crt has fingerprint ffffffffffffffff, but the root of CA main is 4813494d137e1631
        node 1 (10.0.1.11): etcd-k8s-1 is not responding
        node 2 (10.0.1.12): /etc/etcd/ssl/main-root_ca.crt has fingerprint ffffffffffffffff, but the root of CA main is 4813494d137e1631
        node 2 (10.0.1.12): etcd-k8s-2 is not responding
        node 3 (10.0.1.13): /etc/etcd/ssl/main-root_ca.crt has fingerprint ffffffffffffffff, but the root of CA main is 4813494d137e1631
        node 3 (10.0.1.13): etcd-k8s-3 is not responding"#]].assert_eq(&drift.join("\n"));
    expect![[r#"
        prepare the host of node 1
        prepare the host of node 2
        prepare the host of node 3
        wait until nodes 1, 2, 3 are healthy
    "#]]
    .assert_eq(&planned(&desired, &facts));
    // A root that is not known yet does not count as different.
    let mut unknown = desired.clone();
    unknown.issuer.fingerprint = None;
    assert!(
        !sentences(&unknown, &facts)
            .iter()
            .any(|line| line.contains("root"))
    );
}

#[test]
fn finds_inaccessible_binaries_and_directories() {
    let binary = format!("{}/etcd", names::binaries(&desired(3).spec.version));
    check(
        |observed| file_mut(observed, "2", &binary).mode = 0,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd/3.5.35/etcd has mode 0000 and owner root, expected 0755 and root"
        ],
    );
    check(
        |observed| file_mut(observed, "2", "/opt/etcd").mode = 0o700,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd has mode 0700 and owner root, expected 0755 and root"
        ],
    );
    let unlinked = |observed: &mut Observed| {
        let (link, _) = names::link(&desired(3).spec.version);
        "/bin/true".clone_into(&mut file_mut(observed, "2", &link).link_target);
        assert!(host_mut(observed, "3").files.remove(&link).is_some());
    };
    check(
        unlinked,
        &expect![[r#"
            node 2 (10.0.1.12): /opt/bin/etcd-3.5.35 does not point to /opt/etcd/3.5.35/etcd
            node 3 (10.0.1.13): /opt/bin/etcd-3.5.35 is missing"#]],
    );
    let directory_drift = |observed: &mut Observed| {
        for path in ["/etc/etcd", "/etc/etcd/ssl", "/var/lib/etcd"] {
            file_mut(observed, "2", path).mode = 0o750;
        }
        // An administrator's directory that members can still traverse.
        let issuers = file_mut(observed, "2", "/etc/etcd/issuers");
        (issuers.is_created, issuers.mode) = (false, 0o775);
        let opt = file_mut(observed, "2", "/opt");
        (opt.is_created, opt.mode) = (false, 0o700);
    };
    check(
        directory_drift,
        &expect![[r#"
            node 2 (10.0.1.12): /etc/etcd has mode 0750 and owner root, expected 0755 and root
            node 2 (10.0.1.12): /etc/etcd/ssl has mode 0750 and owner root, expected 0755 and root
            node 2 (10.0.1.12): /opt has mode 0700: services cannot traverse it
            node 2 (10.0.1.12): /var/lib/etcd has mode 0750 and owner root, expected 0711 and root"#]],
    );
    // Facts from older releases do not include directories.
    let older = |observed: &mut Observed| {
        let directories = names::DIRECTORIES
            .map(|(path, _)| path.to_owned())
            .into_iter();
        let host = host_mut(observed, "2");
        for path in directories.chain(names::binary_directories(&desired(3).spec.version)) {
            assert!(host.files.remove(&path).is_some(), "{path}");
        }
    };
    check(older, &expect![[""]]);
}

#[test]
fn records_each_cluster_that_uses_a_binary() {
    // The binaries were installed for another cluster. Without a ledger entry, they would be removed with it.
    let desired = desired(3);
    let mut facts = observed(&desired);
    for file in host_mut(&mut facts, "2").files.values_mut() {
        if file.sha256 == crate::host::rendered_file::sha256(b"etcd") {
            "etcd_cluster/other".clone_into(&mut file.owner);
        }
    }
    assert_eq!(sentences(&desired, &facts), [""; 0]);
    expect!["install etcd 3.5.35 on node 2\n"].assert_eq(&planned(&desired, &facts));
}

#[test]
fn finds_missing_host_prerequisites() {
    check(
        |observed| host_mut(observed, "2").users.clear(),
        &expect!["node 2 (10.0.1.12): user etcd is missing"],
    );
    check(
        remove("/etc/etcd/ssl/main-root_ca.crt"),
        &expect!["node 2 (10.0.1.12): /etc/etcd/ssl/main-root_ca.crt is missing"],
    );
    check(
        remove("/etc/etcd/issuers/main.json"),
        &expect!["node 2 (10.0.1.12): /etc/etcd/issuers/main.json is missing"],
    );
    let edited = |observed: &mut Observed| {
        "other".clone_into(&mut file_mut(observed, "2", "/etc/etcd/issuers/main.json").sha256);
    };
    check(
        edited,
        &expect!["node 2 (10.0.1.12): /etc/etcd/issuers/main.json was edited"],
    );
    let opened = |observed: &mut Observed| {
        file_mut(observed, "2", "/var/lib/etcd/etcd-k8s-2").mode = 0o755;
    };
    check(
        opened,
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2 has mode 0755 and owner etcd, expected 0700 and etcd"
        ],
    );
    let closed = |observed: &mut Observed| {
        let root = file_mut(observed, "2", "/etc/etcd/ssl/main-root_ca.crt");
        (root.mode, root.user) = (0o600, "nobody".to_owned());
        file_mut(observed, "2", "/etc/etcd/issuers/main.json").mode = 0;
    };
    check(
        closed,
        &expect![[r#"
            node 2 (10.0.1.12): /etc/etcd/issuers/main.json has mode 0000 and owner root, expected 0644 and root
            node 2 (10.0.1.12): /etc/etcd/ssl/main-root_ca.crt has mode 0600 and owner nobody, expected 0644 and root"#]],
    );
    check(
        |observed| host_mut(observed, "2").timer_helper = Some(false),
        &expect![
            "node 2 (10.0.1.12): /opt/etcd-node/current/etcd-node, which renews certificates, is missing or does not start"
        ],
    );
    let directory = |observed: &mut Observed| {
        remove("/var/lib/etcd/etcd-k8s-2")(observed);
        remove("/var/lib/etcd/etcd-k8s-2/member/wal")(observed);
        stop(observed, "2");
    };
    check(
        directory,
        &expect![[r#"
            node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2/member/wal is missing: its disk is not mounted, or the data is lost
            node 2 (10.0.1.12): data directory /var/lib/etcd/etcd-k8s-2 is missing"#]],
    );
}

#[test]
fn finds_missing_or_modified_binaries() {
    check(
        remove("/opt/etcd/3.5.35/etcdctl"),
        &expect!["node 2 (10.0.1.12): /opt/etcd/3.5.35/etcdctl is missing"],
    );
    check(
        remove("/opt/step/0.30.2/step"),
        &expect!["node 2 (10.0.1.12): /opt/step/0.30.2/step is missing"],
    );
    let changed = |observed: &mut Observed| {
        "other".clone_into(&mut file_mut(observed, "2", "/opt/etcd/3.5.35/etcd").sha256);
    };
    check(
        changed,
        &expect![
            "node 2 (10.0.1.12): /opt/etcd/3.5.35/etcd differs from the binary that was installed"
        ],
    );
    let other = |observed: &mut Observed| {
        "other".clone_into(&mut unit_mut(observed, "2").executable_sha256);
    };
    check(
        other,
        &expect!["node 2 (10.0.1.12): etcd-k8s-2.service is not running the installed binary"],
    );
}

#[test]
fn finds_binaries_from_a_different_archive() {
    let mut desired = desired(3);
    desired.archives = Archives::trusting("").expect("no checksums of one's own");
    let mut facts = observed(&desired);
    for path in ["/opt/etcd/3.5.35", "/opt/step/0.30.2"] {
        file_mut(&mut facts, "2", path).recorded_sha256 = "0".repeat(64);
    }
    let text = sentences(&desired, &facts).join("\n");
    expect![[r#"
        node 2 (10.0.1.12): /opt/etcd/3.5.35 was extracted from an archive with SHA-256 0000000000000000000000000000000000000000000000000000000000000000, expected ca9f94cdc80be66923ef571d82b128819d0f5f3aa9f01522bafd991618ee29d1
        node 2 (10.0.1.12): /opt/step/0.30.2 was extracted from an archive with SHA-256 0000000000000000000000000000000000000000000000000000000000000000, expected abf5ffe9a39c01c7b4e777d50a96f30f33f5bd8eeafa2dfeef22b8a4abeee14a"#]].assert_eq(&text);
}

#[test]
fn finds_certificates() {
    let certificate = |change: fn(&mut crate::observation::facts::CertificateFact)| {
        move |observed: &mut Observed| {
            change(
                host_mut(observed, "2")
                    .certificates
                    .get_mut(PEER)
                    .expect(PEER),
            );
        }
    };
    check(
        certificate(|fact| fact.present = false),
        &expect!["node 2 (10.0.1.12): peer certificate is missing"],
    );
    let torn = |fact: &mut crate::observation::facts::CertificateFact| {
        "not PEM".clone_into(&mut fact.error);
    };
    check(
        certificate(torn),
        &expect!["node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt is not a certificate"],
    );
    check(
        certificate(|fact| fact.key_matches = false),
        &expect![
            "node 2 (10.0.1.12): peer certificate does not match its key /etc/etcd/ssl/etcd-k8s-2-peer.key"
        ],
    );
    check(
        certificate(|fact| fact.key_mode = 0o640),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0640 and owner etcd, expected 0400 and etcd"
        ],
    );
    let root = |fact: &mut crate::observation::facts::CertificateFact| {
        "root".clone_into(&mut fact.key_user);
    };
    check(
        certificate(root),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0400 and owner root, expected 0400 and etcd"
        ],
    );
    check(
        certificate(|fact| fact.key_mode = 0),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0000 and owner etcd, expected 0400 and etcd"
        ],
    );
    let external_ca = |fact: &mut crate::observation::facts::CertificateFact| {
        "CN=x is not signed by CN=main Root CA".clone_into(&mut fact.chain_error);
    };
    check(
        certificate(external_ca),
        &expect!["node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt was not issued by main"],
    );
    check(
        certificate(|fact| fact.mode = 0),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt has mode 0000 and owner etcd, expected 0644 and etcd"
        ],
    );
    let owned =
        |fact: &mut crate::observation::facts::CertificateFact| "root".clone_into(&mut fact.user);
    check(
        certificate(owned),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt has mode 0644 and owner root, expected 0644 and etcd"
        ],
    );
    // One day after two thirds of the two-year lifetime. A minute earlier, it is not drift yet.
    let late = |fact: &mut crate::observation::facts::CertificateFact| {
        let lifetime = fact.not_after_ms - fact.not_before_ms;
        fact.not_before_ms = NOW_MS - lifetime / 3 * 2 - 24 * 3_600_000 - 1;
        fact.not_after_ms = fact.not_before_ms + lifetime;
    };
    check(
        certificate(late),
        &expect!["node 2 (10.0.1.12): renewal of the peer certificate is overdue"],
    );
    let soon = |fact: &mut crate::observation::facts::CertificateFact| {
        let lifetime = fact.not_after_ms - fact.not_before_ms;
        fact.not_before_ms = NOW_MS - lifetime / 3 * 2 - 24 * 3_600_000;
        fact.not_after_ms = fact.not_before_ms + lifetime;
    };
    check(certificate(soon), &expect![[""]]);
    let early = |fact: &mut crate::observation::facts::CertificateFact| {
        fact.not_after_ms += NOW_MS + 1 - fact.not_before_ms;
        fact.not_before_ms = NOW_MS + 1;
    };
    check(
        certificate(early),
        &expect![
            "node 2 (10.0.1.12): the peer certificate is not valid yet according to this host's clock"
        ],
    );
}

#[test]
fn finds_edits_and_names_the_options() {
    let options = |observed: &mut Observed| {
        edit(
            observed,
            "2",
            CONFIGURATION,
            "heartbeat-interval: 250",
            "heartbeat-interval: 500",
        );
        edit(observed, "2", CONFIGURATION, "pre-vote: true\n", "");
        edit(
            observed,
            "2",
            CONFIGURATION,
            "logger: zap",
            "logger: zap\ndebug: true",
        );
    };
    check(
        options,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited: debug is true, expected to be unset, heartbeat-interval is 500, expected 250, pre-vote is missing, expected true"
        ],
    );
    let block = |observed: &mut Observed| {
        edit(
            observed,
            "2",
            CONFIGURATION,
            "  client-cert-auth: true",
            "  client-cert-auth: false",
        );
    };
    check(
        block,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited: client-transport-security.client-cert-auth is false, expected true, peer-transport-security.client-cert-auth is false, expected true"
        ],
    );
    let comment = |observed: &mut Observed| {
        edit(observed, "2", CONFIGURATION, "# Written", "# Rewritten");
        edit(observed, "2", CONFIGURATION, "\"etcd-k8s-2\"", "etcd-k8s-2");
    };
    check(
        comment,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited, no option differs"
        ],
    );
    let binary = |observed: &mut Observed| {
        let file = file_mut(observed, "2", CONFIGURATION);
        "other".clone_into(&mut file.sha256);
        file.content = None;
    };
    check(
        binary,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited and is no longer a text file"
        ],
    );
    check(
        remove(CONFIGURATION),
        &expect!["node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml is missing"],
    );
    check(
        |observed| file_mut(observed, "2", CONFIGURATION).mode = 0o600,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml has mode 0600 and owner root, expected 0640 and root"
        ],
    );
    check(
        |observed| "root".clone_into(&mut file_mut(observed, "2", CONFIGURATION).group),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml has group root, expected etcd"
        ],
    );
    check(
        |observed| edit(observed, "2", UNIT, "Nice=-5", "Nice=5"),
        &expect!["node 2 (10.0.1.12): /etc/systemd/system/etcd-k8s-2.service was edited"],
    );
    check(
        remove("/etc/systemd/system/step-renew-k8s-peer.timer"),
        &expect!["node 2 (10.0.1.12): /etc/systemd/system/step-renew-k8s-peer.timer is missing"],
    );
}

#[test]
fn finds_units() {
    check(
        |observed| stop(observed, "2"),
        &expect!["node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped"],
    );
    let disabled = |observed: &mut Observed| {
        "disabled".clone_into(&mut unit_mut(observed, "2").unit_file_state);
    };
    check(
        disabled,
        &expect!["node 2 (10.0.1.12): unit etcd-k8s-2.service is disabled"],
    );
    let timer = |observed: &mut Observed| {
        let units = &mut host_mut(observed, "2").units;
        let timer = units.get_mut("step-renew-k8s-peer.timer").expect("a timer");
        timer.unit_file_state.clear();
        "inactive".clone_into(&mut timer.active_state);
    };
    check(
        timer,
        &expect![[r#"
            node 2 (10.0.1.12): timer step-renew-k8s-peer.timer is stopped
            node 2 (10.0.1.12): unit step-renew-k8s-peer.timer is not enabled"#]],
    );
}

#[test]
fn finds_members_that_do_not_participate() {
    check(
        |observed| silence(observed, "2"),
        &expect!["node 2 (10.0.1.12): etcd-k8s-2 is not responding"],
    );
    let absent = |observed: &mut Observed| {
        stop(observed, "2");
        unlist(observed, "2");
    };
    check(
        absent,
        &expect!["node 2 (10.0.1.12): etcd-k8s-2 is not in the member list"],
    );
    let learner = |observed: &mut Observed| {
        relist(observed, |members| members[1].is_learner = true);
    };
    check(
        learner,
        &expect!["node 2 (10.0.1.12): etcd-k8s-2 is a learner and does not vote"],
    );
    check(
        |observed| lose_data(&desired(3), observed, "2"),
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2/member/wal is missing: its disk is not mounted, or the data is lost"
        ],
    );
    let joining = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        let file = host.files[CONFIGURATION].clone();
        host.files
            .insert("/etc/etcd/etcd-k8s-2-joins".to_owned(), file);
    };
    check(
        joining,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-joins lets etcd-k8s-2.service start without its data"
        ],
    );
}

#[test]
fn without_quorum_reports_members_only_if_enough_hosts_were_observed() {
    let all = |observed: &mut Observed| {
        silence(observed, "2");
        silence(observed, "3");
        without_quorum(observed);
    };
    check(
        all,
        &expect![[r#"
            node 1 (10.0.1.11): etcd-k8s-1 has no quorum
            node 2 (10.0.1.12): etcd-k8s-2 is not responding
            node 3 (10.0.1.13): etcd-k8s-3 is not responding"#]],
    );
    let enough = |observed: &mut Observed| {
        silence(observed, "2");
        lose(observed, "3");
        without_quorum(observed);
    };
    check(
        enough,
        &expect![[r#"
            node 1 (10.0.1.11): etcd-k8s-1 has no quorum
            node 2 (10.0.1.12): etcd-k8s-2 is not responding"#]],
    );
}

#[test]
fn facts_missing_from_older_releases_are_not_drift() {
    let older = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.timer_helper = None;
        for file in host.files.values_mut() {
            file.group.clear();
        }
        for fact in host.certificates.values_mut() {
            (fact.mode, fact.user) = (0, String::new());
        }
        for unit in host.units.values_mut() {
            (unit.exec_start, unit.user) = (Vec::new(), String::new());
            unit.drop_ins = vec!["/etc/systemd/system/a.service.d/a.conf".to_owned()];
        }
    };
    check(older, &expect![[""]]);
}

#[test]
fn a_unit_from_an_older_release_is_not_rewritten() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let unit = file_mut(&mut facts, "2", UNIT);
    let text = unit.content.take().expect("a unit");
    let lines = text
        .lines()
        .filter(|line| !line.starts_with("UnsetEnvironment="));
    let older: String = lines.flat_map(|line| [line, "\n"]).collect();
    assert_ne!(older, text);
    unit.sha256 = crate::host::rendered_file::sha256(older.as_bytes());
    unit.recorded_sha256.clone_from(&unit.sha256);
    unit.content = Some(older);
    let plan = crate::etcd_cluster::plan(&desired, &facts);
    assert_eq!(plan, crate::etcd_cluster::Plan::default());
}

#[test]
fn sandboxes_older_renewal_units_without_a_restart() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let path = "/etc/systemd/system/step-renew-k8s-peer.service";
    let unit = file_mut(&mut facts, "2", path);
    let text = unit.content.take().expect("a unit");
    let end = text.find("TimeoutStartSec=").expect("what came later");
    unit.sha256 = crate::host::rendered_file::sha256(&text.as_bytes()[..end]);
    unit.recorded_sha256.clone_from(&unit.sha256);
    unit.content = Some(text[..end].to_owned());
    let plan = crate::etcd_cluster::plan(&desired, &facts);
    let steps: Vec<String> = plan.steps.iter().map(ToString::to_string).collect();
    expect!["write configuration and units on node 2"].assert_eq(&steps.join("\n"));
}

#[test]
fn the_shared_data_directory_must_be_owned_by_root() {
    let older = |observed: &mut Observed| {
        let home = file_mut(observed, "2", names::HOME);
        (home.mode, home.user, home.group) = (0o700, "etcd".to_owned(), "etcd".to_owned());
    };
    check(
        older,
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd has mode 0700 and owner etcd, expected 0711 and root"
        ],
    );
}

#[test]
fn a_drop_in_causes_neither_drift_nor_a_restart() {
    let sleeps = |observed: &mut Observed| {
        silence(observed, "2");
        let unit = unit_mut(observed, "2");
        unit.drop_ins = vec!["/etc/systemd/system/etcd-k8s-2.service.d/a.conf".to_owned()];
        unit.exec_start = vec!["/bin/sleep 1000".to_owned()];
        "other".clone_into(&mut unit.executable_sha256);
    };
    check(sleeps, &expect![[""]]);
}

#[test]
fn a_cluster_that_is_being_created_has_no_drift() {
    let new = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            let host = host_mut(observed, node);
            host.owner = None;
            host.files.clear();
            host.etcd = Some(EtcdFact::default());
        }
    };
    check(new, &expect![[""]]);
}

#[test]
fn closes_only_its_own_journal() {
    let desired = desired(1);
    let mut facts = observed(&desired);
    let claims = |facts: &Observed| {
        let findings = Findings::all(&ClusterState::new(&desired, facts));
        findings.has(&key("1"), Remedy::Claim)
    };
    assert!(!claims(&facts));
    let journal = |id: &str| JournalFact {
        id: id.to_owned(),
        ..JournalFact::default()
    };
    host_mut(&mut facts, "1").journal = Some(journal("another"));
    assert!(!claims(&facts));
    host_mut(&mut facts, "1").journal = Some(journal(&desired.id));
    assert!(claims(&facts));
}

#[test]
fn reissues_a_peer_certificate_that_lacks_a_source_address() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    host_mut(&mut facts, "2").sources = vec!["10.0.1.12".to_owned(), "10.9.9.2".to_owned()];
    expect!["node 2 (10.0.1.12): the host connects to other members from 10.9.9.2, which they reject: its peer certificate is for 10.0.1.12"].assert_eq(&sentences(&desired, &facts).join("\n"));
    expect![[r#"
        issue the peer certificate of node 2
    "#]]
    .assert_eq(&planned(&desired, &facts));
    let addresses = |facts: &mut Observed, list: &[&str]| {
        let certificate = host_mut(facts, "2").certificates.get_mut(PEER);
        let list = list.iter().map(|address| (*address).to_owned());
        certificate.expect("a certificate").ip_addresses = list.collect();
    };
    addresses(&mut facts, &["10.9.9.2", "10.0.1.12"]);
    assert_eq!(planned(&desired, &facts), "");
    // Reverting the route needs no new certificate.
    host_mut(&mut facts, "2").sources.pop();
    assert_eq!(planned(&desired, &facts), "");
    addresses(&mut facts, &["10.9.9.2"]);
    assert_ne!(planned(&desired, &facts), "");
}

#[test]
fn a_missing_tmpfiles_rule_is_repaired_without_a_restart() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let vendor = "/usr/lib/tmpfiles.d".to_owned();
    let files = &mut host_mut(&mut facts, "2").files;
    files.insert(vendor, crate::observation::facts::FileFact::default());
    assert_eq!(
        sentences(&desired, &facts),
        [
            "node 2 (10.0.1.12): /etc/tmpfiles.d/00-etcd-k8s.conf, which keeps /var/lib/etcd accessible after a reboot, is missing"
        ]
    );
    assert_eq!(
        planned(&desired, &facts),
        "install the tmpfiles.d rule on the host of node 2\n"
    );
}

#[test]
fn lost_gateway_files_are_restored_with_a_restart() {
    use crate::etcd_cluster::{GatewayFiles, Step};

    let desired = desired(1).with(|next| next.has_gateway = true);
    let key = desired.nodes.keys().next().expect("a node");
    // The fixture has only the rendered files.
    let facts = observed(&desired);
    let files = GatewayFiles::paths(&desired, key);
    let drift = sentences(&desired, &facts).join("\n");
    for path in [files.anchors, files.identity] {
        assert!(drift.contains(&format!("{path} is missing")), "{drift}");
    }
    let steps = crate::etcd_cluster::plan(&desired, &facts).steps;
    let is_restart = |step: &Step| matches!(step, Step::RestartMember { .. });
    assert!(steps.iter().any(is_restart), "{steps:?}");
    // Before the gateway is enabled, their absence is no drift.
    let before = observed(&desired.with(|next| next.has_gateway = false));
    let drift = sentences(&desired, &before).join("\n");
    assert!(!drift.contains("is missing"), "{drift}");
}
