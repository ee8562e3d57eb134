//! Stops a plan if members disagree or are partitioned, and only an operator can decide how to recover.

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        change::Desired,
        phases::draft::{Draft, Flow},
        state::{
            cluster::ClusterState,
            reachability::rejected_move,
            split_brain::{split_brain, waits_for_unstarted_voter},
        },
    },
    observation::observed::Observed,
};

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let (desired, observed) = (state.desired, &*state.observed);
    let blocker = split_brain(desired, observed)
        .map(|diagnosis| Blocker::SplitBrain { diagnosis })
        .or_else(|| {
            waits_for_unstarted_voter(desired, observed)
                .map(|diagnosis| Blocker::UnstartedVoter { diagnosis })
        })
        .or_else(|| {
            rejected_move(desired, observed)
                .map(|diagnosis| Blocker::PeerPortRejected { diagnosis })
        });
    plan.stop_if(blocker)
}

/// Checks the facts that a client of the former CA observes. The phase table cannot, because before a full restart it
/// sees no member. A restore replaces the data of all sides, so a split brain does not block it.
pub(crate) fn before_full_restart(desired: &Desired, observed: &Observed) -> Option<Blocker> {
    if desired.has_new_restore() && desired.restore_trigger().is_some() {
        return None;
    }
    split_brain(desired, observed).map(|diagnosis| Blocker::SplitBrain { diagnosis })
}
