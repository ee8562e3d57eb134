//! Creates a CA idempotently, and checks what it signs.

use lab::Release;

use crate::{
    ca::{
        DIRECTORY, OWNER, ROOT, UNIT, ca_request, consumer, fact, install_binaries, request, serve,
        start,
    },
    harness::{Harness, refused},
    proto::{
        ForgetConsumerRequest, Outcome, SignRequest, control_unit_request::Verb, failure::Kind,
    },
};

#[tokio::test]
async fn creates_a_ca_once_with_private_secrets() {
    let mut harness = Harness::up("made", Release::Bookworm).await;
    install_binaries(&mut harness).await;
    let request = ca_request(&harness);
    let created = harness.node.initialise_ca(request.clone()).await;
    let created = created.expect("created").into_inner();
    assert_eq!(created.outcome(), Outcome::Added);
    assert!(created.configuration_changed);
    let again = harness.node.initialise_ca(request.clone()).await;
    let again = again.expect("there").into_inner();
    assert_eq!(again.outcome(), Outcome::NotNeeded);
    assert!(!again.configuration_changed);
    assert_eq!(again.root_pem, created.root_pem);
    let fingerprint = harness.root(&["/opt/bin/step", "certificate", "fingerprint", ROOT]);
    assert_eq!(created.root_fingerprint, fingerprint);
    let intermediate = format!("{DIRECTORY}/certs/intermediate_ca.crt");
    harness.root(&["/opt/bin/step", "certificate", "verify", &intermediate, "--roots", ROOT]);
    let secrets = format!("{DIRECTORY}/secrets");
    let open = harness.root(&[
        "find",
        &secrets,
        "!",
        "-type",
        "d",
        "(",
        "!",
        "-perm",
        "400",
        "-o",
        "!",
        "-user",
        "root",
        ")",
        "-printf",
        "%f %m %u:%g\\n",
    ]);
    let mut open: Vec<&str> = open.lines().collect();
    open.sort_unstable();
    let signs = ["intermediate_ca_key", "intermediate_password"];
    let signs = signs.map(|name| format!("{name} 440 root:step-ca"));
    assert_eq!(open, signs, "only root can read the other files");

    // Adding a name changes the configuration, but not the root or the keys.
    let mut more = request;
    more.dns_names.push("ca.example".to_owned());
    let changed = harness.node.initialise_ca(more).await;
    let changed = changed.expect("changed").into_inner();
    assert_eq!(changed.outcome(), Outcome::Updated);
    assert!(changed.configuration_changed);
    assert_eq!(changed.root_pem, created.root_pem);
    serve(&mut harness).await;
    let observed = fact(&mut harness).await;
    assert_eq!(observed.root_fingerprint, fingerprint);
    assert_eq!(observed.provisioners[0], "etcd-provisioner");
    assert!(observed.intermediate_not_after_ms < observed.root_not_after_ms, "{observed:?}");
    harness.down();
}

#[tokio::test]
async fn signs_only_the_expected_names_for_the_registered_consumer() {
    let mut harness = Harness::up("signs", Release::Bullseye).await;
    start(&mut harness).await;
    let good = request(&mut harness).await;

    // These are rejected before the consumer is registered.
    for bad in [
        SignRequest { dns_names: vec!["k8s.peer.etcd.internal".to_owned()], ..good.clone() },
        SignRequest { common_name: "etcd-k8s-1".to_owned(), ..good.clone() },
        SignRequest { consumer: Some(consumer("other", "2")), ..good.clone() },
    ] {
        refused(Kind::NamesRefused, harness.node.sign(bad).await);
    }
    assert_eq!(fact(&mut harness).await.consumers, []);

    let signed = harness.node.sign(good.clone()).await;
    let signed = signed.expect("signed").into_inner();
    assert_eq!(signed.chain_pem.matches("BEGIN CERTIFICATE").count(), 2);
    assert_eq!(signed.root_pem, harness.root(&["cat", ROOT]) + "\n");
    assert_eq!(fact(&mut harness).await.consumers, [consumer("k8s", "k8s-1")]);
    // A token is single-use, but the same CSR can be signed repeatedly.
    harness.node.sign(good.clone()).await.expect("again");

    let other = SignRequest { consumer: Some(consumer("k8s", "k8s-2")), ..good.clone() };
    let failure = refused(Kind::Conflict, harness.node.sign(other.clone()).await);
    assert!(failure.message.contains("k8s-1"), "{failure:?}");
    let forget = ForgetConsumerRequest {
        ca_directory: DIRECTORY.to_owned(),
        consumer: good.consumer.clone(),
    };
    let forgotten = harness.node.forget_consumer(forget).await;
    assert_eq!(forgotten.expect("forgotten").into_inner().outcome(), Outcome::Updated);
    harness.node.sign(other.clone()).await.expect("free now");

    let long = SignRequest { lifetime_seconds: 10 * 24 * 3600, ..other.clone() };
    let failure = refused(Kind::CaRefused, harness.node.sign(long).await);
    assert!(failure.message.contains("more than"), "{failure:?}");

    let elsewhere = SignRequest { ca_directory: "/etc/step-ca-other".to_owned(), ..other.clone() };
    let failure = refused(Kind::CaUnavailable, harness.node.sign(elsewhere).await);
    assert_eq!(failure.subject, "/etc/step-ca-other");
    harness.control(OWNER, UNIT, Verb::Stop).await;
    let failure = refused(Kind::CaUnavailable, harness.node.sign(other.clone()).await);
    assert!(failure.message.contains("refused"), "{failure:?}");

    expire_intermediate(&harness);
    harness.control(OWNER, UNIT, Verb::Start).await;
    let failure = refused(Kind::CaUnavailable, harness.node.sign(other).await);
    assert!(failure.message.contains("expired"), "{failure:?}");
    harness.down();
}

/// Replaces the intermediate with an expired one for the same key.
fn expire_intermediate(harness: &Harness) {
    let script = format!(
        "cd {DIRECTORY} && /opt/bin/step certificate create 'Main Intermediate CA' \
         /tmp/expired.crt --key secrets/intermediate_ca_key --password-file \
         secrets/intermediate_password --profile intermediate-ca --ca certs/root_ca.crt --ca-key \
         secrets/root_ca_key --ca-password-file secrets/root_password --not-before=-48h \
         --not-after=-24h && cat /tmp/expired.crt >certs/intermediate_ca.crt"
    );
    harness.root(&["sh", "-ceu", &script]);
}
