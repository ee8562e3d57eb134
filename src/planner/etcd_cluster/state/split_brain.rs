//! What work by hand leaves behind, where only a person can choose the way out.

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::membership::{called, is_of_node},
    },
    name::NodeKey,
    observation::{facts::EtcdFact, observed::Observed},
};

/// Members that each see a quorum, and not the same one: one of them was restored alone, say. Both sides acknowledge
/// writes, and by the member list of either the data of the other would be moved aside.
pub(crate) fn split_brain(desired: &Desired, observed: &Observed) -> Option<String> {
    let healthy = desired.nodes.keys().filter(|key| observed.is_healthy(key));
    let healthy: Vec<(&NodeKey, &EtcdFact)> = healthy
        .filter_map(|key| Some((key, observed.member(key)?)))
        .collect();
    // Leaders alone differ during an election, and lists alone while a member joins.
    let excludes = |one: &EtcdFact, other: &EtcdFact| {
        one.leader_id != other.leader_id
            && !one.members.is_empty()
            && one
                .members
                .iter()
                .all(|member| member.id != other.member_id)
    };
    let splits = healthy
        .iter()
        .filter(|(_, one)| healthy.iter().any(|(_, other)| excludes(one, other)));
    let (key, smallest) = splits.min_by_key(|(_, etcd)| etcd.members.len())?;
    let others = healthy
        .iter()
        .filter(|(_, other)| excludes(smallest, other));
    let others: Vec<String> = others.map(|(key, _)| desired.called(key)).collect();
    let others = format!("{}, and both take writes", others.join(", "));
    Some(separate(desired, observed, key, &others))
}

fn separate(desired: &Desired, observed: &Observed, key: &NodeKey, others: &str) -> String {
    let data = observed.located(desired, key).paths(key).data;
    format!(
        "{} serves as a separate cluster from {others}. Decide whose data counts, move that of the other side away, and \
         apply: it joins anew. To give up {key}, run there `systemctl stop {} && mv {data} {data}.before`",
        desired.called(key),
        names::unit(&desired.name, key)
    )
}

/// The same while the larger side has no quorum, as when one of its hosts reboots. It may have the newer writes.
pub(crate) fn outnumbered(desired: &Desired, observed: &Observed) -> Option<String> {
    let keys = || desired.nodes.keys();
    let serving = keys().find(|key| observed.is_healthy(key))?;
    let other = keys().find(|key| observed.is_outdated(key))?;
    let others = format!(
        "{}, which waits for its quorum and may have newer writes",
        desired.called(other)
    );
    (observed.members()?.len() < Quorum::of(desired.nodes.len()).size())
        .then(|| separate(desired, observed, serving, &others))
}

/// The only member waits for a second voter that never started. etcd refuses such an addition in larger clusters.
pub(crate) fn outvoted(desired: &Desired, observed: &Observed) -> Option<String> {
    let key = desired
        .nodes
        .keys()
        .next()
        .filter(|_| desired.nodes.len() == 1)?;
    let etcd = observed.member(key).filter(|etcd| !etcd.linearizable)?;
    let mut unstarted = etcd.members.iter().filter(|member| member.name.is_empty());
    let voter = unstarted.find(|member| !member.is_learner && !is_of_node(desired, member))?;
    Some(format!(
        "{} has no quorum without {}, which was added by hand and never started. Give the cluster a block restore with \
         from = \"member:{key}\" and a new trigger, and apply: it keeps its data",
        desired.called(key),
        called(voter)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, etcd_mut, lose, observed, planned, without_quorum},
        etcd_status::{Cluster, Health},
        lifecycle::on_hosts::OnHosts as _,
        observation::facts::MemberFact,
    };

    #[test]
    fn no_side_of_a_split_is_chosen_or_called_ready() {
        let cluster = desired(3);
        for node in ["1", "2", "3"] {
            let mut seen = observed(&cluster);
            let etcd = etcd_mut(&mut seen, node);
            let own = etcd.member_id;
            etcd.members.retain(|member| member.id == own);
            (etcd.members[0].id, etcd.member_id, etcd.leader_id) = (7, 7, 7);
            let said = split_brain(&cluster, &seen).expect("a split");
            assert!(said.starts_with(node), "{said}");
            assert_eq!(planned(&cluster, &seen), format!("blocked: {said}\n"));
            assert_eq!(cluster.drift(&seen), [said]);
            assert_ne!(cluster.status(&seen), "ready");
            assert_eq!(Cluster::new(&cluster, &seen, &[]).health, Health::Critical);
        }
    }

    #[test]
    fn an_election_or_a_list_that_lags_is_no_split() {
        let (mut election, mut lag) = (observed(&desired(3)), observed(&desired(3)));
        etcd_mut(&mut election, "2").leader_id += 1;
        etcd_mut(&mut lag, "2").members.pop();
        assert_eq!(
            [election, lag].map(|seen| split_brain(&desired(3), &seen)),
            [None, None]
        );
    }

    #[test]
    fn a_voter_that_never_started_is_not_waited_for() {
        let mut seen = observed(&desired(1));
        without_quorum(&mut seen);
        assert_eq!(crate::etcd_cluster::plan(&desired(1), &seen).blocked, []);
        let members = &mut etcd_mut(&mut seen, "1").members;
        members.push(MemberFact {
            name: String::new(),
            peer_urls: Vec::new(),
            ..members[0].clone()
        });
        assert!(planned(&desired(1), &seen).contains("\"member:1\""));
    }

    #[test]
    fn one_member_does_not_take_over_from_a_majority_that_is_down() {
        let mut seen = observed(&desired(3));
        let alone = etcd_mut(&mut seen, "1");
        alone.members.truncate(1);
        alone.cluster_id += 1;
        etcd_mut(&mut seen, "2").linearizable = false;
        lose(&mut seen, "3");
        let plan = planned(&desired(3), &seen);
        assert!(
            plan.starts_with("blocked: ") && plan.contains("may have newer writes"),
            "{plan}"
        );
    }
}
