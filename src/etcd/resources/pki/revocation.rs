//! Revokes certificates on the hosts of a cluster's members.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use formats::pki::{role::Role, serial::Serial};
use futures::future::join_all;
use host::proto::{CertificateQuery, EnsureRequest, FileQuery, ObserveRequest};
use model::{Attr, Diagnostic, Diagnostics};
use planner::{
    config::cluster_handle::ClusterHandle,
    etcd_backup_schedule::Cluster,
    etcd_cluster::{names, state::delivery},
    host::item::Item,
    name::{Name, NodeKey},
    pki::revocation::{Delivery, check_deliveries, is_enabled},
};
use runtime::diagnostics::HostError;

use crate::{
    backup::access,
    config::{cluster_handle, ssh},
    context::Context,
    remote::{connections, facts, hosts::Hosts, requests},
};

const TIMEOUT: Duration = Duration::from_mins(1);

/// Announces the revocation in the plan that destroys a resource.
pub(crate) fn announce(on_destroy: &Attr<bool>, cluster: &Attr<ClusterHandle>) -> Diagnostics {
    if !is_enabled(on_destroy) {
        return Diagnostics::new();
    }
    let cluster = cluster.or_default();
    let name = cluster.name.or_default();
    if cluster.password_only_clients.is_true() {
        let detail = format!(
            "The members of cluster {name} do not ask clients for certificates, so its holder can \
             still log in with a password."
        );
        let summary = "Revoking the certificate does not end its access";
        return Diagnostic::warning(summary, detail)
            .with_hint("Delete its user in etcd_rbac.")
            .into();
    }
    if !is_enabled(&cluster.certificate_revocation) {
        let detail = format!("Cluster {name} sets certificate_revocation = false.");
        return Diagnostic::warning("The certificate stays valid", detail)
            .with_hint("To end its access, remove that setting.")
            .into();
    }
    let detail = format!(
        "Cluster {name} will reject every certificate that this resource has issued, and close \
         its client connections. Other clients reconnect. If the resource is replaced, its clients \
         must load the new certificate."
    );
    let hint = "To destroy it without revoking it, apply revoke_on_destroy = false first.";
    Diagnostic::warning("The certificate will be revoked", detail).with_hint(hint).into()
}

/// The warning for a destroy that failed after [`revoke`] had succeeded.
pub(crate) fn warn_already_revoked() -> Diagnostic {
    let detail = "Although the removal has failed, the revocation applies on all members except \
                  those that other warnings name. The resource stays in the state, and any \
                  certificate that it reissues is rejected too.";
    let hint =
        "Repeat the destroy. If a host is permanently lost, apply forget_unreachable = true first.";
    Diagnostic::warning("The certificate is already revoked", detail).with_hint(hint)
}

/// Revokes client certificates. Returns warnings. See [`check_deliveries`] for `is_disposable`.
///
/// # Errors
/// Too few members have stored the revocation, so the state must keep the numbers.
pub(crate) async fn revoke(
    context: &Arc<Context>,
    handle: &Attr<ClusterHandle>,
    mut serials: BTreeSet<Serial>,
    is_disposable: bool,
) -> Result<Diagnostics, Diagnostics> {
    let mut invalid = Diagnostics::new();
    let cluster = &cluster_handle::identify(handle, &mut invalid).ok_or(invalid)?;
    let hosts = &Hosts::known(context, &ssh::member_nodes(&context.logins, handle)?)?;
    let inspections = hosts.keys().map(|key| async move {
        let failed = |why| (Delivery::Failed(why), BTreeSet::new());
        let found = match tokio::time::timeout(TIMEOUT, inspect(hosts, key, cluster)).await {
            Ok(found) => found.unwrap_or_else(|error| failed(error.line())),
            Err(_) => failed(format!("no response within {} s", TIMEOUT.as_secs())),
        };
        (key, found)
    });
    let mut deliveries = BTreeMap::new();
    for (key, (delivery, in_use)) in join_all(inspections).await {
        serials = &serials - &in_use;
        deliveries.insert(key, delivery);
    }
    let is_optional = is_disposable || !is_enabled(&handle.or_default().certificate_revocation);
    let check = |deliveries: &BTreeMap<&NodeKey, Delivery>| {
        let label = |key| format!("node {key} ({})", hosts.target(key).host);
        let labelled = deliveries.iter().map(|(key, found)| (label(key), found.clone()));
        check_deliveries(&cluster.name, &serials, &labelled.collect(), is_optional)
    };
    // The certificate stays in the state, so it must not end up on the lists of a minority.
    let expected = check(&deliveries);
    if expected.has_errors() {
        return Err(expected);
    }
    let recipient = |(key, delivery): (&&'_ NodeKey, &Delivery)| {
        let (key, member) = cluster.members.get_key_value(*key)?;
        let closes = (*delivery != Delivery::Ignored).then(|| member.configuration_file.clone());
        delivery.is_stored().then_some(Recipient { key, configuration_to_close: closes })
    };
    let recipients = deliveries.iter().filter_map(recipient).collect();
    let installed =
        install(hosts, (&cluster.name, &cluster.id), &serials, recipients, Listing::WithCrl).await;
    for (key, error) in installed.failures {
        deliveries.insert(key, Delivery::Failed(error.line()));
    }
    let unsaved = access::save(hosts, installed.stored, &cluster.name, &cluster.id).await;
    let mut found = check(&deliveries);
    found.extend(installed.warnings);
    found.extend(unsaved);
    if found.has_errors() { Err(found) } else { Ok(found) }
}

