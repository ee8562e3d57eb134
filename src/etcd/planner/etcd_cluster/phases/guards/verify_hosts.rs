//! Stops a plan if a host is the wrong machine or was not observed.

use crate::{
    etcd_cluster::{
        phases::draft::{Draft, Flow},
        state::{
            cluster::ClusterState,
            hosts::{machines::wrong_machine, unobserved::unobserved_hosts},
        },
    },
    observation::observed::Observed,
};

pub(crate) fn check_machines(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    plan.stop_if(wrong_machine(state, &Observed::default()))
}

/// Stops the plan if a host was not observed. This phase runs only for a new cluster, because an
/// existing one skips such hosts.
pub(crate) fn require_all(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    plan.stop_if(unobserved_hosts(state))
}
