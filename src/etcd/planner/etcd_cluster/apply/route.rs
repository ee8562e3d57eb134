//! Which member receives a membership change, and which one leads after a removal.

use model::Diagnostic;

use crate::{
    etcd_cluster::{
        change::Desired,
        state::{
            inputs::healthy_peer::healthy_peer,
            old_cluster::{OldPeer, old_peer},
        },
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// The host that sends a request, and the member that receives it.
#[derive(Clone, Debug)]
pub enum Route {
    /// A node's own member.
    Own(NodeKey),
    /// A member of the cluster that is being migrated.
    Old(OldPeer),
    /// A member that is leaving, reached at its client URL from a node's host.
    Former(NodeKey, String),
}

impl Route {
    /// Routes a change that concerns the node `key` to the leader, or else to any healthy member.
    pub fn of(desired: &Desired, observed: &Observed, key: &NodeKey) -> Result<Self, Diagnostic> {
        let own = healthy_peer(desired, observed, key);
        match old_peer(observed).filter(|old| old.leads || own.is_err()) {
            Some(old) => Ok(Self::Old(old)),
            None => Ok(Self::Own(own?.clone())),
        }
    }
}

/// How a running member is removed. A leader first transfers leadership, which saves an election.
#[derive(Clone, Debug)]
pub struct Handover {
    /// The routes by which to ask the member to transfer leadership. Empty if it is not the leader.
    pub leader_routes: Vec<Route>,
    /// The ID of the next leader.
    pub successor: u64,
    /// The route of the removal.
    pub route: Route,
}

impl Handover {
    /// The handover from an old member of a migration to a new one.
    pub fn from_old(desired: &Desired, observed: &Observed, id: u64) -> Result<Self, Diagnostic> {
        let mut healthy = desired.nodes.keys().filter(|key| observed.is_healthy(key));
        let found = healthy.find_map(|key| Some((key.clone(), observed.member(key)?.member_id)));
        let (key, successor) = found.ok_or_else(|| no_healthy_member("new"))?;
        let leader = old_peer(observed).into_iter().filter(|old| old.leads && old.member_id == id);
        Ok(Self {
            leader_routes: leader.map(Route::Old).collect(),
            successor,
            route: Route::Own(key),
        })
    }

    /// The handover from a new member of an abandoned migration to an old one.
    pub fn to_old(observed: &Observed, key: &NodeKey) -> Result<Self, Diagnostic> {
        let old = old_peer(observed).ok_or_else(|| no_healthy_member("old"))?;
        let leader_routes =
            observed.leads(key).then(|| Route::Own(key.clone())).into_iter().collect();
        Ok(Self { leader_routes, successor: old.member_id, route: Route::Old(old) })
    }

    /// The handover from the member of a node that is removed or has moved.
    pub fn from_former(
        desired: &Desired,
        observed: &Observed,
        key: &NodeKey,
        id: u64,
    ) -> Result<Self, Diagnostic> {
        let via = healthy_peer(desired, observed, key)?;
        let (successor, leader) =
            observed.member(via).map_or((0, 0), |etcd| (etcd.member_id, etcd.leader_id));
        // A node that has moved twice has two former members, and only the leader accepts the
        // transfer.
        let former = desired.change.former.iter().filter(|old| old.key == *key && leader == id);
        let leader_routes =
            former.map(|old| Route::Former(via.clone(), old.client_url.clone())).collect();
        Ok(Self { leader_routes, successor, route: Route::of(desired, observed, key)? })
    }
}

fn no_healthy_member(side: &str) -> Diagnostic {
    Diagnostic::refusal(
        format!("no healthy {side} member is available to change the member list"),
        format!("bring the {side} members back online first."),
    )
}
