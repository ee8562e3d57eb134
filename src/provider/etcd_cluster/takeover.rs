//! Observes the members that another tool runs, before they are adopted.

use std::time::Duration;

use futures::future::join_all;
use host::proto::{CertificateQuery, EtcdQuery, ObserveRequest};
use planner::{
    etcd_cluster::{Desired, Observed, Origin, Trust, View},
    lifecycle::check::Stage,
    name::NodeKey,
    observation::facts::{EtcdFact, Fact},
};

use crate::{
    lifecycle::diagnostics::HostError,
    on_hosts::Target,
    remote::{
        facts::{file_request, from_response, link_destination},
        hosts::Hosts,
    },
};

/// Queries each member's health and cluster ID, using its own certificate.
pub(super) async fn query(target: &Target<Desired>, stage: Stage, view: &mut View) {
    let desired = &target.desired;
    if stage == Stage::PlanChange {
        return add_processes(&target.hosts, view).await;
    }
    let is_creation = matches!(stage, Stage::PlanCreation | Stage::Creation);
    if !is_creation || desired.trust != Trust::Kept {
        return;
    }
    let queries = desired.nodes.iter().filter_map(|(key, node)| {
        let host = view.observed.host(key)?;
        if view.observed.manifest(key).is_some() {
            return None;
        }
        let origin = Origin::find(desired, key, host).ok()?;
        let root = origin.roots.last()?.clone();
        let query = EtcdQuery {
            endpoint: desired.client_url(node),

            certificate_path: origin.server.certificate,
            key_path: origin.server.key,
            ..EtcdQuery::default()
        };
        let answer = async move {
            let ca_path = read_roots(&target.hosts, key, root).await?.0;
            let request = ObserveRequest {
                etcd: vec![EtcdQuery { ca_path, ..query }],
                ..ObserveRequest::default()
            };
            target.hosts.observe(key, request).await
        };
        Some(async move { (key, answer.await) })
    });
    for (key, answer) in join_all(queries).await {
        let etcd = match answer {
            Ok(response) => from_response(response, "").etcd,
            Err(error) => Some(EtcdFact {
                error: error.line(),
                ..EtcdFact::default()
            }),
        };
        if let Some(Fact::Known(host)) = view.observed.hosts.get_mut(key) {
            host.etcd = etcd;
        }
    }
}

/// Timeout for listing the processes of a host.
const LIMIT: Duration = Duration::from_secs(20);

/// Adds the processes of members that are about to converge, which a refresh does not store. The apply checks a host again
/// that is currently unresponsive.
async fn add_processes(hosts: &Hosts, view: &mut View) {
    if !view.desired.converges() {
        return;
    }
    let pending = hosts
        .keys()
        .filter(|key| view.observed.origin(key).is_some());
    let queries = pending.map(|key| async move {
        let request = ObserveRequest {
            all_processes: true,
            ..ObserveRequest::default()
        };
        (
            key,
            tokio::time::timeout(LIMIT, hosts.observe(key, request)).await,
        )
    });
    for (key, answer) in join_all(queries).await {
        if let (Ok(Ok(response)), Some(Fact::Known(host))) =
            (answer, view.observed.hosts.get_mut(key))
        {
            host.processes = from_response(response, "").processes;
        }
    }
}

/// Adds the certificates that adopted members use, which the previous tool may have renewed. Only the manifests record
/// their paths.
pub(super) async fn add_originals(hosts: &Hosts, observed: &mut Observed, limit: Duration) {
    let queries = hosts.keys().filter_map(|key| {
        let origin = observed.origin(key).filter(|origin| origin.is_untouched)?;
        let certificates = [origin.peer, origin.server].map(|pair| CertificateQuery {
            path: pair.certificate,
            ..CertificateQuery::default()
        });
        let request = ObserveRequest {
            certificates: certificates.into(),
            ..ObserveRequest::default()
        };
        Some(async move {
            (
                key,
                tokio::time::timeout(limit, hosts.observe(key, request)).await,
            )
        })
    });
    for (key, answer) in join_all(queries).await {
        if let (Ok(Ok(response)), Some(Fact::Known(host))) = (answer, observed.hosts.get_mut(key)) {
            host.certificates
                .extend(from_response(response, "").certificates);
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
    Err(HostError::Refused {
        why: format!("{path}, which the member trusts, is not a readable file"),
        hint: "put a copy of the root certificate there, and apply again.".to_owned(),
    })
}
