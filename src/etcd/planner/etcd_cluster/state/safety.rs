//! Quorum safety: whether a voter may be disrupted or removed.
//!
//! etcd accepts writes while more than half of the voters in its member list work. A restart, a
//! stop or a defragmentation takes one away, and we decide from observations that are already old.
//! Two restarts that each look safe in the same observation can lose the quorum together. So an
//! apply disrupts one voter at a time, and observes the cluster again before the next. This limits
//! our disruptions, and not the number of members that are down.
//!
//! A voter may be disrupted if:
//!
//! - the *other* healthy voters are a quorum of the whole member list. A member is healthy if it
//!   follows a leader and has just completed a linearizable read. A learner does not count, and
//!   neither does a node whose host is unreachable, although its member may be serving;
//! - a healthy member has reported the member list and the alarms;
//! - all healthy members report the same cluster and leader, and there is no CORRUPT alarm.
//!
//! For example, five voters need three. If node 5 is unreachable, node 1 may restart, because 2, 3
//! and 4 remain. Node 2 follows once node 1 is healthy again. If node 4 fails meanwhile, only 1 and
//! 3 would remain, so node 2 is not touched and the apply fails. Of three voters with one down,
//! neither of the others may restart. Starting a stopped member disrupts nothing, so an apply does
//! that first.
//!
//! A removal shrinks the list, so the healthy voters that remain must be a quorum of the shorter
//! one. Of three with one dead, the dead one may be removed, and a healthy one may not.
//!
//! Where the rule can never hold, the plan announces an outage instead: for a single member, a
//! restore, a forced new cluster, members that have lost their addresses, and a CA rotation in one
//! apply with a bare quorum. A cluster of two voters is otherwise never restarted. `lint` states
//! these rules a second time, and checks every wave against them.

use std::collections::BTreeSet;

use formats::etcd::{alarm::Alarm, quorum::Quorum};

use crate::{
    etcd_cluster::{
        blocker::Unsafe,
        state::{
            cluster::ClusterState,
            inputs::membership::{Standing, label},
            old_cluster,
            status::{status, why_not_healthy},
        },
    },
    name::NodeKey,
    observation::facts::EtcdFact,
};

/// Whether the member of `node` may be disrupted.
///
/// # Errors
/// [`Unsafe`] with the reason, such as that the other healthy voters are no quorum.
pub(crate) fn may_disrupt(state: &ClusterState<'_>, node: &NodeKey) -> Result<(), Unsafe> {
    let own = state.response(node);
    if let Some(why) = own.filter(|etcd| !etcd.reachable).and_then(|etcd| etcd.permission.error()) {
        // The member denies health checks, so its return could not be observed.
        return Err(Unsafe::Unanswered { why: why.to_owned() });
    }
    check_quorum_without(state, node, &[])?;
    if state.quorum().voters() > 1 {
        check_member_list_known(state)?;
    }
    check_single_leader(state)
}

/// Whether the others are a quorum without `node`, if the members of `recovering` become healthy.
pub(crate) fn check_quorum_without(
    state: &ClusterState<'_>,
    node: &NodeKey,
    recovering: &[NodeKey],
) -> Result<(), Unsafe> {
    let voters = state.quorum().voters();
    let others = state.nodes().filter(|key| *key != node);
    let (healthy, rest): (Vec<&NodeKey>, Vec<&NodeKey>) =
        others.partition(|key| is_healthy_voter(state, key) || recovering.contains(key));
    // Count by member ID: one member may answer for two nodes, including the one being disrupted.
    let known = |key: &NodeKey| state.member(key).map(|etcd| etcd.member_id);
    let own = known(node);
    let (counted, recovering_only): (Vec<_>, Vec<_>) =
        healthy.iter().map(|key| known(key)).partition(Option::is_some);
    // Former members vote until they are removed. They count only when repairing a member that is
    // already down.
    let former: Vec<u64> =
        if state.is_healthy(node) { Vec::new() } else { healthy_former(state).collect() };
    let old = state.serving_old_members();
    let counted: BTreeSet<_> = counted
        .into_iter()
        .chain(old.map(|etcd| Some(etcd.member_id)))
        .chain(former.into_iter().map(Some))
        .filter(|id| *id != own)
        .collect();
    // A single member must be disruptable, or it could never be changed.
    if state.quorum().allows_disruption(counted.len() + recovering_only.len()) {
        return Ok(());
    }
    if let Some(exceptions) = &state.desired.change.exceptions {
        // This causes an outage, but no node could join before the restart. The member's return
        // must restore quorum.
        let is_expected = |key: &&NodeKey| exceptions.without.contains(*key);
        let mut unknown = state.unknown_members().into_iter();
        let is_enough = counted.len() + recovering_only.len() + 1 >= state.quorum().size();
        if is_enough && rest.iter().all(is_expected) && unknown.all(|member| member.is_learner) {
            return Ok(());
        }
    }
    if voters == 2 && rest.is_empty() {
        return Err(Unsafe::Pair { node: state.desired.label(node) });
    }
    let mut reasons: Vec<String> = rest
        .iter()
        .map(|key| {
            if state.is_healthy(key) {
                format!("{} is not a voter in the member list", state.desired.label(key))
            } else {
                why_not_healthy(state, key)
            }
        })
        .collect();
    let unknown_members = state.unknown_members();
    let voting = unknown_members.iter().filter(|member| !member.is_learner);
    reasons.extend(voting.map(|member| format!("{} is not a node of this cluster", label(member))));
    reasons.extend(old_cluster::unhealthy(state));
    Err(Unsafe::NoQuorum {
        node: state.desired.label(node),
        healthy: counted.len() + recovering_only.len(),
        needed: state.quorum().size(),
        reasons: reasons.join("; "),
    })
}

