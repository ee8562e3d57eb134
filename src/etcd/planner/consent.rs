//! The disruptions that a plan announced, and that its apply may therefore cause.
//!
//! They travel from plan to apply in the private state, as data: the wording of `change_plan`
//! decides nothing.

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
    RemoveLost { node: NodeKey, member_id: u64 },
    RemoveCorrupt { node: NodeKey, member_id: u64 },
    RemoveToMoveData { node: NodeKey },
    RemoveFormer { node: NodeKey, host: String, remaining: usize },
    RemoveOld { member_id: u64 },
    Withdraw { member_id: u64 },
    AddLearner { node: NodeKey },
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
        let grants = self.0.iter().filter(|grant| grant.disruption == *disruption);
        grants.min_by_key(|grant| grant.tolerance)
    }
}

impl FromIterator<Grant> for Consent {
    fn from_iter<I: IntoIterator<Item = Grant>>(grants: I) -> Self {
        Self(grants.into_iter().collect())
    }
}
