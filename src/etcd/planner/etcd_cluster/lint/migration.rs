//! The rules for removing one side of a cluster that has both old and new members.

use std::collections::BTreeSet;

use formats::etcd::quorum::Quorum;

use crate::etcd_cluster::{
    lint::{availability, evidence::Evidence},
    state::inputs::membership::Standing,
};

/// An old member may be removed once the user has confirmed it, and the new members could serve
/// alone.
pub(super) fn remove_old(evidence: Evidence<'_>, id: u64) -> Option<&'static str> {
    let desired = evidence.desired;
    let own = own_members(evidence);
    let serving = (&evidence.serving_voters() & &own).len();
    if !desired.migration.joins() || !desired.migration.are_clients_moved {
        Some("the user has not confirmed that the clients have moved")
    } else if own.contains(&id) {
        Some("its member belongs to a node")
    } else if !Quorum::of(desired.nodes.len()).is_met_by(serving) {
        Some("the new members alone are not known to be a quorum")
    } else {
        availability::remove(evidence, id)
    }
}

/// A new member may be withdrawn if the old members could serve alone.
pub(super) fn withdraw(evidence: Evidence<'_>, id: u64) -> Option<&'static str> {
    let own = own_members(evidence);
    let old = &evidence.voters() - &own;
    let serving = (&evidence.serving_voters() & &old).len();
    if !evidence.desired.change.is_withdrawal || !own.contains(&id) {
        Some("only a destroy withdraws members, and only its own")
    } else if !Quorum::of(old.len()).is_met_by(serving) {
        Some("the old members alone are not known to be a quorum")
    } else {
        availability::remove(evidence, id)
    }
}

fn own_members(evidence: Evidence<'_>) -> BTreeSet<u64> {
    let id = |key| match evidence.standing(key) {
        Standing::Voter(member) | Standing::Learner(member) => Some(member.id),
        Standing::Absent | Standing::Unknown => None,
    };
    evidence.desired.nodes.keys().filter_map(id).collect()
}