/// What a revocation would achieve on a host, and the numbers that its member needs. A client's
/// host could have reported one of those as its own.
async fn inspect(
    hosts: &Hosts,
    key: &NodeKey,
    cluster: &Cluster,
) -> Result<(Delivery, BTreeSet<Serial>), HostError> {
    let Some(member) = cluster.members.get(key) else {
        let why = "the cluster value does not describe this member".to_owned();
        return Ok((Delivery::Failed(why), BTreeSet::new()));
    };
    let stem = member.tls.certificate_file.trim_suffix("client.crt");
    let certificates = Role::ALL.map(|role| CertificateQuery {
        path: format!("{stem}{role}.crt"),
        ..CertificateQuery::default()
    });
    let (owner, unit) = (names::owner(&cluster.name), names::unit(&cluster.name, key));
    let request = ObserveRequest {
        owners: vec![owner.clone()],
        units: vec![unit.clone()],
        files: vec![FileQuery { path: member.configuration_file.clone(), content: true }],
        certificates: certificates.into(),
        ..ObserveRequest::default()
    };
    let host = facts::from_response(hosts.observe(key, request).await?, &owner);
    if host.owner.as_ref().is_none_or(|found| found.id != cluster.id) {
        return Ok((Delivery::NoMember, BTreeSet::new()));
    }
    let facts = host.certificates.values();
    let in_use = facts.flat_map(|fact| fact.issuer_serials.iter().copied().chain(fact.serial));
    Ok((delivery(&host, &unit, &member.configuration_file), in_use.collect()))
}

/// A member's host that gets a revocation.
pub(crate) struct Recipient<'a> {
    pub(crate) key: &'a NodeKey,
    /// The member's configuration file, if its connections are closed.
    pub(crate) configuration_to_close: Option<String>,
}

pub(crate) struct Installed<'a> {
    pub(crate) stored: Vec<&'a NodeKey>,
    pub(crate) failures: Vec<(&'a NodeKey, HostError)>,
    /// About the connections that stay open.
    pub(crate) warnings: Diagnostics,
}

/// When the numbers are added to the lists, which a cluster's refresh reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// For a certificate whose resource repeats an interrupted revocation. If that resource is kept
    /// instead, it learns from the lists that its certificate is revoked.
    WithCrl,
    /// For a cluster, which repeats all of an interrupted revocation because a list is behind.
    AfterClosing,
}

/// Adds numbers to the CRLs and the lists, and closes the connections.
pub(crate) async fn install<'a>(
    hosts: &Hosts,
    (cluster, id): (&Name, &str),
    serials: &BTreeSet<Serial>,
    recipients: Vec<Recipient<'a>>,
    listing: Listing,
) -> Installed<'a> {
    let mut failures = Vec::new();
    let mut write = async |recipients: Vec<Recipient<'a>>, is_provisional| {
        let item = Item::Revocations {
            cluster: cluster.clone(),
            serials: serials.clone(),
            is_provisional,
        };
        let request = EnsureRequest {
            owner: names::owner(cluster),
            id: id.to_owned(),
            items: requests::items(vec![item]),
            ..EnsureRequest::default()
        };
        let writes = recipients.iter().map(|one| requests::ensure(hosts, one.key, request.clone()));
        let results = join_all(writes).await;
        let mut written = Vec::new();
        for (recipient, result) in recipients.into_iter().zip(results) {
            match result {
                Ok(_) => written.push(recipient),
                Err(error) => failures.push((recipient.key, error)),
            }
        }
        written
    };
    let is_deferred = listing == Listing::AfterClosing;
    let mut recipients = write(recipients, is_deferred).await;
    let closing = recipients.iter();
    let closing = closing.filter_map(|one| Some((one.key, one.configuration_to_close.clone()?)));
    let warnings = connections::close(hosts, closing.collect()).await;
    if is_deferred {
        recipients = write(recipients, false).await;
    }
    let stored = recipients.into_iter().map(|one| one.key).collect();
    Installed { stored, failures, warnings }
}
