//! The alarm CORRUPT: the data of members differs, and the cluster refuses every write.
//!
//! etcd 3.5 does not say which member is wrong (`corrupt.go`), so the hashes of all are compared. What a quorum has is the
//! data of the cluster. The others leave, the alarm is taken back, and they join anew. Their data is kept aside.

use crate::{
    etcd_cluster::{
        state::{
            cluster::ClusterState,
            membership::{Standing, unknown_members},
            permission::denied,
            status::raised,
        },
        step::{Removal, Step},
    },
    name::NodeKey,
    observation::observed::Observed,
};

const ALARM: &str = "CORRUPT";

/// Which members have the data of the cluster.
pub(crate) struct Verdict<'a> {
    /// One of the quorum that has it.
    sound: &'a NodeKey,
    /// Members with other data or with none, each with its id.
    corrupt: Vec<(&'a NodeKey, u64)>,
}

/// Compares the members. `None` without the alarm, without a quorum that agrees, and while some member is in doubt.
pub(crate) fn verdict<'a>(state: &ClusterState<'a>) -> Option<Verdict<'a>> {
    if !raised(state.desired, &state.observed)
        .iter()
        .any(|(_, kind)| kind == ALARM)
        || !unknown_members(state.desired, &state.observed).is_empty()
        || denied(state.desired, &state.observed).is_some()
    {
        return None;
    }
    let hash = |key: &NodeKey| {
        let etcd = state
            .observed
            .member(key)
            .filter(|etcd| !etcd.data_hash.is_empty())?;
        let votes =
            matches!(state.standing(key), Standing::Voter(member) if member.id == etcd.member_id);
        (votes && state.is_healthy(key)).then_some((etcd.cluster_id, &etcd.data_hash))
    };
    let sound = state.nodes().find(|key| {
        let same = state.nodes().filter(|other| hash(other) == hash(key));
        hash(key).is_some() && same.count() >= state.quorum().size()
    })?;
    let mut corrupt = Vec::new();
    for key in state.nodes().filter(|key| hash(key) != hash(sound)) {
        let is_wiped = state.observed.host(key).is_some() && !state.has_data(key);
        match state.standing(key) {
            Standing::Absent => {}
            Standing::Voter(member) if hash(key).is_some() || is_wiped => {
                corrupt.push((key, member.id));
            }
            // It tells no hash, and may have its data from the corrupt one.
            Standing::Learner(member) => corrupt.push((key, member.id)),
            Standing::Voter(_) | Standing::Unknown => return None,
        }
    }
    // A former member was not compared.
    let is_listed = |key: &&NodeKey| state.standing(key) != Standing::Absent;
    (state.nodes().filter(is_listed).count() == state.observed.members()?.len())
        .then_some(Verdict { sound, corrupt })
}

impl Verdict<'_> {
    /// What is wrong with the member of a node.
    pub(crate) fn drift(&self, key: &NodeKey) -> Option<&'static str> {
        if self.corrupt.iter().any(|(corrupt, _)| *corrupt == key) {
            return Some("its data differs from that of a quorum, and the cluster refuses writes");
        }
        (self.corrupt.is_empty() && self.sound == key)
            .then_some("the CORRUPT alarm is still active, although all members have the same data")
    }

    /// The steps until the cluster takes writes again.
    pub(crate) fn steps(&self, observed: &Observed) -> Vec<Step> {
        let mut steps = Vec::new();
        for &(key, member_id) in &self.corrupt {
            let (node, to) = (key.clone(), self.sound.clone());
            steps.extend(observed.leads(key).then(|| Step::MoveLeader {
                node: node.clone(),
                to,
            }));
            steps.push(Step::RemoveMember {
                node,
                member_id,
                why: Removal::Corrupt,
            });
        }
        steps.push(Step::DisarmCorrupt {
            node: self.sound.clone(),
        });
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
        let mut seen = observed(&cluster);
        for (key, hash) in cluster.nodes.keys().zip(hashes) {
            let etcd = etcd_mut(&mut seen, key.as_str());
            etcd.alarms = vec![(0, "CORRUPT".to_owned())];
            etcd.data_hash = (*hash).to_owned();
        }
        planned(&cluster, &seen)
    }

    #[test]
    fn the_member_that_differs_from_a_quorum_joins_anew() {
        expect![[r#"
            move leadership from 1 to 2
            remove member 8e9e0031 of 1, whose data is corrupt
            take back the alarm CORRUPT: all members have the same data
            stop 1, which is not in the member list
            move the data directory of 1 aside
            add 1 as a learner
            start 1
            promote 1 when it has caught up
        "#]]
        .assert_eq(&with(&["b", "a", "a"]));
    }

    #[test]
    fn an_alarm_without_a_difference_is_taken_back() {
        expect![[r#"
            take back the alarm CORRUPT: all members have the same data
        "#]]
        .assert_eq(&with(&["a", "a", "a"]));
    }

    #[test]
    fn nothing_is_done_without_a_quorum_that_agrees_or_with_a_member_in_doubt() {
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
