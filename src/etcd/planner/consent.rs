//! Consent: the disruptions that a plan announced, and that its apply may therefore cause.
//!
//! An apply does not replay its plan. It observes the cluster and plans again before each wave of
//! steps, because a saved plan can be hours old. Without a limit, an approved change of a timer
//! could turn into the removal of a member.
//!
//! So the plan passes each disruptive step to its apply as a grant: its kind, its node, its target,
//! and the number of further failures that the cluster tolerates meanwhile. Grants travel in the
//! private state, and the wording of `change_plan` decides nothing. Other steps, such as writing a
//! file or starting a stopped member, need no grant. Neither does the creation of a cluster.
//!
//! For example, a plan restarts five healthy members, and promises that each restart tolerates one
//! more failure. Before the apply:
//!
//! - The leader changes. The apply proceeds, because grants have no order.
//! - Member 5 is stopped. The apply starts it, and proceeds.
//! - The host of member 5 goes down. A restart would keep the quorum, but tolerate no failure, so
//!   the apply fails without one. A new plan announces the lower tolerance, and can be applied.
//! - Member 5 loses its data. Its replacement has no grant, so the apply fails and asks for a new
//!   plan.
//!
//! A grant never overrides quorum safety, and a healthier cluster needs no new one. If inputs are
//! unknown, the grants are those of the plan that Core repeats during the apply. No operator
//! reviews that one, so the first plan warns.

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

/// What identifies a disruptive step: its kind, its node and its target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Disruption {
    Restart { node: NodeKey, user: Option<String>, version: Option<String> },
    RestartAll,
    Reconnect,
    Defragment { node: NodeKey },
    Compact,
    DisarmCorrupt,
    Restore { nodes: Vec<NodeKey>, from: String },
    ForceNewCluster { node: NodeKey },
    TakeOver { node: NodeKey, unit: String },
    Stop { node: NodeKey },
    SetDataAside { node: NodeKey },
    ChangeDisks { node: NodeKey, to: String },
    RemoveLost { node: NodeKey, member_id: Option<u64> },
    RemoveCorrupt { node: NodeKey, member_id: Option<u64> },
    RemoveToMoveData { node: NodeKey },
    RemoveFormer { node: NodeKey, host: String, remaining: usize },
    RemoveOld { member_id: u64 },
    Withdraw { member_id: Option<u64> },
    AddLearner { node: NodeKey },
}

impl Disruption {
    /// Whether announcing this disruption permits `needed`. A plan without quorum cannot know the
    /// ID of a member whose data is lost, so it announces the removal for that node. A restore
    /// that loses a connection continues on the remaining nodes. Members that were to restart
    /// together may turn out to have a quorum.
    fn permits(&self, needed: &Self) -> bool {
        match (self, needed) {
            (Self::RemoveLost { node, member_id: None }, Self::RemoveLost { node: other, .. }) => {
                node == other
            }
            (Self::Restore { nodes, from }, Self::Restore { nodes: remaining, from: other }) => {
                from == other && remaining.iter().all(|node| nodes.contains(node))
            }
            (Self::RestartAll, Self::Restart { user: None, version: None, .. }) => true,
            _ => self == needed,
        }
    }
}

/// One announced disruption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) disruption: Disruption,
    /// The further failures that the plan promised to tolerate meanwhile; `None` if it promised no
    /// quorum.
    pub(crate) tolerance: Option<usize>,
}

/// All disruptions that a plan announced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consent(Vec<Grant>);

impl Consent {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the disruptions of another forecast.
    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// The grant with the lowest promised fault tolerance, if the disruption was announced.
    pub(crate) fn grant(&self, disruption: &Disruption) -> Option<&Grant> {
        let grants = self.0.iter().filter(|grant| grant.disruption.permits(disruption));
        grants.min_by_key(|grant| grant.tolerance)
    }
}

impl FromIterator<Grant> for Consent {
    fn from_iter<I: IntoIterator<Item = Grant>>(grants: I) -> Self {
        Self(grants.into_iter().collect())
    }
}
