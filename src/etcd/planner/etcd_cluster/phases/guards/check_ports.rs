//! Stops a plan while another service competes for the ports of a member.

use crate::etcd_cluster::{
    phases::{
        draft::{Draft, Flow},
        recovery::restore,
    },
    state::{cluster::ClusterState, network::port_conflict},
};

/// A service that is only enabled does not block a restore. A service that listens on the port
/// blocks it, because the member could not start again.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let Some(conflict) = port_conflict::blocker(state) else { return Flow::Continue };
    if !port_conflict::is_port_taken(state) && restore::is_pending(state) {
        return Flow::Continue;
    }
    plan.stop_if([conflict])
}
