//! Disarms the NOSPACE alarm.

use crate::etcd_cluster::{
    findings::{Remedy, space::SpaceRemedy},
    phases::{draft::Draft, restarts::rolling_restart::pending_voters},
    state::cluster::ClusterState,
    step::Step,
};

/// Waits until no member needs a restart or a defragmentation, since either may be what frees
/// space.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    if pending_voters(state, &findings).is_empty()
        && let Some(key) = findings.nodes_with(Remedy::FreeSpace(SpaceRemedy::Disarm)).next()
    {
        plan.push(Step::Disarm { node: key.clone() });
    }
}
