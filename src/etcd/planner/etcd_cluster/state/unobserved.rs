//! Hosts that could not be observed.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        change::Desired,
    },
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};

/// One blocker for each unobserved host.
pub(crate) fn unobserved_hosts(desired: &Desired, observed: &Observed) -> Vec<Blocker> {
    let why = |key| why_unobserved(desired, observed, key);
    desired.nodes.keys().filter_map(why).collect()
}

/// Why a host was not observed; `None` if it was.
pub(crate) fn why_unobserved(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Option<Blocker> {
    match observed.hosts.get(key) {
        Some(Fact::Known(_)) => None,
        Some(Fact::Unknown(why)) => Some(Blocker::Unreachable {
            node: Location::of(desired, key),
            why: why.clone(),
        }),
        None => Some(Blocker::NotObserved {
            node: Location::of(desired, key),
        }),
    }
}
