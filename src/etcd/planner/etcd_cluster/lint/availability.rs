//! The rules that keep a quorum serving.

use std::collections::BTreeSet;

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        lint::evidence::{Evidence, has_quorum},
        state::inputs::membership::Standing,
    },
    name::NodeKey,
};

/// A voter may stop serving while the other voters are a quorum. `tolerance` is what the step
/// states.
pub(super) fn disrupt(
    evidence: Evidence<'_>,
    node: &NodeKey,
    tolerance: Option<usize>,
) -> Option<&'static str> {
    let response = evidence.observed.host(node).and_then(|host| host.etcd.as_ref());
    if response.is_some_and(|etcd| !etcd.reachable && etcd.permission.has_failed()) {
        return Some("its member denies health checks, so its return cannot be observed");
    }
    let quorum = evidence.quorum();
    if quorum.voters() == 1 {
        // A single member could otherwise never be changed.
        return inconsistency(evidence);
    }
    let own = ids_of(evidence, node);
    let others = &evidence.serving_voters() - &own;
    let is_announced_outage = tolerance.is_none()
        && quorum.is_met_by(others.len() + 1)
        && is_skipped_by_rotation(evidence, &(&(&evidence.voters() - &others) - &own));
    if !quorum.is_met_by(others.len()) && !is_announced_outage {
        return Some("the other voters are not known to be a quorum");
    }
    incomplete_status(evidence).or_else(|| inconsistency(evidence))
}

/// A member may be removed if the serving voters are a quorum of those that remain.
pub(super) fn remove(evidence: Evidence<'_>, id: u64) -> Option<&'static str> {
    let Some(member) = evidence.entry(id) else {
        return Some("its member is not in the list");
    };
    let removed = BTreeSet::from([id]);
    let remaining = Quorum::of((&evidence.voters() - &removed).len());
    if !member.is_learner && !remaining.is_met_by((&evidence.serving_voters() - &removed).len()) {
        return Some("the remaining voters are not known to have a quorum");
    }
    incomplete_status(evidence).or_else(|| inconsistency(evidence))
}

/// All members may stop at once only in a CA rotation, and only if no quorum serves with the new
/// CA. A serving minority may stop only if the rotation was planned with a full restart.
pub(super) fn restart_all(evidence: Evidence<'_>) -> Option<&'static str> {
    let Some(exceptions) = &evidence.desired.change.exceptions else {
        return Some("the CA is not being rotated");
    };
    let serving = evidence.healthy().count();
    if Quorum::of(evidence.desired.nodes.len()).is_met_by(serving) {
        return Some("a quorum is serving clients");
    }
    (serving > 0 && !exceptions.is_full_restart).then_some("a member is serving clients")
}

/// Several members may stop at once if they have lost their addresses, and none serves.
pub(super) fn reconnect(evidence: Evidence<'_>, nodes: &[NodeKey]) -> Option<&'static str> {
    let may_be_reachable = |node| {
        let both =
            evidence.observed.host(node).zip(evidence.desired.change.former_places.get(node));
        both.is_none_or(|(host, former)| !host.lacks_address(former.listener.ip()))
    };
    if nodes.iter().any(may_be_reachable) {
        return Some("a member may still have its previous address");
    }
    evidence.healthy_with_old().next().is_some().then_some("a member is serving clients")
}

/// A member must have quorum to lead, to provide a snapshot or to change the storage version.
pub(super) fn require_healthy(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    let is_healthy = evidence.observed.member(node).is_some_and(has_quorum);
    (!is_healthy).then_some("the member that it relies on is not known to be healthy")
}

/// The ID of a node's voter, and of the member that responds on its host. They differ if ports were
/// mixed up.
fn ids_of(evidence: Evidence<'_>, node: &NodeKey) -> BTreeSet<u64> {
    let listed = match evidence.standing(node) {
        Standing::Voter(member) => Some(member.id),
        Standing::Learner(_) | Standing::Absent | Standing::Unknown => None,
    };
    let responding = evidence.observed.member(node).map(|etcd| etcd.member_id);
    listed.into_iter().chain(responding).collect()
}

/// Whether a CA rotation is in progress and proceeds without all of these voters. They cannot be
/// replaced before it ends.
fn is_skipped_by_rotation(evidence: Evidence<'_>, voters: &BTreeSet<u64>) -> bool {
    let exceptions = evidence.desired.change.exceptions.as_ref();
    exceptions.is_some_and(|exceptions| {
        let skipped = exceptions.without.iter().flat_map(|node| ids_of(evidence, node));
        voters.is_subset(&skipped.collect())
    })
}

fn incomplete_status(evidence: Evidence<'_>) -> Option<&'static str> {
    let mut healthy = evidence.healthy_with_old();
    let is_complete = healthy.any(|etcd| etcd.error.is_empty() && !etcd.members.is_empty());
    (!is_complete).then_some("no healthy member returned the member list and the alarms")
}

fn inconsistency(evidence: Evidence<'_>) -> Option<&'static str> {
    let mut views = evidence.healthy_with_old().map(|etcd| (etcd.cluster_id, etcd.leader_id));
    let first = views.next();
    if views.any(|view| Some(view) != first) {
        return Some("the members do not agree on one cluster and one leader");
    }
    evidence.has_corrupt_alarm().then_some("a member reports corrupt data")
}
