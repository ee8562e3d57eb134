//! Observes the old members of a migration by joining, through their client API.

use std::time::Duration;

use futures::future::join_all;
use host::proto::{EtcdQuery, ObserveRequest};
use planner::{
    etcd_cluster::{ClusterState, Desired, Observed, Role, may_have_old_members},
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

/// Queries the old members from every observed host, unless they are known to have left.
pub(crate) async fn add_old_members(
    hosts: &Hosts,
    desired: &Desired,
    observed: &mut Observed,
    limit: Duration,
) {
    if !may_have_old_members(&ClusterState::new(desired, observed)) {
        return;
    }
    let keys = desired.nodes.keys();
    let keys: Vec<&NodeKey> = keys.filter(|key| observed.host(key).is_some()).collect();
    let queries = keys.into_iter().map(|key| async move {
        let endpoints = desired.migration.endpoints.iter();
        let request = ObserveRequest {
            etcd: endpoints.map(|endpoint| old_member(desired, key, endpoint.clone())).collect(),
            ..ObserveRequest::default()
        };
        let response = tokio::time::timeout(limit, hosts.observe(key, request)).await;
        (key, response)
    });
    let queries: Vec<_> = queries.collect();
    for (key, response) in join_all(queries).await {
        if let (Ok(Ok(response)), Some(Fact::Known(host))) = (response, observed.hosts.get_mut(key))
        {
            let endpoints = desired.migration.endpoints.iter().cloned();
            let responses = response.etcd.into_iter().map(facts::etcd);
            host.old_members = endpoints.zip(responses).collect();
        }
    }
    if !observed.bootstrapped() && !desired.migration.is_plaintext() {
        add_peer_responses(hosts, desired, observed, limit).await;
    }
}

/// Presents a new member's peer certificate to the old members, whose peers may have another CA
/// than their clients.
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
            let query = EtcdQuery {
                certificate_path: format!("{stem}.crt"),
                key_path: format!("{stem}.key"),
                is_peer_url: true,
                ..old_member(desired, key, own.peer_urls.first()?.clone())
            };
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
        member.peer = Some(Box::new(peers.next().map_or_else(unanswered, facts::etcd)));
    }
}
