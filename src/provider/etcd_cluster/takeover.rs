//! What is asked of members that another tool runs, before they are taken over.

use futures::future::join_all;
use host::proto::{EtcdQuery, ObserveRequest};
use planner::{
    check::Stage,
    etcd_cluster::{Desired, Origin, Trust, View},
    facts::{EtcdFact, Fact},
};

use crate::{facts::from_response, on_hosts::Target};

/// Asks each by its own certificate how it is, and of which cluster.
pub(super) async fn ask(target: &Target<Desired>, stage: Stage, view: &mut View) {
    let desired = &target.desired;
    let is_creation = matches!(stage, Stage::PlanCreation | Stage::Creation);
    if !is_creation || desired.trust != Trust::Kept {
        return;
    }
    let queries = desired.nodes.iter().filter_map(|(key, node)| {
        let host = view.seen.host(key)?;
        if view.seen.manifest(key).is_some() {
            return None;
        }
        let origin = Origin::find(desired, key, host).ok()?;
        let query = EtcdQuery {
            endpoint: desired.client_url(node),
            ca_path: origin.roots.last()?.clone(),
            certificate_path: origin.server.certificate,
            key_path: origin.server.key,
            ..EtcdQuery::default()
        };
        let request = ObserveRequest {
            etcd: vec![query],
            ..ObserveRequest::default()
        };
        Some(async move { (key, target.hosts.observe(key, request).await) })
    });
    for (key, answer) in join_all(queries).await {
        let etcd = match answer {
            Ok(response) => from_response(response, "").etcd,
            Err(error) => Some(EtcdFact {
                error: error.line(),
                ..EtcdFact::default()
            }),
        };
        if let Some(Fact::Known(host)) = view.seen.hosts.get_mut(key) {
            host.etcd = etcd;
        }
    }
}
