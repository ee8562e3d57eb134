//! Renewal keeps a certificate's names, and leaves the certificate unchanged if it fails.

use std::time::Duration;

use lab::Release;
use serde_json::json;

use crate::{
    ca::{
        CLUSTER, CLUSTER_ID, KEY, OWNER, PORT, ROOT, UNIT, ca_request, fact, install_binaries,
        request, serve, start,
    },
    harness::{HELPER, Harness, plain_file},
    proto::{
        CertificateFact, CertificateQuery, File, InitialiseCaRequest, InstallCertificateRequest,
        ObserveRequest, Outcome, SignRequest, control_unit_request::Verb, item::Item as Desired,
    },
};

const PATH: &str = "/etc/etcd/ssl/etcd-k8s-1-peer.crt";
const ISSUER: &str = "/etc/etcd/issuers/main.json";
/// The command that the timer runs.
const RENEW: [&str; 8] = [HELPER, "renew", "--certificate", PATH, "--key", KEY, "--issuer", ISSUER];
/// The provider chooses the serial number of every certificate that its own CA renews.
const SERIAL: &str = "0123456789abcdef";
const CA_UNAVAILABLE: &str = "failed at every URL of CA main";

/// Forces a renewal, checks its exit code and that its output contains `expected`, and returns that
/// output.
#[track_caller]
fn force_renewal(harness: &Harness, code: i32, expected: &str) -> String {
    let argv = [&RENEW[..], &["--force"]].concat();
    let output = harness.host().root(&argv).expect("the helper starts");
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    let text = if code == 0 { &output.stdout } else { &output.stderr };
    let text = String::from_utf8_lossy(text).into_owned();
    assert!(text.contains(expected), "{output:?}");
    text
}

/// Verifies the certificate with the real step, and returns its facts.
async fn certificate(harness: &mut Harness) -> CertificateFact {
    harness.root(&["/opt/bin/step", "certificate", "verify", PATH, "--roots", ROOT]);
    let query = CertificateQuery {
        path: PATH.to_owned(),
        key_path: KEY.to_owned(),
        ..CertificateQuery::default()
    };
    let request = ObserveRequest { certificates: vec![query], ..ObserveRequest::default() };
    let observed = harness.node.observe(request).await.expect("facts");
    let observed = observed.into_inner().certificates.remove(0);
    assert!(observed.key_matches && observed.error.is_empty(), "{observed:?}");
    observed
}

fn names(fact: &CertificateFact) -> (&str, &[String], &[String]) {
    (&fact.common_name, &fact.dns_names, &fact.ip_addresses)
}

/// Has the CA sign a certificate, and installs it.
async fn issue(harness: &mut Harness) {
    let request = SignRequest { serial: SERIAL.to_owned(), ..request(harness).await };
    issue_as(harness, request).await;
}

async fn issue_as(harness: &mut Harness, request: SignRequest) {
    let signed = harness.node.sign(request).await.expect("signed").into_inner();
    let request = InstallCertificateRequest {
        owner: CLUSTER.to_owned(),
        id: CLUSTER_ID.to_owned(),
        path: PATH.to_owned(),
        key_path: KEY.to_owned(),
        chain_pem: signed.chain_pem,
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o444,
    };
    let installed = harness.node.install_certificate(request.clone()).await;
    assert_eq!(installed.expect("installed").into_inner().outcome(), Outcome::Added);
    let again = harness.node.install_certificate(request).await;
    assert_eq!(again.expect("there").into_inner().outcome(), Outcome::NotNeeded);
}

/// Writes the issuer file. Nothing listens at its first URL.
async fn trust(harness: &mut Harness, fingerprint: &str, root_pem: &str) {
    let address = harness.address();
    let issuer = json!({
        "format": 1,
        "name": "main",
        "urls": [format!("https://{address}:1"), format!("https://{address}:{PORT}")],
        "fingerprint": fingerprint,
        "root_pem": root_pem,
    });
    let file =
        File { path: ISSUER.to_owned(), content: issuer.to_string().into_bytes(), ..plain_file() };
    harness.ensure(CLUSTER, CLUSTER_ID, [Desired::File(file)]).await;
}

/// Why a renewal could not reach the CA; empty if it could.
async fn issuer_error(harness: &mut Harness) -> String {
    let request = ObserveRequest { issuers: vec![ISSUER.to_owned()], ..ObserveRequest::default() };
    let observed = harness.node.observe(request).await.expect("facts");
    observed.into_inner().issuers.remove(0).error
}

