//! Observes a member that requires client certificates.

use crate::{
    harness::{Harness, plain_file, until},
    member::{ID, OWNER},
    proto::{
        EtcdFact, EtcdQuery, File, ObserveRequest, control_unit_request::Verb,
        item::Item as Desired,
    },
};

const UNIT: &str = "etcd-tls.service";
const ENDPOINT: &str = "https://127.0.0.1:4379";
/// Self-signed, and used as the root and by both ends.
const CERTIFICATE: &str = "/etc/etcd/tls.crt";
const KEY: &str = "/etc/etcd/tls-key.pem";

/// Needs the binaries of etcd `version` on the host.
pub(crate) async fn check_connections(harness: &mut Harness, version: &str) {
    start(harness).await;
    // A probe during the first election is repeated.
    let fact = until("one connection carries an observation", async || {
        let before = accepted_connections(harness);
        let fact = observe(harness, "").await;
        (fact.linearizable && accepted_connections(harness) == before + 1).then_some(fact)
    })
    .await;
    assert_eq!((fact.version.as_str(), fact.error.as_str()), (version, ""));
    assert_eq!(fact.members.len(), 1);

    let other = observe(harness, "other.example").await;
    assert!(!other.reachable && other.error.contains("invalid peer certificate"), "{other:?}");
}

async fn start(harness: &mut Harness) {
    let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let files = [(CERTIFICATE, pair.cert.pem()), (KEY, pair.signing_key.serialize_pem())];
    let files = files.map(|(path, pem)| {
        Desired::File(File { path: path.to_owned(), content: pem.into_bytes(), ..plain_file() })
    });
    harness.ensure(OWNER, ID, files).await;
    let unit = format!(
        "[Service]\n\
         Type=notify\n\
         ExecStart=/opt/bin/etcd --data-dir /var/lib/etcd/tls --enable-grpc-gateway=false \
         --listen-client-urls {ENDPOINT} --advertise-client-urls {ENDPOINT} \
         --listen-peer-urls http://127.0.0.1:4380 --client-cert-auth \
         --trusted-ca-file {CERTIFICATE} --cert-file {CERTIFICATE} --key-file {KEY}\n"
    );
    harness.unit(OWNER, ID, UNIT, &unit).await;
    harness.control(OWNER, UNIT, Verb::Start).await;
}

async fn observe(harness: &mut Harness, server_name: &str) -> EtcdFact {
    let request = ObserveRequest {
        etcd: vec![EtcdQuery {
            endpoint: ENDPOINT.to_owned(),
            ca_path: CERTIFICATE.to_owned(),
            certificate_path: CERTIFICATE.to_owned(),
            key_path: KEY.to_owned(),
            server_name: server_name.to_owned(),
            ..EtcdQuery::default()
        }],
        ..ObserveRequest::default()
    };
    let observed = harness.node.observe(request).await.expect("facts");
    observed.into_inner().etcd.remove(0)
}

/// The number of TCP connections that the host has accepted.
fn accepted_connections(harness: &Harness) -> u64 {
    let text = harness.root(&["cat", "/proc/net/snmp"]);
    let mut rows = text.lines().filter(|line| line.starts_with("Tcp:"));
    let (names, values) = (rows.next().expect("names"), rows.next().expect("values"));
    let mut counters = names.split(' ').zip(values.split(' '));
    let (_, value) = counters.find(|(name, _)| *name == "PassiveOpens").expect("the counter");
    value.parse().expect("a number")
}
