//! The rules for steps that depend on a node's entry in the member list.

use crate::{
    etcd_cluster::{lint::evidence::Evidence, state::inputs::membership::Standing},
    name::NodeKey,
};

/// A member must be known to be out of the member list before it is stopped for good or its data is
/// moved.
pub(super) fn discard(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    (evidence.standing(node) != Standing::Absent).then_some("its member may be in the list")
}

/// A node has one member at most, and etcd allows one learner.
pub(super) fn add_learner(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    let has_learner = evidence.listed().iter().any(|member| member.is_learner);
    discard(evidence, node).or_else(|| has_learner.then_some("there is a learner already"))
}

pub(super) fn promote(evidence: Evidence<'_>, id: Option<u64>) -> Option<&'static str> {
    id.and_then(|id| evidence.entry(id)).is_none().then_some("its member is not in the list")
}

/// Some releases clear the learner flag when a peer URL is updated.
pub(super) fn update(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    let is_voter = matches!(evidence.standing(node), Standing::Voter(_));
    (!is_voter).then_some("its member is not a voter")
}
