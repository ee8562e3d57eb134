//! Creates and starts a CA through the helper, with the real step and step-ca.

use crate::{
    harness::{Harness, until},
    proto::{
        CaFact, CaQuery, Consumer, CreateCertificateRequestRequest, InitialiseCaRequest,
        ObserveRequest, SignRequest, control_unit_request::Verb,
    },
    release::{Archive, install},
};

pub(crate) const OWNER: &str = "etcd_step_ca/main";
pub(crate) const ID: &str = "ca-1";
pub(crate) const DIRECTORY: &str = "/etc/step-ca";
pub(crate) const ROOT: &str = "/etc/step-ca/certs/root_ca.crt";
pub(crate) const UNIT: &str = "step-ca.service";
pub(crate) const PORT: u32 = 9000;

/// The cluster that requests certificates.
pub(crate) const CLUSTER: &str = "etcd_cluster/k8s";
pub(crate) const CLUSTER_ID: &str = "k8s-1";
pub(crate) const KEY: &str = "/etc/etcd/ssl/etcd-k8s-1-peer.key";
const NAMES: [&str; 2] = ["etcd-k8s-1", "k8s.peer.etcd.internal"];

/// The request that creates the CA on this host.
pub(crate) fn ca_request(harness: &Harness) -> InitialiseCaRequest {
    InitialiseCaRequest {
        owner: OWNER.to_owned(),
        id: ID.to_owned(),
        directory: DIRECTORY.to_owned(),
        name: "Main".to_owned(),
        provisioner: "etcd-provisioner".to_owned(),
        dns_names: vec![harness.address(), "main.ca.etcd.internal".to_owned()],
        listen: format!(":{PORT}"),
        root_lifetime_hours: 87_600,
        intermediate_lifetime_hours: 43_800,
        min_lifetime: "1h".to_owned(),
        default_lifetime: "24h".to_owned(),
        max_lifetime: "48h".to_owned(),
        step_path: "/opt/bin/step".to_owned(),
        ..InitialiseCaRequest::default()
    }
}

/// Installs step and step-ca.
pub(crate) async fn install_binaries(harness: &mut Harness) {
    for program in ["step", "step-ca"] {
        let archive = Archive::only(program);
        let header = archive.header(OWNER, ID, program, &[program]);
        install(&mut harness.node, header, &archive.content).await.expect("installed");
    }
}

/// Creates and starts the CA.
pub(crate) async fn start(harness: &mut Harness) {
    install_binaries(harness).await;
    let request = ca_request(harness);
    harness.node.initialise_ca(request).await.expect("created");
    serve(harness).await;
}

/// Starts step-ca and waits until it is healthy.
pub(crate) async fn serve(harness: &mut Harness) {
    let content = format!(
        "[Service]\nUser=step-ca\nExecStart=/opt/bin/step-ca --password-file \
         {DIRECTORY}/secrets/intermediate_password \
         {DIRECTORY}/config/ca.json\nEnvironment=STEPPATH={DIRECTORY}\n"
    );
    harness.unit(OWNER, ID, UNIT, &content).await;
    harness.control(OWNER, UNIT, Verb::Start).await;
    until("step-ca is healthy", async || fact(harness).await.healthy.then_some(())).await;
}

/// Observes the CA.
pub(crate) async fn fact(harness: &mut Harness) -> CaFact {
    let query = CaQuery { directory: DIRECTORY.to_owned(), port: PORT, ..CaQuery::default() };
    let request = ObserveRequest { cas: vec![query], ..ObserveRequest::default() };
    let observed = harness.node.observe(request).await.expect("facts");
    observed.into_inner().cas.remove(0)
}

/// Has the helper create a key and a CSR for [`CLUSTER`], and returns the signing request.
pub(crate) async fn request(harness: &mut Harness) -> SignRequest {
    let names = NAMES.map(str::to_owned).to_vec();
    let addresses = vec![harness.address(), "127.0.0.1".to_owned()];
    let request = CreateCertificateRequestRequest {
        owner: CLUSTER.to_owned(),
        id: CLUSTER_ID.to_owned(),
        key_path: KEY.to_owned(),
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o400,
        common_name: NAMES[1].to_owned(),
        dns_names: names.clone(),
        ip_addresses: addresses.clone(),
        replaces_key: false,
    };
    let created = harness.node.create_certificate_request(request).await;
    SignRequest {
        ca_directory: DIRECTORY.to_owned(),
        ca_port: PORT,
        csr_pem: created.expect("a request").into_inner().csr_pem,
        common_name: NAMES[1].to_owned(),
        dns_names: names,
        ip_addresses: addresses,
        lifetime_seconds: 24 * 3600,
        consumer: Some(consumer("k8s", CLUSTER_ID)),
        external_ca: None,
        is_short_lived: false,
        ..SignRequest::default()
    }
}

pub(crate) fn consumer(name: &str, id: &str) -> Consumer {
    Consumer {
        client_name: String::new(),
        name: name.to_owned(),
        id: id.to_owned(),
        record: String::new(),
    }
}
