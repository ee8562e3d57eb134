//! States left by manual intervention that only an operator can resolve.

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::{
        blocker::Location,
        change::Desired,
        names,
        state::membership::{absent, called, is_of_node},
    },
    name::NodeKey,
    observation::{facts::EtcdFact, observed::Observed},
};

/// Detects members that belong to different quorums, for example after one was restored on its own. Both sides
/// acknowledge writes, and planning from either member list would move the other side's data aside.
pub(crate) fn split_brain(desired: &Desired, observed: &Observed) -> Option<String> {
    let healthy = desired.nodes.keys().filter(|key| observed.is_healthy(key));
    let healthy: Vec<(&NodeKey, &EtcdFact)> = healthy
        .filter_map(|key| Some((key, observed.member(key)?)))
        .collect();
    // Both must differ: leaders differ during an election, and member lists differ while a member joins.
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
    let others: Vec<String> = others
        .map(|(key, _)| Location::of(desired, key).to_string())
        .collect();
    let others = format!("{}, and both accept writes", others.join(", "));
    Some(separate(desired, observed, key, &others))
}

fn separate(desired: &Desired, observed: &Observed, key: &NodeKey, others: &str) -> String {
    let data = observed.located(desired, key).paths(key).data;
    format!(
        "{} serves as a separate cluster from {others}. Decide which side's data to keep, move the other side's data \
         away, and apply to rejoin its members. To discard the data of node {key}, run `systemctl stop {} && mv \
         {data} {data}.before` on its host",
        Location::of(desired, key),
        names::unit(&desired.name, key)
    )
}

/// Detects a split brain while the larger side has no quorum, for example during a reboot. That side may have newer
/// writes.
pub(crate) fn outnumbered(desired: &Desired, observed: &Observed) -> Option<String> {
    let keys = || desired.nodes.keys();
    let serving = keys().find(|key| observed.is_healthy(key))?;
    let other = keys().find(|key| observed.is_outdated(key))?;
    let others = format!(
        "{}, which is waiting for quorum and may have newer writes",
        Location::of(desired, other)
    );
    (observed.members()?.len() < Quorum::of(desired.nodes.len()).size())
        .then(|| separate(desired, observed, serving, &others))
}