/// A member that was removed a moment ago can still have responded with quorum, because hosts are
/// not observed atomically.
fn is_healthy_voter(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    state.is_healthy(key) && matches!(state.standing(key), Standing::Voter(_) | Standing::Unknown)
}

pub(super) fn healthy_former<'a>(state: &'a ClusterState<'_>) -> impl Iterator<Item = u64> + 'a {
    let healthy = state.healthy_ids();
    let members = state.listed_former().into_iter();
    members
        .filter(move |(_, member)| !member.is_learner && healthy.contains(&member.id))
        .map(|(_, member)| member.id)
}

fn healthy<'a>(state: &'a ClusterState<'_>) -> impl Iterator<Item = &'a EtcdFact> {
    let own = state.healthy_nodes().filter_map(|key| state.member(key));
    own.chain(state.serving_old_members())
}

/// The member list and the alarms are cluster-wide, so one complete response is enough.
pub(crate) fn check_member_list_known(state: &ClusterState<'_>) -> Result<(), Unsafe> {
    let is_complete = |etcd: &EtcdFact| etcd.error.is_empty() && !etcd.members.is_empty();
    if healthy(state).any(is_complete) {
        return Ok(());
    }
    let why = healthy(state).find(|etcd| !etcd.error.is_empty());
    Err(Unsafe::Unanswered {
        why: why.map_or_else(|| "none is healthy".to_owned(), |etcd| etcd.error.clone()),
    })
}

/// Requires that all healthy members report the same cluster and leader, and that there is no
/// CORRUPT alarm.
pub(crate) fn check_single_leader(state: &ClusterState<'_>) -> Result<(), Unsafe> {
    let views: BTreeSet<(u64, u64)> =
        healthy(state).map(|etcd| (etcd.cluster_id, etcd.leader_id)).collect();
    if views.len() > 1 {
        return Err(Unsafe::Split);
    }
    if state.statuses().any(|etcd| etcd.has_alarm(&Alarm::Corrupt)) {
        return Err(Unsafe::Corrupt);
    }
    Ok(())
}

/// Whether `id` may be removed: the remaining voters must have a healthy quorum.
///
/// # Errors
/// [`Unsafe`] with the reason.
pub(crate) fn may_leave(state: &ClusterState<'_>, key: &NodeKey, id: u64) -> Result<(), Unsafe> {
    let mut healthy = state.healthy_ids();
    healthy.remove(&id);
    if let Some(listed) = state.members() {
        healthy.retain(|id| listed.iter().any(|member| member.id == *id && !member.is_learner));
    }
    let left = state.quorum().voters().saturating_sub(1);
    if healthy.len() < Quorum::of(left).size() {
        return Err(Unsafe::NoQuorum {
            node: format!("node {key}"),
            healthy: healthy.len(),
            needed: Quorum::of(left).size(),
            reasons: status(state),
        });
    }
    check_member_list_known(state)?;
    check_single_leader(state)
}

#[cfg(test)]
mod tests;
