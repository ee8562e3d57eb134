//! The rules that protect the members' data and history.

use std::collections::{BTreeMap, BTreeSet};

use formats::etcd::{alarm::Alarm, divergence::Verdict};

use crate::{
    etcd_cluster::{lint::evidence::Evidence, state::inputs::membership::Standing},
    name::NodeKey,
};

/// A voter that starts without its data has forgotten the entries that it acknowledged.
pub(super) fn start(evidence: Evidence<'_>, nodes: &[NodeKey]) -> Option<&'static str> {
    let Evidence { desired, observed } = evidence;
    if desired.migration.joins() && !observed.bootstrapped() {
        return Some("the members would form a cluster of their own");
    }
    let is_empty_voter = |node: &NodeKey| {
        matches!(evidence.standing(node), Standing::Voter(_))
            && observed.host(node).is_some()
            && !observed.has_data(desired, node)
    };
    (observed.bootstrapped() && nodes.iter().any(is_empty_voter))
        .then_some("a voter would start without its data")
}

pub(super) fn compact(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    let response = evidence.observed.member(node);
    let is_full = response.is_some_and(|etcd| etcd.has_alarm(&Alarm::NoSpace));
    (!is_full).then_some("history is discarded only to clear a NOSPACE alarm")
}

pub(super) fn disarm(evidence: Evidence<'_>, node: &NodeKey) -> Option<&'static str> {
    evidence.observed.member(node).is_none().then_some("its member does not respond")
}

/// A member is corrupt if a quorum agrees on other data. A learner reports no hash, and holds no
/// acknowledged write alone.
pub(super) fn remove_corrupt(
    evidence: Evidence<'_>,
    node: &NodeKey,
    id: u64,
) -> Option<&'static str> {
    let Evidence { desired, observed } = evidence;
    let is_compared =
        observed.member(node).is_some_and(|etcd| etcd.member_id == id && etcd.data_hash.is_some());
    let is_wiped = observed.host(node).is_some() && !observed.has_data(desired, node);
    let is_justified = evidence.has_corrupt_alarm()
        && agreeing_quorum(evidence).is_some_and(|agreeing| !agreeing.contains(&id))
        && evidence.entry(id).is_some_and(|member| member.is_learner || is_compared || is_wiped);
    (!is_justified && !is_outvoted(evidence, id)).then_some("the members' data does not justify it")
}

/// Whether a quorum of the voters contradicts the revision of this one.
fn is_outvoted(evidence: Evidence<'_>, id: u64) -> bool {
    let voters = evidence.voters();
    let voting = || evidence.healthy().filter(|etcd| voters.contains(&etcd.member_id));
    let all: Vec<_> = voting().filter_map(|etcd| etcd.position).collect();
    let own = voting().find(|etcd| etcd.member_id == id).and_then(|etcd| etcd.position);
    own.is_some_and(|own| own.verdict(&all, voters.len()) == Verdict::Outvoted)
}

/// Writes may resume only when every listed member has the same data.
pub(super) fn disarm_corrupt(evidence: Evidence<'_>) -> Option<&'static str> {
    let all_agree =
        agreeing_quorum(evidence).is_some_and(|agreeing| agreeing.len() == evidence.listed().len());
    (!evidence.has_corrupt_alarm() || !all_agree).then_some("the members' hashes do not justify it")
}

/// The IDs of the voters that report the same hash, if they are a quorum.
fn agreeing_quorum(evidence: Evidence<'_>) -> Option<BTreeSet<u64>> {
    let voters = evidence.voters();
    let mut groups: BTreeMap<(u64, &str), BTreeSet<u64>> = BTreeMap::new();
    for etcd in evidence.healthy() {
        if let Some(hash) = &etcd.data_hash
            && voters.contains(&etcd.member_id)
        {
            groups.entry((etcd.cluster_id, hash)).or_default().insert(etcd.member_id);
        }
    }
    groups.into_values().find(|group| evidence.quorum().is_met_by(group.len()))
}
