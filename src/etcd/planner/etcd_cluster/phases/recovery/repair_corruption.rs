//! Removes members whose data differs from that of a quorum, and disarms a CORRUPT alarm.

use crate::etcd_cluster::{
    phases::draft::Draft,
    state::{cluster::ClusterState, corruption::verdict},
};

/// The removed members rejoin in a later phase, like any node that is not in the member list.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if let Some(verdict) = verdict(state) {
        plan.extend(verdict.steps(state));
    }
}
