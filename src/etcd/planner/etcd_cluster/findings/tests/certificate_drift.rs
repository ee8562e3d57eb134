//! Certificates, roots and their renewal.

use expect_test::expect;

use super::*;
use crate::observation::{facts::CheckResult, observed::Observed};

#[test]
fn reports_a_failing_renewal_within_hours() {
    let desired = desired(3);
    let reported = |hours: i64| {
        let mut facts = observed(&desired);
        let host = host_mut(&mut facts, "2");
        let certificate = host.certificates.get_mut(PEER).expect("a certificate");
        certificate.renewal =
            CheckResult::Failed("https://10.0.1.10:9000: connection refused".to_owned());
        certificate.renewal_fails_since_ms = NOW_MS;
        host.now_ms = NOW_MS + hours * 3_600_000;
        // An apply cannot open a port.
        let plan = crate::etcd_cluster::phases::plan(&desired, &facts);
        assert_eq!(plan, crate::etcd_cluster::Plan::default());
        sentences(&desired, &facts)
    };
    assert_eq!(reported(1), Vec::<String>::new());
    expect![
        "node 2 (10.0.1.12): the peer certificate could not be renewed since 2026-09-21T15:13:20Z: \
         https://10.0.1.10:9000: connection refused"
    ]
    .assert_eq(&reported(2).join("\n"));
}

#[test]
fn reissues_all_expired_certificates_in_one_apply() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut facts, node);
        host.now_ms =
            host.certificates.values().map(|fact| fact.not_after_ms).max().expect("some") + 1;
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
    assert!(!sentences(&unknown, &facts).iter().any(|line| line.contains("root")));
}

#[test]
fn finds_certificates() {
    let certificate = |change: fn(&mut crate::observation::facts::CertificateFact)| {
        move |observed: &mut Observed| {
            change(host_mut(observed, "2").certificates.get_mut(PEER).expect(PEER));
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
            "node 2 (10.0.1.12): peer certificate does not match its key \
             /etc/etcd/ssl/etcd-k8s-2-peer.key"
        ],
    );
    check(
        certificate(|fact| fact.key_mode = 0o640),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0640 and owner etcd, \
             expected 0400 and etcd"
        ],
    );
    let root = |fact: &mut crate::observation::facts::CertificateFact| {
        "root".clone_into(&mut fact.key_user);
    };
    check(
        certificate(root),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0400 and owner root, \
             expected 0400 and etcd"
        ],
    );
    check(
        certificate(|fact| fact.key_mode = 0),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.key has mode 0000 and owner etcd, \
             expected 0400 and etcd"
        ],
    );
    let external_ca = |fact: &mut crate::observation::facts::CertificateFact| {
        fact.chain = CheckResult::Failed("CN=x is not signed by CN=main Root CA".to_owned());
    };
    check(
        certificate(external_ca),
        &expect!["node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt was not issued by main"],
    );
    check(
        certificate(|fact| fact.mode = 0),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt has mode 0000 and owner etcd, \
             expected 0644 and etcd"
        ],
    );
    let owned =
        |fact: &mut crate::observation::facts::CertificateFact| "root".clone_into(&mut fact.user);
    check(
        certificate(owned),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/ssl/etcd-k8s-2-peer.crt has mode 0644 and owner root, \
             expected 0644 and etcd"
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
            "node 2 (10.0.1.12): the peer certificate is not valid yet according to this host's \
             clock"
        ],
    );
}

#[test]
fn reissues_a_peer_certificate_that_lacks_a_source_address() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    host_mut(&mut facts, "2").sources = vec!["10.0.1.12".to_owned(), "10.9.9.2".to_owned()];
    expect![
        "node 2 (10.0.1.12): the host connects to other members from 10.9.9.2, which they reject: \
         its peer certificate is for 10.0.1.12"
    ]
    .assert_eq(&sentences(&desired, &facts).join("\n"));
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
