//! Moves leadership before a leader is disrupted.

use super::{desired::Desired, observed::Observed, permission::denied, step::Step};
use crate::name::NodeKey;

/// Moves leadership to a healthy member before the one that has it is disrupted. Where this is not allowed
/// a member that stops hands it over itself (`TryLeadershipTransferOnShutdown`), to any voter.
pub(super) fn move_leader_first(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Option<Step> {
    if denied(desired, observed).is_some() {
        return None;
    }
    let mut others = desired.nodes.keys().filter(|other| *other != key);
    let to = others.find(|other| observed.leads(key) && observed.is_healthy(other))?;
    Some(Step::MoveLeader {
        node: key.clone(),
        to: to.clone(),
    })
}
