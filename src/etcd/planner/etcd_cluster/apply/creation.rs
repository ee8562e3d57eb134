//! What a creation that did not finish has left on the hosts.

use crate::{
    etcd_cluster::{
        change::Desired, render::notes::Notes, spec::trust::Trust, state::cluster::ClusterState,
    },
    lifecycle::creation::unfinished,
    observation::observed::Observed,
};

/// Whether clients may have written to the cluster, whose creation must then never start over.
pub fn may_hold_data(desired: &Desired, observed: &Observed, notes: &Notes) -> bool {
    // Adopted members are healthy before the first step.
    let serves = desired.trust != Trust::PreviousTool
        && !ClusterState::new(desired, observed).is_unavailable();
    serves || observed.bootstrapped() || notes.is_bootstrapped()
}

/// Whether the cluster may be removed without a destroy: all hosts confirm that its creation is
/// unfinished and has never reached quorum.
pub fn is_abandoned(desired: &Desired, observed: &Observed) -> bool {
    let is_observed = observed.hosts.values().all(|fact| fact.known().is_some());
    let journal = unfinished(&observed.hosts).filter(|journal| !journal.is_finished);
    is_observed
        && journal.is_some_and(|journal| journal.id == desired.id)
        && !observed.bootstrapped()
        && ClusterState::new(desired, observed).is_unavailable()
}
