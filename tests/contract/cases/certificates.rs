//! Signing, the CA's register, and the transfer of keys.

use host::proto::{
    CaQuery, CertificateQuery, Consumer, EtcdQuery, Item, Revocations, TokenKey,
    control_unit_request::Verb, item,
};

use super::{CLUSTER, ID, OTHER_ID, PROBE, Site, Transcript, change, local};

const CA: &str = "etcd_step_ca/main";
const DIRECTORY: &str = "/etc/step-ca";

pub(super) async fn run(site: &Site<'_>, out: &mut Transcript) {
    Box::pin(signing(site, out)).await;
    Box::pin(copies(site, out)).await;
    Box::pin(member_files(site, out)).await;
}

fn consumer(name: &str, id: &str) -> Consumer {
    Consumer { name: name.to_owned(), id: id.to_owned(), ..Consumer::default() }
}

/// How the helper on host 1 reaches its member as a user other than root.
pub(super) fn as_probe() -> EtcdQuery {
    EtcdQuery {
        certificate_path: "/etc/probe.crt".to_owned(),
        key_path: "/etc/probe.key".to_owned(),
        ..local(1)
    }
}

async fn signing(site: &Site<'_>, out: &mut Transcript) {
    for (situation, id) in [("new", ID), ("again", ID), ("with another ID", OTHER_ID)] {
        let reply = call!(site, 1 => enter_consumer(EnterConsumerRequest {
            ca_directory: DIRECTORY, consumer: consumer("other", id),
        }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
    for (situation, record) in [("with a record", "a"), ("with a new record", "b"), ("without", "")]
    {
        let reply = call!(site, 1 => enter_consumer(EnterConsumerRequest {
            ca_directory: DIRECTORY,
            consumer: Consumer { record: record.to_owned(), ..consumer("other", ID) },
        }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
    for (situation, id) in [("with another ID", OTHER_ID), ("registered", ID), ("again", ID)] {
        let reply = call!(site, 1 => forget_consumer(ForgetConsumerRequest {
            ca_directory: DIRECTORY, consumer: consumer("other", id),
        }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
    let query = CertificateQuery { path: local(1).certificate_path, ..CertificateQuery::default() };
    let names = call!(site, 1 => observe(ObserveRequest { certificates: [query] }))
        .ok()
        .certificates
        .remove(0)
        .dns_names;
    let EtcdQuery { certificate_path, key_path, .. } = as_probe();
    let reply = call!(site, 1 => create_certificate_request(CreateCertificateRequestRequest {
        owner: PROBE, id: ID, key_path: &key_path, user: "root", group: "root", mode: 0o400_u32,
        common_name: "probe", dns_names: names.clone(),
    }));
    out.show("without a key", &reply, |found| change(found.key));
    let (csr, id) = (reply.ok().csr_pem, site.cluster_id().await);
    let sign = async |id: &str, is_short_lived: bool| {
        call!(site, 1 => sign(SignRequest {
            ca_directory: DIRECTORY, ca_port: 9000_u32, csr_pem: &csr, common_name: "probe",
            dns_names: names.clone(), lifetime_seconds: 7200_u32, consumer: consumer("k8s", id),
            is_short_lived,
        }))
    };
    out.note("for another cluster of the same name", &sign(OTHER_ID, false).await);
    let reply = sign(&id, false).await;
    out.note("for the cluster", &reply);
    let reply = call!(site, 1 => install_certificate(InstallCertificateRequest {
        owner: PROBE, id: ID, path: certificate_path, key_path, chain_pem: reply.ok().chain_pem,
        user: "root",
        group: "root", mode: 0o644_u32,
    }));
    out.show("new", &reply, |found| change(found.outcome));
    let reply = call!(
        site,
        1 => control_unit(
            ControlUnitRequest { owner: CA, unit: "step-ca.service", verb: Verb::Stop }
        )
    );
    out.show("stopping step-ca", &reply, |found| change(found.outcome));
    out.note("without step-ca", &sign(&id, false).await);
    out.note("short-lived, without step-ca", &sign(&id, true).await);
}

async fn copies(site: &Site<'_>, out: &mut Transcript) {
    let initialise = async |host, is_copy: bool| {
        call!(site, host => initialise_ca(InitialiseCaRequest {
            owner: CA, id: ID, directory: DIRECTORY, name: "main", provisioner: "etcd-provisioner",
            dns_names: ["localhost".to_owned()], listen: ":9000", root_lifetime_hours: 87_600_u32,
            intermediate_lifetime_hours: 87_600_u32, min_lifetime: "1h", default_lifetime: "2h",
            max_lifetime: "3h",
            step_path: format!("/opt/step/{}/step", planner::release::version::STEP), is_copy,
        }))
    };
    for (situation, host, is_copy) in [
        ("with another ID", 1, false),
        ("a copy without keys", 2, true),
        ("new", 3, false),
        ("again", 3, false),
    ] {
        out.show(situation, &initialise(host, is_copy).await, |found| change(found.outcome));
    }
    for (situation, recipient, host) in [
        ("encrypted to another helper", 3, 2),
        ("over another CA", 3, 3),
        ("new", 2, 2),
        ("again", 2, 2),
    ] {
        let offered = call!(site, recipient => offer_key(OfferKeyRequest {})).ok();
        let sealed = call!(
            site,
            1 => seal_ca(SealCaRequest { ca_directory: DIRECTORY, recipient: offered.recipient })
        )
        .ok();
        let reply = call!(site, host => place_ca(PlaceCaRequest {
            owner: CA, id: ID, ca_directory: DIRECTORY, sealed: sealed.sealed,
        }));
        out.show(situation, &reply, |found| change(found.outcome));
    }
    for situation in ["a copy: configured, running, consumers", "a configured copy"] {
        let query = CaQuery { directory: DIRECTORY.to_owned(), port: 9000, ..CaQuery::default() };
        let reply = call!(site, 2 => observe(ObserveRequest { cas: [query] }));
        out.show(situation, &reply, |found| {
            (found.cas[0].present, found.cas[0].healthy, found.cas[0].consumers.len())
        });
        initialise(2, true).await.ok();
    }
    out.note(
        "without a CA",
        &call!(
            site,
            4 => seal_ca(SealCaRequest { ca_directory: DIRECTORY, recipient: super::RECIPIENT })
        ),
    );
    let reply = call!(
        site,
        1 => retire_ca(
            RetireCaRequest { owner: CA, unit: "previous-ca.service", ca_directory: DIRECTORY }
        )
    );
    out.show("a missing unit", &reply, |found| change(found.outcome));
}

async fn member_files(site: &Site<'_>, out: &mut Transcript) {
    const PATH: &str = "/etc/etcd/ssl/etcd-probe-1-token.pem";
    let id = site.cluster_id().await;
    let ensure = async |host, item| {
        call!(
            site,
            host => ensure(
                EnsureRequest { owner: CLUSTER, id: &id, items: [Item { item: Some(item) }] }
            )
        )
    };
    let token_key = |sealed| {
        item::Item::TokenKey(TokenKey {
            path: PATH.to_owned(),
            user: "root".to_owned(),
            group: "root".to_owned(),
            sealed,
        })
    };
    let offered = call!(site, 2 => offer_key(OfferKeyRequest {}));
    out.show("a recipient", &offered, |found| !found.recipient.is_empty());
    let recipient = offered.ok().recipient;
    let seal = async || {
        call!(
            site,
            1 => seal_token_key(
                SealTokenKeyRequest { owner: CLUSTER, path: PATH, recipient: &recipient }
            )
        )
    };
    out.note("without a key", &seal().await);
    ensure(1, token_key(Vec::new())).await.ok();
    for situation in ["a copied token key", "again"] {
        out.show(situation, &ensure(2, token_key(seal().await.ok().sealed)).await, |found| {
            change(found.outcomes[0])
        });
    }
    for serial in [7, 9] {
        ensure(
            1,
            item::Item::Revocations(Revocations {
                cluster: "k8s".to_owned(),
                serials: vec![format!("{serial:016x}")],
                is_provisional: false,
            }),
        )
        .await
        .ok();
    }
    assert_eq!(
        formats::pki::revocation::parse(&site.read(1, "/etc/etcd/etcd-k8s-revoked-serials").await),
        [7, 9].map(Into::into).into()
    );
}