/// A minority serves, and nodes outside its member list have data. That is the state after a manual `force-new-cluster` or
/// snapshot restore on one member, and the other side may have newer writes even if none of its members responds.
///
/// `force-new-cluster` keeps the cluster ID, and revisions of two histories cannot be compared, so only the member list reveals it.
pub(crate) fn excluded_majority(desired: &Desired, observed: &Observed) -> Option<String> {
    let serving = desired.nodes.keys().find(|key| observed.is_healthy(key))?;
    let voters = observed
        .members()?
        .iter()
        .filter(|member| !member.is_learner)
        .count();
    let is_established = |key: &&NodeKey| !desired.change.new_nodes.contains(*key);
    let quorum = Quorum::of(desired.nodes.keys().filter(is_established).count().max(1));
    if quorum.is_met_by(voters) {
        return None;
    }
    // With a `restore` block, the operator has already given up the data of the hosts that took no part in it.
    let restore = |key: &NodeKey| {
        let mark = observed.manifest(key)?.restored?;
        Some((mark.trigger?, mark.backup))
    };
    let chosen = restore(serving);
    let mut outside = absent(desired, observed);
    outside.retain(|key| is_established(key) && (chosen.is_none() || restore(key) == chosen));
    let unobserved = outside
        .iter()
        .filter(|key| observed.host(key).is_none())
        .count();
    outside.retain(|key| observed.has_data(desired, key));
    // An apply removed these members, and was interrupted before it cleaned up their hosts.
    let was_removed = |key: &&NodeKey| {
        let url = desired.peer_url(&desired.nodes[*key]);
        observed
            .manifest(serving)
            .is_some_and(|manifest| manifest.removed.contains(&url))
    };
    if outside.iter().all(was_removed) {
        return None;
    }
    // The provider itself shrinks a cluster to one voter only from two nodes, or while it removes nodes.
    let is_alone = voters == 1 && quorum.voters() > 2 && desired.change.former.is_empty();
    let first = outside.first()?;
    if !is_alone && !quorum.is_met_by(outside.len() + unobserved) {
        return None;
    }
    let others: Vec<String> = outside
        .iter()
        .map(|key| Location::of(desired, key).to_string())
        .collect();
    let discard = |key: &NodeKey| {
        let data = observed.located(desired, key).paths(key).data;
        let unit = names::unit(&desired.name, key);
        format!(
            "`systemctl stop {unit} && mv {data} {data}.before` on {}",
            Location::of(desired, key)
        )
    };
    Some(format!(
        "split brain: {} serves as a separate cluster with {voters} of {} members, and its member list excludes {}, whose data \
         may have newer writes. Decide which side to keep, move the data of every member of the other side aside, and apply. \
         To keep the serving side, start with {}. To discard it, start with {}",
        Location::of(desired, serving),
        quorum.voters(),
        others.join(", "),
        discard(first),
        discard(serving)
    ))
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
        "{} has no quorum without {}, which was added manually and never started. Add a `restore` block with from = \
         \"member:{key}\" and a new trigger, and apply. The member keeps its data",
        Location::of(desired, key),
        called(voter)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{
                desired, etcd_mut, host_mut, key, lose, lose_data, observed, planned, stop, unlist,
                without_quorum,
            },
            spec::restore::Restored,
            step::Step,
        },
        etcd_status::{Cluster, Health},
        lifecycle::on_hosts::OnHosts as _,
        observation::facts::MemberFact,
    };

    #[test]
    fn a_split_brain_blocks_the_plan_and_is_critical() {
        let cluster = desired(3);
        for node in ["1", "2", "3"] {
            let mut facts = observed(&cluster);
            let etcd = etcd_mut(&mut facts, node);
            let own = etcd.member_id;
            etcd.members.retain(|member| member.id == own);
            (etcd.members[0].id, etcd.member_id, etcd.leader_id) = (7, 7, 7);
            let sentence = split_brain(&cluster, &facts).expect("a split");
            assert!(sentence.starts_with(&format!("node {node} ")), "{sentence}");
            assert_eq!(planned(&cluster, &facts), format!("blocked: {sentence}\n"));
            assert_eq!(cluster.drift(&facts), [sentence]);
            assert_ne!(cluster.status(&facts), "ready");
            assert_eq!(Cluster::new(&cluster, &facts, &[]).health, Health::Critical);
        }
    }

    #[test]
    fn an_election_or_a_stale_member_list_is_not_a_split_brain() {
        let (mut election, mut lag) = (observed(&desired(3)), observed(&desired(3)));
        etcd_mut(&mut election, "2").leader_id += 1;
        etcd_mut(&mut lag, "2").members.pop();
        assert_eq!(
            [election, lag].map(|facts| split_brain(&desired(3), &facts)),
            [None, None]
        );
    }

    #[test]
    fn a_voter_that_never_started_is_not_waited_for() {
        let mut facts = observed(&desired(1));
        without_quorum(&mut facts);
        assert_eq!(crate::etcd_cluster::plan(&desired(1), &facts).blocked, []);
        let members = &mut etcd_mut(&mut facts, "1").members;
        members.push(MemberFact {
            name: String::new(),
            peer_urls: Vec::new(),
            ..members[0].clone()
        });
        assert!(planned(&desired(1), &facts).contains("\"member:1\""));
    }

    #[test]
    fn one_member_does_not_take_over_from_a_majority_that_is_down() {
        let mut facts = observed(&desired(3));
        let alone = etcd_mut(&mut facts, "1");
        alone.members.truncate(1);
        alone.cluster_id += 1;
        etcd_mut(&mut facts, "2").linearizable = false;
        lose(&mut facts, "3");
        let plan = planned(&desired(3), &facts);
        assert!(
            plan.starts_with("blocked: ") && plan.contains("may have newer writes"),
            "{plan}"
        );
    }

    /// Member 1 was started with `force-new-cluster`, and the others are stopped.
    fn forced() -> Observed {
        let mut facts = observed(&desired(3));
        etcd_mut(&mut facts, "1").members.truncate(1);
        for node in ["2", "3"] {
            stop(&mut facts, node);
        }
        facts
    }

    #[test]
    fn data_of_a_stopped_majority_is_not_moved_aside() {
        let (cluster, mut observed) = (desired(3), forced());
        let diagnosis = excluded_majority(&cluster, &observed).expect("a split brain");
        assert!(
            diagnosis.contains("mv /var/lib/etcd/etcd-k8s-2 "),
            "{diagnosis}"
        );
        assert_eq!(
            planned(&cluster, &observed),
            format!("blocked: {diagnosis}\n")
        );
        // One remaining copy can have the newer writes too.
        lose_data(&cluster, &mut observed, "3");
        assert!(excluded_majority(&cluster, &observed).is_some());
        lose_data(&cluster, &mut observed, "2");
        let plan = crate::etcd_cluster::plan(&cluster, &observed);
        assert_eq!(plan.blocked, []);
        assert!(
            plan.steps.contains(&Step::AddLearner { node: key("2") }),
            "{plan:?}"
        );
    }

    #[test]
    fn unreachable_hosts_count_towards_the_excluded_majority() {
        let (cluster, mut facts) = (desired(5), observed(&desired(5)));
        for node in ["4", "5"] {
            stop(&mut facts, node);
            unlist(&mut facts, node);
        }
        assert_eq!(
            excluded_majority(&cluster, &facts),
            None,
            "a majority serves"
        );
        lose(&mut facts, "3");
        unlist(&mut facts, "3");
        assert!(excluded_majority(&cluster, &facts).is_some());
    }

    #[test]
    fn hosts_that_a_restore_block_gave_up_rejoin() {
        let (cluster, mut observed) = (desired(3), forced());
        let mark = |observed: &mut Observed, node: &str| {
            let mut manifest = observed.manifest(&key(node)).expect("a manifest");
            manifest.restored = Some(Restored {
                trigger: Some("fire".to_owned()),
                backup: "member:1".to_owned(),
                revision_bump: 0,
                is_done: true,
            });
            host_mut(observed, node)
                .owner
                .as_mut()
                .expect("an owner")
                .manifest = manifest.to_json();
        };
        mark(&mut observed, "1");
        assert_eq!(excluded_majority(&cluster, &observed), None);
        // A member that joined after that restore is protected again.
        mark(&mut observed, "2");
        assert!(excluded_majority(&cluster, &observed).is_some());
    }

    #[test]
    fn data_left_by_a_failed_scale_up_is_no_split_brain() {
        let growing = desired(3).with(|next| next.change.new_nodes = vec![key("2"), key("3")]);
        assert_eq!(excluded_majority(&growing, &forced()), None);
    }

    #[test]
    fn a_reverted_scale_down_is_no_split_brain() {
        use crate::etcd_cluster::{fixture::id, notes_before};

        let record = |step: &Step, target: &Desired, facts: &mut Observed| {
            for (node, manifest) in notes_before(step, target, facts, |_| false) {
                let owner = host_mut(facts, node.as_str()).owner.as_mut();
                owner.expect("an owner").manifest = manifest.to_json();
            }
        };
        let (cluster, mut facts) = (desired(3), observed(&desired(3)));
        for node in ["3", "2"] {
            let retire = Step::RetireMember {
                node: key(node),
                host: cluster.nodes[&key(node)].host.clone(),
                member_id: id(&key(node)),
                members: 1,
                tolerance: 0,
            };
            record(&retire, &desired(1), &mut facts);
            assert_eq!(cluster.drift(&facts).is_empty(), node == "3");
            stop(&mut facts, node);
            unlist(&mut facts, node);
        }
        assert_eq!(excluded_majority(&cluster, &facts), None);
        let join = Step::AddLearner { node: key("2") };
        let plan = crate::etcd_cluster::plan(&cluster, &facts);
        assert_eq!(plan.blocked, []);
        assert!(plan.steps.contains(&join), "{plan:?}");
        // The data that a node gets after it joins again is protected.
        record(&join, &cluster, &mut facts);
        assert!(excluded_majority(&cluster, &facts).is_some());
    }
}
