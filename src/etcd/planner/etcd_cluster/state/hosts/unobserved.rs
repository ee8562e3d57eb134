//! Hosts that could not be observed.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::Fact,
};

/// One blocker for each unobserved host.
pub(crate) fn unobserved_hosts(state: &ClusterState<'_>) -> Vec<Blocker> {
    let why = |key| why_unobserved(state, key);
    state.nodes().filter_map(why).collect()
}

/// Why a host was not observed; `None` if it was.
pub(crate) fn why_unobserved(state: &ClusterState<'_>, key: &NodeKey) -> Option<Blocker> {
    match state.fact(key) {
        Some(Fact::Known(_)) => None,
        Some(Fact::Unknown(why)) => {
            Some(Blocker::Unreachable { node: Location::of(state.desired, key), why: why.clone() })
        }
        None => Some(Blocker::NotObserved { node: Location::of(state.desired, key) }),
    }
}
