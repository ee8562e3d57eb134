//! Membership changes in a cluster that has both old and new members.

use host::proto::{EtcdQuery, MemberRequest};
use planner::{
    etcd_cluster::{self as cluster, OldPeer, old_peer},
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::{ClusterWork, held};
use crate::{
    etcd_cluster::observe::{self, old_member},
    remote::requests::ensured,
};

/// The node whose host sends a request, and the member that receives it.
pub(super) type Route = (NodeKey, EtcdQuery);

impl ClusterWork<'_> {
    /// The route for a membership change that concerns the node `key`: to the leader, or else any
    /// healthy member.
    pub(super) fn membership_route(&self, key: &NodeKey) -> Result<Route, HostError> {
        let last = held(&self.last);
        let own = cluster::healthy_peer(self.desired, &last, key);
        match old_peer(&last).filter(|old| old.leads || own.is_err()) {
            Some(old) => Ok(self.route_to_old(old)),
            None => Ok(self.route_to_own(own?)),
        }
    }

    fn route_to_own(&self, key: &NodeKey) -> Route {
        (key.clone(), observe::member(self.desired, key))
    }

    fn route_to_old(&self, old: OldPeer) -> Route {
        let query = old_member(self.desired, &old.via, old.endpoint);
        (old.via, query)
    }

    /// Removes an old member through a new one, which first takes over the leadership if that
    /// member has it.
    pub(super) async fn remove_old_member(&self, member_id: u64) -> Result<Ensure, HostError> {
        let (successor, leader) = {
            let last = held(&self.last);
            let mut healthy = self.desired.nodes.keys().filter(|key| last.is_healthy(key));
            let successor = healthy.find_map(|key| Some((key, last.member(key)?.member_id)));
            let leader = old_peer(&last).filter(|old| old.leads && old.member_id == member_id);
            (successor, leader)
        };
        let (key, successor_id) = successor.ok_or_else(|| no_healthy_member("new"))?;
        if let Some(leader) = leader {
            self.hand_over(self.route_to_old(leader), successor_id).await;
        }
        self.remove_through(self.route_to_own(key), member_id).await
    }

    /// Removes a node's member through an old one, which first takes over the leadership if that
    /// member has it.
    pub(super) async fn withdraw(
        &self,
        key: &NodeKey,
        member_id: u64,
    ) -> Result<Ensure, HostError> {
        let (old, leads) = {
            let last = held(&self.last);
            (old_peer(&last), last.leads(key))
        };
        let old = old.ok_or_else(|| no_healthy_member("old"))?;
        if leads {
            self.hand_over(self.route_to_own(key), old.member_id).await;
        }
        self.remove_through(self.route_to_old(old), member_id).await
    }

    /// Transfers leadership, to avoid waiting for an election. A removal is safe without it.
    pub(super) async fn hand_over(&self, (via, query): Route, member_id: u64) {
        let request = member_request(query, member_id);
        let moved = self.hosts.call(&via, "MoveLeader", |mut client| async move {
            client.move_leader(request).await
        });
        if let Err(error) = moved.await {
            tracing::warn!(%error, "the departing member did not transfer leadership");
        }
    }

    pub(super) async fn remove_through(
        &self,
        (via, query): Route,
        member_id: u64,
    ) -> Result<Ensure, HostError> {
        let request = member_request(query, member_id);
        let response =
            self.hosts
                .call(&via, "RemoveMember", |mut client| async move {
                    client.remove_member(request).await
                })
                .await?;
        Ok(ensured(response.outcome()))
    }
}

fn member_request(query: EtcdQuery, member_id: u64) -> MemberRequest {
    MemberRequest { etcd: Some(query), member_id, peer_urls: Vec::new() }
}

fn no_healthy_member(side: &str) -> HostError {
    HostError::refused(
        format!("no healthy {side} member is available to change the member list"),
        format!("bring the {side} members back online first."),
    )
}