#[tokio::test]
async fn renews_with_the_same_key_and_names_at_any_reachable_url() {
    let mut harness = Harness::up("renewal", Release::Trixie).await;
    start(&mut harness).await;
    issue(&mut harness).await;
    let ca = fact(&mut harness).await;
    assert_eq!(issuer_error(&mut harness).await, "", "no issuer file");
    trust(&mut harness, &ca.root_fingerprint, &ca.root_pem).await;
    assert_eq!(issuer_error(&mut harness).await, "", "one of the two URLs responds");
    let first = certificate(&mut harness).await;

    assert_eq!(harness.root(&RENEW), "", "not due");
    let tested = CertificateFact { renewal_error: Some(String::new()), ..first.clone() };
    assert_eq!(certificate(&mut harness).await, tested, "only the dry run has passed");
    let renewed = format!("renewed {PATH}");
    force_renewal(&harness, 0, &renewed);
    let second = certificate(&mut harness).await;
    assert_ne!(second.fingerprint, first.fingerprint);
    assert_eq!(second.chain_fingerprint, first.chain_fingerprint);
    assert_eq!(names(&second), names(&first));
    assert_eq!(harness.root(&["stat", "--format", "%a %U:%G", PATH]), "444 root:root");
    let good = harness.root(&["cat", "/var/lib/etcd-node/renew/main.json"]);
    assert!(good.contains(&format!(":{PORT}\"")), "{good}");

    // A renewed certificate can be renewed again.
    assert_eq!(harness.root(&RENEW), "", "not due");
    force_renewal(&harness, 0, &renewed);
    let third = certificate(&mut harness).await;
    assert_ne!(third.fingerprint, second.fingerprint);
    assert_eq!(names(&third), names(&first));

    // A server at the CA's address with another root is not trusted.
    let other = "/tmp/other.crt";
    harness.root(&[
        "/opt/bin/step",
        "certificate",
        "create",
        "Other",
        other,
        "/tmp/other.key",
        "--profile",
        "root-ca",
        "--no-password",
        "--insecure",
    ]);
    let other_pem = harness.root(&["cat", other]);
    let other_sum = harness.root(&["/opt/bin/step", "certificate", "fingerprint", other]);
    trust(&mut harness, &other_sum, &other_pem).await;
    assert_ne!(issuer_error(&mut harness).await, "");
    force_renewal(&harness, 1, CA_UNAVAILABLE);
    trust(&mut harness, &ca.root_fingerprint, &other_pem).await;
    force_renewal(&harness, 1, "does not match the fingerprint in that file");
    trust(&mut harness, &ca.root_fingerprint, &ca.root_pem).await;
    harness.control(OWNER, UNIT, Verb::Stop).await;
    let why = issuer_error(&mut harness).await;
    assert!(why.contains(&format!(":{PORT}: ")), "{why}");
    let error = force_renewal(&harness, 1, CA_UNAVAILABLE);
    assert!(error.contains("more hours"), "{error}");
    assert_eq!(certificate(&mut harness).await, third, "kept");
    harness.down();
}

#[tokio::test]
async fn renewals_keep_the_serial_number_and_outlast_two_lifetimes() {
    const LIFETIME_S: u32 = 10;
    let mut harness = Harness::up("serial", Release::Trixie).await;
    install_binaries(&mut harness).await;
    let short = InitialiseCaRequest { min_lifetime: "1s".to_owned(), ..ca_request(&harness) };
    harness.node.initialise_ca(short).await.expect("created");
    serve(&mut harness).await;
    let ca = fact(&mut harness).await;
    trust(&mut harness, &ca.root_fingerprint, &ca.root_pem).await;
    let serial = SERIAL.to_owned();
    let request = SignRequest {
        serial: serial.clone(),
        lifetime_seconds: LIFETIME_S,
        ..request(&mut harness).await
    };
    issue_as(&mut harness, request).await;
    let first = certificate(&mut harness).await;
    let lifetime_ms = |fact: &CertificateFact| fact.not_after_ms - fact.not_before_ms;

    let mut latest = first.clone();
    while latest.not_after_ms < first.not_after_ms + i64::from(LIFETIME_S) * 2000 {
        tokio::time::sleep(Duration::from_secs(2)).await;
        force_renewal(&harness, 0, "renewed");
        latest = certificate(&mut harness).await;
        assert_eq!((&latest.serial, names(&latest)), (&serial, names(&first)));
        assert_eq!(lifetime_ms(&latest), lifetime_ms(&first));
    }
    // /renew would draw another number.
    let url = format!("https://{}:{PORT}", harness.address());
    let renew = ["/opt/bin/step", "ca", "renew", "--force", "--root", ROOT, "--ca-url", &url];
    let refused = harness.host().root(&[&renew[..], &[PATH, KEY]].concat()).expect("step starts");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("authorization"), "{refused:?}");
    harness.down();
}
