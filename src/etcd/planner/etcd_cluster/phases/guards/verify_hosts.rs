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

/// A new cluster waits for all its hosts. An existing one skips those that were not observed.
pub(crate) fn require_all(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    plan.stop_if(unobserved_hosts(state))
}
