//! Revokes the certificates of a resource on the hosts of its cluster's members.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use host::proto::{EnsureRequest, FileQuery, ObserveRequest};
use model::{Attr, Diagnostic, Diagnostics, Path};
use planner::{
    config::cluster_handle::ClusterHandle,
    etcd_backup_schedule::Cluster,
    etcd_cluster::names,
    host::item::Item,
    name::NodeKey,
    pki::revocation::{ATTRIBUTE, Delivery, check_deliveries},
    revocation,
};
use runtime::diagnostics::HostError;

use crate::{
    backup::access,
    config::{cluster_handle, ssh},
    context::Context,
    remote::{hosts::Hosts, requests},
};

const TIMEOUT: Duration = Duration::from_mins(1);

/// Warns if the cluster would not enforce a revocation. This is not an error, because an existing
/// certificate cannot become revocable, so it may have to be created before the members can
/// restart.
pub(crate) fn check_cluster(on_destroy: &Attr<bool>, cluster: &Attr<ClusterHandle>) -> Diagnostics {
    let is_off = cluster.known().is_some_and(|cluster| cluster.certificate_revocation.is_null());
    if !is_off || !on_destroy.is_true() {
        return Diagnostics::new();
    }
    let detail = "The members do not check for revoked certificates, so destroying or replacing \
                  this resource will fail.";
    let hint = "Set certificate_revocation = true on the etcd_cluster, which restarts its members \
                one at a time.";
    Diagnostic::warning("revoke_on_destroy requires certificate_revocation", detail)
        .with_hint(hint)
        .at(ATTRIBUTE)
        .into()
}

/// Announces the revocation in the plan that destroys a resource.
pub(crate) fn announce(on_destroy: &Attr<bool>, cluster: &Attr<ClusterHandle>) -> Diagnostics {
    if !on_destroy.is_true() {
        return Diagnostics::new();
    }
    let cluster = cluster.member(|cluster| &cluster.name).or_default();
    let detail = format!(
        "The members of cluster {cluster} will reject every certificate that this resource has \
         issued, including copies. This cannot be undone."
    );
    let hint = "To destroy it without revoking it, apply revoke_on_destroy = false first.";
    Diagnostic::warning("The certificate will be revoked", detail).with_hint(hint).into()
}

/// Revokes the certificates of a resource, if it asks for that. Returns warnings.
///
/// # Errors
/// The revocation is not in effect, so the resource must stay in the state.
pub(crate) async fn revoke(
    context: &Arc<Context>,
    on_destroy: &Attr<bool>,
    cluster: &Attr<ClusterHandle>,
    id: &Attr<String>,
) -> Result<Diagnostics, Diagnostics> {
    if !on_destroy.is_true() {
        return Ok(Diagnostics::new());
    }
    let id = id.or_default();
    let serial = revocation::serial(&id).ok_or_else(|| {
        let detail = format!("The ID \"{id}\" in the state is not a serial number.");
        Diagnostic::error("Cannot revoke the certificate", detail)
    })?;
    let handle = cluster;
    let mut invalid = Diagnostics::new();
    let cluster = cluster_handle::identify(handle, &mut invalid).ok_or(invalid)?;
    let hosts = Hosts::known(context, &ssh::member_nodes(&context.logins, handle)?)?;
    let hosts = &hosts;
    let cluster = &cluster;
    let deliveries = hosts.keys().map(|key| async move {
        let delivery = tokio::time::timeout(TIMEOUT, deliver(hosts, key, cluster, serial)).await;
        let delivery = match delivery {
            Ok(Ok(delivery)) => delivery,
            Ok(Err(error)) => Delivery::Failed(error.line()),
            Err(_) => Delivery::Failed(format!("no response within {} s", TIMEOUT.as_secs())),
        };
        let host = &hosts.target(key).host;
        (format!("node {key} ({host})"), delivery)
    });
    let deliveries = join_all(deliveries).await;
    let reached =
        hosts.keys().zip(&deliveries).filter(|(_, (_, delivery))| *delivery == Delivery::Enforced);
    let unsaved =
        access::save(hosts, reached.map(|(key, _)| key).collect(), &cluster.name, &cluster.id)
            .await;
    let deliveries = BTreeMap::from_iter(deliveries);
    let mut found = check_deliveries(&cluster.name, serial, &deliveries);
    found.extend(unsaved);
    if found.has_errors() {
        return Err(found);
    }
    let enforced = deliveries.values().filter(|delivery| **delivery == Delivery::Enforced);
    let enforced = enforced.count();
    let members = deliveries.len();
    if enforced > 0 {
        let detail = format!(
            "Serial number {serial:016x} is revoked on {enforced} of {members} members of cluster \
             {}. Connections that are already open keep working.",
            cluster.name
        );
        let hint = "To close them, change the cluster's restart_trigger.";
        found.warning(Path::NONE, "The certificate was revoked", detail).hint(hint);
    }
    Ok(found)
}

/// The warning for a destroy that failed after [`revoke`] had succeeded.
pub(crate) fn warn_already_revoked(on_destroy: &Attr<bool>) -> Diagnostics {
    if !on_destroy.is_true() {
        return Diagnostics::new();
    }
    let detail = "The revocation preceded the failed removal, and applies on all members except \
                  those that other warnings name. The resource stays in the state, and any \
                  certificate that it reissues is rejected too.";
    let hint =
        "Repeat the destroy. If a host is permanently lost, apply forget_unreachable = true first.";
    Diagnostic::warning("The certificate is already revoked", detail).with_hint(hint).into()
}

async fn deliver(
    hosts: &Hosts,
    key: &NodeKey,
    cluster: &Cluster,
    serial: u64,
) -> Result<Delivery, HostError> {
    let Some(member) = cluster.members.get(key) else {
        return Ok(Delivery::Failed("the cluster value does not describe this member".to_owned()));
    };
    let owner = names::owner(&cluster.name);
    let request = ObserveRequest {
        owners: vec![owner.clone()],
        files: vec![FileQuery { path: member.configuration_file.clone(), content: true }],
        ..ObserveRequest::default()
    };
    let response = hosts.observe(key, request).await?;
    if !response.owners.iter().any(|found| found.id == cluster.id) {
        return Ok(Delivery::NoMember);
    }
    let request = EnsureRequest {
        owner,
        id: cluster.id.clone(),
        items: requests::items(vec![Item::Revocations {
            cluster: cluster.name.clone(),
            serials: [serial].into(),
        }]),
        ..EnsureRequest::default()
    };
    requests::ensure(hosts, key, request).await?;
    let file = response.files.into_iter().next();
    let configuration = file.and_then(|file| file.content).unwrap_or_default();
    Ok(Delivery::recorded(&configuration))
}
