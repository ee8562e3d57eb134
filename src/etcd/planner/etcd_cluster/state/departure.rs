//! Whether a member that leaves still counts towards the quorum.

use crate::etcd_cluster::{
    change::former::Former,
    state::{cluster::ClusterState, safety::healthy_former},
};

/// The standing of a former member in an observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure {
    /// It is healthy, the observation has no member list, or the change has quorum exceptions.
    MayVote,
    /// It is listed, and was not healthy.
    Unhealthy,
    /// It is not in the member list.
    Removed,
}

impl ClusterState<'_> {
    /// The standing of one of the former members.
    pub fn departure(&self, former: &Former) -> Departure {
        if self.members().is_none() || self.desired.change.exceptions.is_some() {
            return Departure::MayVote;
        }
        match self.listed_former().iter().find(|(listed, _)| *listed == former) {
            None => Departure::Removed,
            Some((_, member)) if healthy_former(self).any(|id| id == member.id) => {
                Departure::MayVote
            }
            Some(_) => Departure::Unhealthy,
        }
    }
}
