//! Performs a client certificate's steps through the helper on each host.

use host::proto::{Consumer, control_unit_request::Verb};
use planner::{
    etcd_client_certificate::{Cluster, Desired, Manifest, installed, path_unit, subject, units},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::holdings::Holding,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use crate::{
    etcd_client_certificate::{EtcdClientCertificate, reload},
    on_hosts::{Job, Target},
    pki::{
        external::Provisioner,
        issuance::{self, Order},
    },
    remote::requests::{self, control, ensure},
};

/// Writes the root certificates and the renewal units.
pub(super) async fn install(
    job: &Job<'_, EtcdClientCertificate>,
    key: &NodeKey,
    precedes_reload: bool,
) -> Result<Ensure, HostError> {
    let Target { hosts, ca, .. } = job.target;
    let desired = job.desired;
    let issuer = &desired.issuer;
    // Prefer a copy on the hosts, because the CA may be down and is needed only for signing.
    let root = match issuance::known_root(hosts, issuer, key).await {
        Some(root) => root,
        None => issuance::root(hosts, ca, issuer).await?,
    };
    let manifest = Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key.clone(),
        record: desired.record.clone(),
    };
    let owner = desired.owner();
    let request =
        requests::ensure_request(desired, installed(desired, &root), Some(manifest.to_json()));
    if precedes_reload {
        reload::defer(job, key).await?;
    }
    ensure(hosts, key, request).await?;
    for unit in units(desired) {
        control(hosts, key, &owner, &unit, Verb::Enable, true).await?;
        if !(precedes_reload && unit == path_unit(desired)) {
            control(hosts, key, &owner, &unit, Verb::Start, true).await?;
        }
    }
    Ok(Ensure::Updated)
}

/// The cluster under whose name the CA knows the certificate.
pub(super) fn consumer(desired: &Desired) -> Consumer {
    let Cluster { name, id, .. } = &desired.cluster;
    Consumer { name: name.to_string(), id: id.clone(), ..Consumer::default() }
}

/// Generates the key and has the CA sign the certificate.
pub(super) async fn issue(
    job: &Job<'_, EtcdClientCertificate>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let config = job.config;
    let desired = job.desired;
    let host = job.view.observed.host(key);
    let present = host.and_then(|host| host.certificates.get(&desired.certificate_file));
    let order = Order {
        owner: (desired.owner(), &desired.id),
        path: desired.certificate_file.clone(),
        key_path: desired.key_file.clone(),
        user: &desired.user,
        group: &desired.group,
        key_mode: desired.key_mode,
        subject: subject(desired),
        lifetime_s: desired.lifetime_s,
        issuer: &desired.issuer,
        // The CA issues a cluster's names only to the consumer with that cluster's ID.
        consumer: consumer(desired),
        has_stable_serial: desired.has_stable_serials(),
        current: present.and_then(|fact| Holding::of(key, fact)),
        replaces_key: job.view.joining.contains(key) && present.is_some_and(|fact| fact.present),
        external_ca: Provisioner::of(
            &desired.issuer,
            &config.cluster.member(|cluster| &cluster.issuer),
            &config.issuer_password,
        )?,
    };
    let hosts = &job.target.hosts;
    let ca = &job.target.ca;
    // If the CA fails, the path unit keeps watching the current certificate.
    let signed = issuance::obtain(hosts, ca, key, order).await?;
    job.record_unsaved_certificates(key).await;
    if desired.reload_unit.is_some() {
        reload::defer(job, key).await?;
    }
    issuance::install(hosts, key, signed).await
}
