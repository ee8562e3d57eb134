//! Stops a plan if members disagree or are partitioned, and only an operator can decide how to
//! recover.

use crate::etcd_cluster::{
    blocker::Blocker,
    phases::draft::{Draft, Flow},
    state::{
        cluster::ClusterState,
        network::reachability::peer_port_blocker,
        split_brain::{split_brain, waits_for_unstarted_voter},
    },
};

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let blocker = split_brain(state)
        .map(|split| Blocker::SplitBrain(Box::new(split)))
        .or_else(|| waits_for_unstarted_voter(state))
        .or_else(|| peer_port_blocker(state));
    plan.stop_if(blocker)
}

/// Checks the facts that a client of the former CA observes. The phase table cannot, because before
/// a full restart it sees no member. A restore replaces the data of all sides, so a split brain
/// does not block it.
pub(crate) fn before_full_restart(state: &ClusterState<'_>) -> Option<Blocker> {
    if state.desired.has_new_restore() && state.desired.restore_trigger().is_some() {
        return None;
    }
    split_brain(state).map(|split| Blocker::SplitBrain(Box::new(split)))
}
