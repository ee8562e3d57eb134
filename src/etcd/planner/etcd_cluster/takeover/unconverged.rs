//! The members that the previous tool still manages.

use crate::{
    etcd_cluster::{
        state::{cluster::ClusterState, inputs::origin::Origin},
        takeover::losses::{self, Losses},
    },
    name::NodeKey,
    observation::facts::Process,
};

/// A member that has not converged yet.
pub(super) struct Member<'a> {
    pub(super) key: &'a NodeKey,
    pub(super) origin: Origin,
    /// The process of the previous tool's unit, if it is running.
    pub(super) process: Option<&'a Process>,
    /// What clients lose when the member converges. Empty if it is not running.
    pub(super) losses: Losses,
}

/// Lists the unconverged members on the hosts that were observed.
pub(super) fn members<'a>(state: &'a ClusterState<'_>) -> Vec<Member<'a>> {
    let member = |key: &'a NodeKey| {
        let host = state.host(key)?;
        let origin = match state.manifest(key) {
            Some(manifest) => manifest.origin?,
            None => Origin::find(state.desired, key, host).ok()?,
        };
        let process = host.process(&origin.unit);
        let losses = process.map(|process| losses::find(state.desired, key, host, process));
        Some(Member { key, origin, process, losses: losses.unwrap_or_default() })
    };
    state.nodes().filter_map(member).collect()
}
