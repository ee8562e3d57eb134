//! The CORRUPT alarm: members have different data, and the cluster refuses all writes.
//!
//! etcd 3.5 does not report which member is corrupt (`corrupt.go`), so all hashes are compared, and
//! the data of a quorum is authoritative. The other members are removed, the alarm is disarmed, and
//! they rejoin. Their data is moved aside.

use formats::etcd::alarm::Alarm;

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
}

/// Compares the members. Returns `None` if there is no alarm, no quorum agrees, or a member's data
/// cannot be checked.
pub(crate) fn verdict<'a>(state: &ClusterState<'a>) -> Option<Verdict<'a>> {
    if !raised(state).iter().any(|(_, kind)| *kind == Alarm::Corrupt)
        || !state.unknown_members().is_empty()
        || denied(state).is_some()
    {
        return None;
    }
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
    (state.nodes().filter(is_listed).count() == state.members()?.len())
        .then_some(Verdict { authoritative, corrupt })
}

impl Verdict<'_> {
    /// The drift sentence for a node.
    pub(crate) fn drift(&self, key: &NodeKey) -> Option<&'static str> {
        if self.corrupt.iter().any(|(corrupt, _)| *corrupt == key) {
            return Some("its data differs from that of a quorum, and the cluster refuses writes");
        }
        (self.corrupt.is_empty() && self.authoritative == key)
            .then_some("the CORRUPT alarm is still active, although all members have the same data")
    }

    /// The steps that make the cluster accept writes again.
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
        steps.push(Step::DisarmCorrupt { node: self.authoritative.clone() });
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
