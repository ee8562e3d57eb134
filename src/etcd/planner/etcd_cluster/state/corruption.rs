//! Members whose data differs from that of a quorum.
//!
//! Such a member is removed, and rejoins with its data moved aside. The evidence is one of these:
//! - Its revision has diverged, and it serves wrong data (see [`formats::etcd::divergence`]).
//! - etcd has raised CORRUPT, and refuses all writes. etcd 3.5 does not report which member is
//!   corrupt (`corrupt.go`), so all hashes are compared, and the alarm is disarmed afterwards.

use formats::etcd::{
    alarm::Alarm,
    divergence::{self, Position},
};

use crate::{
    etcd_cluster::{
        state::{
            cluster::ClusterState, inputs::membership::Standing, permission::denied, status::raised,
        },
        step::{Removal, Step},
    },
    name::NodeKey,
};

/// Which members have the authoritative data.
pub(crate) struct Verdict<'a> {
    /// A member of the quorum that agrees.
    authoritative: &'a NodeKey,
    /// Members with different or no data, with their IDs.
    corrupt: Vec<(&'a NodeKey, u64)>,
    has_alarm: bool,
}

/// Compares the members. Returns `None` if nothing suggests a difference, or no quorum agrees.
pub(crate) fn verdict<'a>(state: &ClusterState<'a>) -> Option<Verdict<'a>> {
    if !state.unknown_members().is_empty() || denied(state).is_some() {
        return None;
    }
    let has_alarm = raised(state).iter().any(|(_, kind)| *kind == Alarm::Corrupt);
    if has_alarm { compare_hashes(state) } else { compare_positions(state) }
}

/// The positions of the members that answer for the same cluster as that of `key`.
pub(crate) fn positions(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Position> {
    let cluster_id = state.member(key).map(|member| member.cluster_id);
    let peers = state.statuses().filter(|etcd| Some(etcd.cluster_id) == cluster_id);
    peers.filter_map(|etcd| etcd.position).collect()
}

/// How a member's revision compares with the others', if it has reported its position.
pub(crate) fn divergence(state: &ClusterState<'_>, key: &NodeKey) -> Option<divergence::Verdict> {
    let member = state.member(key)?;
    let voters = member.members.iter().filter(|entry| !entry.is_learner).count();
    Some(member.position?.verdict(&positions(state, key), voters))
}

fn compare_positions<'a>(state: &ClusterState<'a>) -> Option<Verdict<'a>> {
    let mut corrupt = Vec::new();
    for key in state.nodes() {
        // An adopted member cannot rejoin before it has converged.
        if divergence(state, key) == Some(divergence::Verdict::Outvoted)
            && state.origin(key).is_none()
            && let Standing::Voter(member) = state.standing(key)
            && state.member(key).is_some_and(|etcd| etcd.member_id == member.id)
        {
            corrupt.push((key, member.id));
        }
    }
    corrupt.first()?;
    let agrees = |key: &&NodeKey| divergence(state, key) == Some(divergence::Verdict::Consistent);
    let authoritative = state.healthy_nodes().find(agrees)?;
    Some(Verdict { authoritative, corrupt, has_alarm: false })
}

/// Returns `None` if a member's data cannot be checked.
fn compare_hashes<'a>(state: &ClusterState<'a>) -> Option<Verdict<'a>> {
    let hash = |key: &NodeKey| {
        let etcd = state.member(key).filter(|etcd| etcd.data_hash.is_some())?;
        let votes =
            matches!(state.standing(key), Standing::Voter(member) if member.id == etcd.member_id);
        (votes && state.is_healthy(key)).then_some((etcd.cluster_id, &etcd.data_hash))
    };
    let authoritative = state.nodes().find(|key| {
        let same = state.nodes().filter(|other| hash(other) == hash(key));
        hash(key).is_some() && same.count() >= state.quorum().size()
    })?;
    let mut corrupt = Vec::new();
    for key in state.nodes().filter(|key| hash(key) != hash(authoritative)) {
        let is_wiped = state.host(key).is_some() && !state.has_data(key);
        match state.standing(key) {
            Standing::Absent => {}
            Standing::Voter(member) if hash(key).is_some() || is_wiped => {
                corrupt.push((key, member.id));
            }
            // A learner reports no hash, and may have received its data from the corrupt member.
            Standing::Learner(member) => corrupt.push((key, member.id)),
            Standing::Voter(_) | Standing::Unknown => return None,
        }
    }
    // A former member was not compared.
    let is_listed = |key: &&NodeKey| state.standing(key) != Standing::Absent;
    (state.nodes().filter(is_listed).count() == state.members()?.len()).then_some(Verdict {
        authoritative,
        corrupt,
        has_alarm: true,
    })
}

