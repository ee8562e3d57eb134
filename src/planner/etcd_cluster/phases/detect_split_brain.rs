//! Stops a plan if members disagree or are partitioned, and only an operator can decide how to recover.

use crate::etcd_cluster::{
    blocker::Blocker,
    phases::draft::{Draft, Flow},
    state::{
        cluster::ClusterState,
        reachability::rejected_move,
        split_brain::{split_brain, waits_for_unstarted_voter},
    },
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
