//! Removes members from the member list.

use host::{
    proto::{EtcdQuery, MemberRequest},
    rpc,
};
use model::Diagnostic;
use planner::{
    etcd_cluster::{
        Observed,
        apply::{Handover, Route},
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{etcd_cluster::observe, remote::requests::ensured};

impl ClusterWork<'_> {
    pub(super) fn route(&self, key: &NodeKey) -> Result<Route, Diagnostic> {
        Route::of(self.desired, &self.last_observed.lock(), key)
    }

    /// The node whose host sends a request, and its query.
    pub(super) fn query(&self, route: Route) -> (NodeKey, Option<EtcdQuery>) {
        let (query, via) = match route {
            Route::Own(key) => (observe::member(self.desired, &key), key),
            Route::Old(old) => (observe::old_member(self.desired, &old.via, old.endpoint), old.via),
            Route::Former(via, url) => (observe::remote_member(self.desired, &via, url), via),
        };
        (via, Some(query))
    }

    /// Removes a running member. That is safe even if it keeps the leadership.
    pub(super) async fn hand_over_and_remove(
        &self,
        member_id: u64,
        plan: impl FnOnce(&Observed) -> Result<Handover, Diagnostic>,
    ) -> Result<Ensure, HostError> {
        let Handover { leader_routes, successor, route } = plan(&self.last_observed.lock())?;
        for leader in leader_routes {
            if let Err(error) = self.move_leader(leader, successor).await {
                tracing::warn!(%error, "the departing member did not transfer leadership");
            }
        }
        self.remove(route, member_id).await
    }

    pub(super) async fn move_leader(&self, from: Route, to: u64) -> Result<Ensure, HostError> {
        let (via, etcd) = self.query(from);
        let request = MemberRequest { etcd, member_id: to, peer_urls: Vec::new() };
        let response = self.hosts.call(&via, "MoveLeader", rpc!(move_leader, request)).await?;
        Ok(ensured(response.outcome()))
    }

    pub(super) async fn remove(&self, route: Route, member_id: u64) -> Result<Ensure, HostError> {
        let (via, etcd) = self.query(route);
        let request = MemberRequest { etcd, member_id, peer_urls: Vec::new() };
        let response = self.hosts.call(&via, "RemoveMember", rpc!(remove_member, request)).await?;
        Ok(ensured(response.outcome()))
    }
}
