//! Moves leadership before a leader is disrupted.

use crate::{
    etcd_cluster::{
        state::{cluster::ClusterState, permission::denied},
        step::Step,
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// Moves leadership to a healthy member before the leader is disrupted. If that is not permitted,
/// the stopping leader transfers it to any voter by itself (`TryLeadershipTransferOnShutdown`).
pub(crate) fn move_leader_first(state: &ClusterState<'_>, key: &NodeKey) -> Option<Step> {
    if denied(state).is_some() || !state.leads(key) {
        return None;
    }
    let mut others = state.nodes().filter(|other| *other != key);
    let to = others.find(|other| state.is_healthy(other))?;
    Some(Step::MoveLeader { node: key.clone(), to: to.clone() })
}

/// Whether a member's shutdown may be cut short (ADR 38). A leader transfers leadership only at the
/// end of its shutdown.
pub fn limits_shutdown(observed: &Observed, key: &NodeKey) -> bool {
    let is_alone = observed.members().is_some_and(|members| members.len() == 1);
    tolerates_short_shutdown(observed, key) && (is_alone || !observed.leads(key))
}

/// Whether a member's shutdown may be cut short if it needs no successor.
pub fn tolerates_short_shutdown(observed: &Observed, key: &NodeKey) -> bool {
    let is_crash_unsafe = observed
        .member(key)
        .is_some_and(|etcd| !formats::etcd::member::is_crash_safe(&etcd.version));
    observed.is_healthy(key) && !is_crash_unsafe
}