impl Verdict<'_> {
    /// The drift sentence for a node.
    pub(crate) fn drift(&self, key: &NodeKey) -> Option<&'static str> {
        if self.corrupt.iter().any(|(corrupt, _)| *corrupt == key) {
            return Some(if self.has_alarm {
                "its data differs from that of a quorum, and the cluster refuses writes"
            } else {
                "its data has diverged from that of a quorum, and its clients read wrong data"
            });
        }
        (self.corrupt.is_empty() && self.authoritative == key)
            .then_some("the CORRUPT alarm is still active, although all members have the same data")
    }

    /// The steps that leave only members with the same data, which accept writes.
    pub(crate) fn steps(&self, state: &ClusterState<'_>) -> Vec<Step> {
        let mut steps = Vec::new();
        for &(key, member_id) in &self.corrupt {
            let node = key.clone();
            let to = self.authoritative.clone();
            steps.extend(state.leads(key).then(|| Step::MoveLeader { node: node.clone(), to }));
            steps.push(Step::RemoveMember {
                node,
                member_id: Some(member_id),
                why: Removal::Corrupt,
            });
        }
        if self.has_alarm {
            steps.push(Step::DisarmCorrupt { node: self.authoritative.clone() });
        }
        steps
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use crate::etcd_cluster::fixture::{desired, etcd_mut, observed, planned};

    fn with(hashes: &[&str]) -> String {
        let cluster = desired(hashes.len());
        let mut facts = observed(&cluster);
        for (key, hash) in cluster.nodes.keys().zip(hashes) {
            let etcd = etcd_mut(&mut facts, key.as_str());
            etcd.alarms = vec![(0, super::Alarm::Corrupt)];
            etcd.data_hash = Some((*hash).to_owned()).filter(|hash| !hash.is_empty());
        }
        planned(&cluster, &facts)
    }

    #[test]
    fn the_member_that_differs_from_a_quorum_rejoins() {
        expect![[r#"
            move leadership from node 1 to node 2
            remove member 8e9e0031 of node 1, whose data is corrupt
            disarm the CORRUPT alarm: all members have the same data
            stop node 1, which is not in the member list
            move the data directory of node 1 aside
            add node 1 as a learner
            start node 1
            promote node 1 when it has caught up
        "#]]
        .assert_eq(&with(&["b", "a", "a"]));
    }

    /// Each member is at the same raft index. 0 stands for one that has reported no position.
    fn at_revisions(revisions: &[i64]) -> String {
        let cluster = desired(revisions.len());
        let mut facts = observed(&cluster);
        for (key, &revision) in cluster.nodes.keys().zip(revisions) {
            let position =
                super::Position { revision, first_index: 70, last_index: 70, leader_id: 1 };
            etcd_mut(&mut facts, key.as_str()).position = (revision > 0).then_some(position);
        }
        // A plan reads the facts that the refresh has stored.
        planned(&cluster, &crate::observation::observed::Observed::stored(&facts.store()))
    }

    #[test]
    fn a_member_whose_revision_has_diverged_rejoins() {
        expect![[r#"
            move leadership from node 1 to node 2
            remove member 8e9e0031 of node 1, whose data is corrupt
            stop node 1, which is not in the member list
            move the data directory of node 1 aside
            add node 1 as a learner
            start node 1
            promote node 1 when it has caught up
        "#]]
        .assert_eq(&at_revisions(&[32, 52, 52]));
    }

    #[test]
    fn a_diverged_revision_removes_nothing_unless_a_quorum_agrees() {
        for revisions in [&[52, 52, 52][..], &[32, 52, 0], &[32, 42, 52], &[32, 52], &[3, 3, 5, 5]]
        {
            assert_eq!(at_revisions(revisions), "", "{revisions:?}");
        }
    }

    #[test]
    fn disarms_the_alarm_if_all_hashes_match() {
        expect![[r#"
            disarm the CORRUPT alarm: all members have the same data
        "#]]
        .assert_eq(&with(&["a", "a", "a"]));
    }

    #[test]
    fn plans_nothing_without_a_matching_quorum_or_with_a_missing_hash() {
        for hashes in [
            &["a", "b", "c"][..],
            &["a", "a", ""],
            &["a", "b"],
            &["a", "a", "b", "b"],
            &["", "", ""],
        ] {
            assert_eq!(with(hashes), "", "{hashes:?}");
        }
    }
}
