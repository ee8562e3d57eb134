//! Observes the members that another tool runs, before they are adopted.

use std::time::Duration;

use futures::future::join_all;
use host::proto::{CertificateQuery, ObserveRequest};
use planner::{
    etcd_cluster::{
        ClusterState, Desired, Observed, View,
        spec::Trust,
        state::{Origin, Pair},
        takeover::{Credentials, original_certificates},
    },
    lifecycle::check::CheckStage,
    name::NodeKey,
    observation::facts::{EtcdFact, Fact},
};
use runtime::diagnostics::HostError;

use crate::{
    on_hosts::Target,
    remote::{
        credentials,
        facts::{file_request, from_response, link_destination},
        hosts::Hosts,
    },
};

/// Queries each member's health and cluster ID, with a certificate of the previous tool.
pub(super) async fn query(target: &Target<Desired>, stage: CheckStage, view: &mut View) {
    let desired = &target.desired;
    let is_creation = matches!(stage, CheckStage::PlanCreation | CheckStage::Creation);
    let mut has_new_credentials = false;
    if stage == CheckStage::PlanChange {
        add_processes(&target.hosts, view).await;
        let named = &desired.adoption.credentials;
        has_new_credentials = named.is_some()
            && view.before.as_ref().is_some_and(|before| before.adoption.credentials != *named);
    }
    if !(is_creation || has_new_credentials) || desired.trust != Trust::PreviousTool {
        return;
    }
    if stage == CheckStage::PlanCreation {
        add_file_systems(&target.hosts, desired, &mut view.observed).await;
    }
    let queries = desired.nodes.keys().filter_map(|key| {
        let host = view.observed.host(key)?;
        let origin = match view.observed.manifest(key) {
            None => Origin::find(desired, key, host).ok()?,
            Some(_) if is_creation => return None,
            Some(_) => Origin::of_copies(&ClusterState::new(desired, &view.observed), key)
                .filter(|origin| origin.is_untouched)?,
        };
        let credentials = Credentials::for_origin(&origin, host);
        Some(async move { (key, try_credentials(&target.hosts, desired, key, credentials).await) })
    });
    for (key, answer) in join_all(queries).await {
        let etcd = match answer {
            Ok((_, etcd)) => Some(etcd),
            Err(error) => Some(EtcdFact { error: error.line(), ..EtcdFact::default() }),
        };
        if let Some(Fact::Known(host)) = view.observed.hosts.get_mut(key) {
            host.etcd = etcd;
        }
    }
}

/// Adds the file systems that the data of each member is moved from and to. The apply tries the
/// move itself.
async fn add_file_systems(hosts: &Hosts, desired: &Desired, observed: &mut Observed) {
    let queries = desired.nodes.keys().filter_map(|key| {
        let origin = Origin::find(desired, key, observed.host(key)?).ok()?;
        let request = ObserveRequest {
            space: vec![origin.data, desired.paths(key).data],
            ..ObserveRequest::default()
        };
        Some(async move { (key, hosts.observe(key, request).await) })
    });
    for (key, answer) in join_all(queries).await {
        if let Ok(response) = answer
            && let Some(Fact::Known(host)) = observed.hosts.get_mut(key)
        {
            host.space.to_mut().append(from_response(response, "").space.to_mut());
        }
    }
}

/// Queries the member of a node. Returns the certificate that it accepted, if any, and its answer.
pub(super) async fn try_credentials(
    hosts: &Hosts,
    desired: &Desired,
    key: &NodeKey,
    candidates: Credentials,
) -> Result<(Option<Pair>, EtcdFact), HostError> {
    let endpoint = desired.client_url(&desired.nodes[key]);
    credentials::query(|request| hosts.observe(key, request), &endpoint, candidates).await
}

/// Timeout for listing the processes of a host.
const LIMIT: Duration = Duration::from_secs(20);

/// Adds the processes of members that are about to converge, which a refresh does not store. The
/// apply checks a host again that is currently unresponsive.
async fn add_processes(hosts: &Hosts, view: &mut View) {
    if !view.desired.converges() {
        return;
    }
    let pending = hosts.keys().filter(|key| view.observed.origin(key).is_some());
    let queries = pending.map(|key| async move {
        let request = ObserveRequest { all_processes: true, ..ObserveRequest::default() };
        (key, tokio::time::timeout(LIMIT, hosts.observe(key, request)).await)
    });
    for (key, answer) in join_all(queries).await {
        if let Ok(Ok(response)) = answer
            && let Some(Fact::Known(host)) = view.observed.hosts.get_mut(key)
        {
            host.processes = from_response(response, "").processes;
        }
    }
}

/// Adds the previous tool's certificates, and whether their keys exist. Only the manifests record
/// their paths.
pub(super) async fn add_originals(
    hosts: &Hosts,
    desired: &Desired,
    observed: &mut Observed,
    limit: Duration,
) {
    let queries = hosts.keys().filter_map(|key| {
        let pairs = original_certificates(&ClusterState::new(desired, observed), key);
        if pairs.is_empty() {
            return None;
        }
        let certificates = pairs.into_iter().map(|pair| CertificateQuery {
            path: pair.certificate,
            key_path: pair.key,
            ..CertificateQuery::default()
        });
        let request =
            ObserveRequest { certificates: certificates.collect(), ..ObserveRequest::default() };
        Some(async move { (key, tokio::time::timeout(limit, hosts.observe(key, request)).await) })
    });
    for (key, answer) in join_all(queries).await {
        if let Ok(Ok(response)) = answer
            && let Some(Fact::Known(host)) = observed.hosts.get_mut(key)
        {
            host.certificates.extend(from_response(response, "").certificates);
        }
    }
}

/// Path and content of an adopted member's trusted roots, following at most one symlink.
pub(super) async fn read_roots(
    hosts: &Hosts,
    key: &NodeKey,
    mut path: String,
) -> Result<(String, String), HostError> {
    for _ in 0..2 {
        let mut answer = hosts.observe(key, file_request(&path, true)).await?;
        let file = answer.files.pop().unwrap_or_default();
        match (link_destination(&path, &file), file.content) {
            (Some(destination), _) => path = destination,
            (None, Some(text)) => return Ok((path, text)),
            (None, None) => break,
        }
    }
    Err(HostError::refused(
        format!("{path}, which the member trusts, is not a readable file"),
        "put a copy of the root certificate there, and apply again.",
    ))
}
