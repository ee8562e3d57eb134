//! Observes the old members of a migration by joining, through their client API.

use std::time::Duration;

use futures::future::join_all;
use host::proto::{EtcdQuery, ObserveRequest, ObserveResponse};
use planner::{
    etcd_cluster::{ClusterState, Desired, Observed, Role, state::may_have_old_members},
    name::NodeKey,
    observation::facts::{EtcdFact, Fact},
};

use super::remote_member;
use crate::remote::{facts, hosts::Hosts};

/// How the helper on a node's host reaches an old member, whose certificate has none of this
/// cluster's names.
pub(crate) fn old_member(desired: &Desired, key: &NodeKey, endpoint: String) -> EtcdQuery {
    if desired.migration.is_plaintext() {
        return EtcdQuery { endpoint, ..EtcdQuery::default() };
    }
    EtcdQuery { server_name: String::new(), ..remote_member(desired, key, endpoint) }
}

/// The request for the old members from every observed host, unless they are known to have left.
pub(crate) fn old_member_requests<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> Vec<(&'a NodeKey, ObserveRequest)> {
    if !may_have_old_members(&ClusterState::new(desired, observed)) {
        return Vec::new();
    }
    let request = |key| {
        let endpoints = desired.migration.endpoints.iter();
        let etcd = endpoints.map(|endpoint| old_member(desired, key, endpoint.clone())).collect();
        (key, ObserveRequest { etcd, ..ObserveRequest::default() })
    };
    desired.nodes.keys().filter(|key| observed.host(key).is_some()).map(request).collect()
}

/// Adds the response to one of [`old_member_requests`] to the facts of its host.
pub(crate) fn store_old_members(
    desired: &Desired,
    observed: &mut Observed,
    key: &NodeKey,
    response: ObserveResponse,
) {
    if let Some(Fact::Known(host)) = observed.hosts.get_mut(key) {
        let endpoints = desired.migration.endpoints.iter().cloned();
        host.old_members = endpoints.zip(response.etcd.into_iter().map(facts::etcd)).collect();
    }
}

pub(crate) async fn add_old_members(
    hosts: &Hosts,
    desired: &Desired,
    observed: &mut Observed,
    limit: Duration,
) {
    let requests = old_member_requests(desired, observed);
    if requests.is_empty() {
        return;
    }
    let calls = requests.into_iter().map(|(key, request)| async move {
        (key, tokio::time::timeout(limit, hosts.observe(key, request)).await)
    });
    let calls: Vec<_> = calls.collect();
    for (key, response) in join_all(calls).await {
        if let Ok(Ok(response)) = response {
            store_old_members(desired, observed, key, response);
        }
    }
    if !observed.bootstrapped() {
        add_peer_responses(hosts, desired, observed, limit).await;
    }
}

/// Queries the old members as a learner will: at their listed peer URLs, which may be outdated, and
/// with a peer certificate, which may need another CA than that of their clients.
async fn add_peer_responses(
    hosts: &Hosts,
    desired: &Desired,
    observed: &mut Observed,
    limit: Duration,
) {
    let Some((key, Fact::Known(host))) = observed.hosts.iter_mut().next() else {
        return;
    };
    let stem = desired.certificate_stem(key, Role::Peer.as_str());
    let (members, etcd): (Vec<_>, Vec<_>) = host
        .old_members
        .values_mut()
        .filter_map(|etcd| {
            let own = etcd.members.iter().find(|member| member.id == etcd.member_id)?;
            let mut query = old_member(desired, key, own.peer_urls.first()?.clone());
            query.is_peer_url = true;
            if !desired.migration.is_plaintext() {
                query.certificate_path = format!("{stem}.crt");
                query.key_path = format!("{stem}.key");
            }
            Some((etcd, query))
        })
        .unzip();
    if members.is_empty() {
        return;
    }
    let request = ObserveRequest { etcd, ..ObserveRequest::default() };
    let response = tokio::time::timeout(limit, hosts.observe(key, request)).await;
    let mut peers = response.into_iter().flatten().flat_map(|response| response.etcd);
    for member in members {
        let unanswered =
            || EtcdFact { error: "its host did not answer".to_owned(), ..EtcdFact::default() };
        member.peer = Box::new(peers.next().map_or_else(unanswered, facts::etcd)).into();
    }
}
