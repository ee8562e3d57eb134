//! Joins nodes that are not in the member list, are still learners, or have lost their data.
//!
//! Nodes join one at a time, and an unfinished join is completed first. etcd allows one learner,
//! and starts it only if the member list and its configuration name the same members
//! (`ValidateClusterAndAssignIDs`).

use formats::etcd::configuration::Configuration;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Obstacle},
        change::Desired,
        findings::{Findings, Remedy},
        names,
        phases::{draft::Draft, members::move_leader::move_leader_first},
        render::files::files_to_join,
        state::{
            cluster::ClusterState,
            inputs::{
                manifest::disks_on,
                membership::{Standing, label},
            },
            network, old_cluster,
            permission::denied,
            safety::{may_disrupt, may_leave},
        },
        step::{Removal, Step},
    },
    name::NodeKey,
    observation::facts::{HostFacts, MemberFact, UnitFact},
};

/// What a node needs, in order of priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    /// It is a voter, but the marker file that let it join is still installed.
    FinishJoin(u64),
    /// It is a learner.
    Promote(u64),
    /// It is a learner that lost its data. No other node can join until it is removed.
    ReplaceLearner(u64),
    /// It is not in the member list.
    Add,
    /// It is a voter that lost its data.
    Replace(u64),
    /// Its membership is unknown.
    Unknown,
}

fn need(state: &ClusterState<'_>, key: &NodeKey) -> Need {
    let has_wal = state.has_data(key);
    match state.standing(key) {
        Standing::Unknown => Need::Unknown,
        Standing::Absent => Need::Add,
        Standing::Voter(member)
            if has_wal && !state.is_outdated(key) && !state.has_stale_data(key) =>
        {
            Need::FinishJoin(member.id)
        }
        Standing::Voter(member) => Need::Replace(member.id),
        // A member has a name in the list once it has started. Restarting it without its data would
        // lose entries that it has acknowledged.
        Standing::Learner(member)
            if (!has_wal && !member.name.is_empty()) || has_moved(state, key, member) =>
        {
            Need::ReplaceLearner(member.id)
        }
        Standing::Learner(member) => Need::Promote(member.id),
    }
}

/// Whether a learner started to join with a different peer URL or different disks than the node has
/// now.
fn has_moved(state: &ClusterState<'_>, key: &NodeKey, member: &MemberFact) -> bool {
    let url = state.desired.peer_url(&state.desired.nodes[key]);
    member.is_learner && (!member.peer_urls.contains(&url) || state.is_on_other_disks(key))
}

/// Nodes whose data appears to be lost. Hosts are not observed atomically: a member that was
/// starting when its host was observed may already have a name in the list that another member
/// returns. A second observation settles whether it has data.
pub fn without_data<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let is_lost = |key: &&NodeKey| {
        state.host(key).is_some()
            && matches!(need(state, key), Need::ReplaceLearner(_) | Need::Replace(_))
    };
    state.nodes().filter(is_lost).collect()
}

/// Whether a host has no ledger entry for the cluster, and no quorum can confirm that it may join.
/// An interrupted destroy leaves such hosts, and installing there would not help.
pub(crate) fn is_empty_without_quorum(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let host = state.host(key).filter(|host| host.owner.is_none());
    host.is_some() && need(state, key) == Need::Unknown
}

/// Whether the member of a node would run if it were started now.
pub(crate) fn can_run(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let is_accepted_by_cluster = match state.standing(key) {
        Standing::Absent => false,
        Standing::Learner(member) => !has_moved(state, key, member),
        Standing::Voter(_) if state.has_stale_data(key) => false,
        Standing::Voter(_) | Standing::Unknown => true,
    };
    state.has_data(key) && is_accepted_by_cluster
}

/// Whether the join of a node is completed by a promotion, without starting its member.
pub(crate) fn needs_only_promotion(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let host = state.host(key);
    matches!(need(state, key), Need::FinishJoin(_) | Need::Promote(_))
        && host.is_some_and(|host| state.is_up(key) && !has_stale_initial_cluster(state, key, host))
}

/// Plans the joins and rejoins.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let mut needs: Vec<(Need, &NodeKey, &HostFacts)> = plan
        .findings()
        .nodes_with(Remedy::Rejoin)
        .filter_map(|key| {
            let host = state.host(key)?;
            Some((need(state, key), key, host))
        })
        .collect();
    needs.sort_by_key(|(need, key, _)| (*need, *key));
    let obstacle = obstacle(state);
    let denied = denied(state).map(|[why, commands]| Obstacle::Denied { why, commands });
    // etcd adds no member unless the live voters are a quorum of the larger cluster.
    if obstacle.is_none() && matches!(needs.first(), Some((Need::Add, ..))) {
        for (need, key, _) in &mut needs {
            if !state.is_healthy(key)
                && let Some(step) = remove_lost_member(state, &[key])
            {
                plan.push_once(step);
                *need = Need::Add;
            }
        }
    }
    for (need, key, host) in needs {
        if let Some(denied) = &denied
            && !matches!(need, Need::Unknown | Need::FinishJoin(_))
        {
            plan.block(Blocker::CannotJoin {
                node: Location::of(state.desired, key),
                why: denied.clone(),
            });
            continue;
        }
        match (need, &obstacle) {
            (Need::Unknown, _) => {
                let node = Location::of(state.desired, key);
                plan.block(if host.owner.is_none() {
                    Blocker::EmptyHostWithoutQuorum { node }
                } else if state.has_lost_all_data() {
                    Blocker::AllDataLost
                } else {
                    Blocker::DataLostWithoutQuorum { node }
                });
            }
            (Need::FinishJoin(member_id), _) => {
                plan.push(Step::PromoteLearner { node: key.clone(), member_id: Some(member_id) });
            }
            (Need::Promote(member_id), _) => {
                if !state.is_up(key) || has_stale_initial_cluster(state, key, host) {
                    plan.push(Step::StartMembers { nodes: vec![key.clone()] });
                }
                plan.push(Step::PromoteLearner { node: key.clone(), member_id: Some(member_id) });
            }
            (Need::ReplaceLearner(_) | Need::Add | Need::Replace(_), Some(obstacle)) => {
                plan.block(Blocker::CannotJoin {
                    node: Location::of(state.desired, key),
                    why: obstacle.clone(),
                });
            }
            (Need::Add, None) if let Some(why) = wrong_record(state) => {
                plan.block(Blocker::CannotJoin { node: Location::of(state.desired, key), why });
            }
            (Need::Add, None) => add(state.desired, key, host, plan),
            (Need::ReplaceLearner(member_id) | Need::Replace(member_id), None) => {
                replace(state, key, host, member_id, plan);
            }
        }
    }
}

/// Removes one member whose data is lost ahead of its rejoin, because it blocks another phase.
pub(crate) fn remove_lost(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    plan.extend(lost_member_removal(state, &plan.findings()));
}

/// The step that [`remove_lost`] plans.
pub(crate) fn lost_member_removal(
    state: &ClusterState<'_>,
    findings: &Findings<'_>,
) -> Option<Step> {
    let nodes: Vec<&NodeKey> = findings.nodes_with(Remedy::Rejoin).collect();
    remove_lost_member(state, &nodes)
}

/// Removes a member whose data is lost, when a former member cannot be removed for lack of quorum.
/// The dead member then no longer counts towards the quorum size.
pub(crate) fn remove_lost_member(state: &ClusterState<'_>, nodes: &[&NodeKey]) -> Option<Step> {
    if denied(state).is_some() || network::names::missing_records(state).is_some() {
        return None;
    }
    nodes.iter().find_map(|key| {
        state.host(key)?;
        let Need::Replace(member_id) = need(state, key) else {
            return None;
        };
        may_leave(state, key, member_id).ok()?;
        Some(removal(state, key, member_id))
    })
}

/// The removal of a voter whose node has no data. If the node has moved and keeps its peer URL,
/// that voter may be healthy on the former host.
fn removal(state: &ClusterState<'_>, key: &NodeKey, member_id: u64) -> Step {
    let url = state.desired.peer_url(&state.desired.nodes[key]);
    let mut former = state.desired.change.former.iter();
    let has_moved = former.any(|former| former.key == *key && former.peer_url == url);
    let why = if has_moved { Removal::SharesPeerUrl } else { Removal::Lost };
    Step::RemoveMember { node: key.clone(), member_id: Some(member_id), why }
}

/// The steps that remove a new node's learner after a failed change. The node is not in the state,
/// so if the configuration is reverted, its learner would be an unmanaged member that blocks all
/// other joins.
pub(crate) fn remove_learner(state: &ClusterState<'_>, key: &NodeKey) -> Option<[Step; 2]> {
    let Standing::Learner(member) = state.standing(key) else {
        return None;
    };
    may_leave(state, key, member.id).ok()?;
    let node = key.clone();
    let member_id = member.id;
    Some([
        Step::RemoveMember { node: node.clone(), member_id: Some(member_id), why: Removal::Lost },
        Step::StopMember { node },
    ])
}

/// Whether an unstarted learner's `initial-cluster` differs from the member list, which changed
/// after it was written.
fn has_stale_initial_cluster(state: &ClusterState<'_>, key: &NodeKey, host: &HostFacts) -> bool {
    let path = state.desired.configuration_path(key);
    let files = files_to_join(state, key, &state.desired.nodes[key]);
    let expected = files.iter().find(|file| file.path == path);
    !state.has_data(key)
        && expected.and_then(|file| Configuration::parse(&file.content).get("initial-cluster"))
            != host.configuration(&path).and_then(|file| file.get("initial-cluster"))
}

/// Why a member that is removed now could not rejoin.
pub(crate) fn join_obstacle(state: &ClusterState<'_>) -> Option<Obstacle> {
    let denied = denied(state).map(|[why, commands]| Obstacle::Denied { why, commands });
    denied.or_else(|| obstacle(state)).or_else(|| wrong_record(state))
}

/// A record that prevents a join, but not the removal of a dead member before it.
fn wrong_record(state: &ClusterState<'_>) -> Option<Obstacle> {
    network::names::obstacle(state).map(Obstacle::Diagnosed)
}

/// What prevents any node from joining.
fn obstacle(state: &ClusterState<'_>) -> Option<Obstacle> {
    if let Some(obstacle) = old_cluster::join_obstacle(state) {
        return Some(Obstacle::Diagnosed(obstacle));
    }
    if let Some(unmanaged) = state.unknown_members().first() {
        let member = label(unmanaged);
        let id = unmanaged.id;
        let etcdctl = names::etcdctl(&state.desired.name);
        return Some(Obstacle::UnmanagedMember { member, id, etcdctl });
    }
    if let Some(obstacle) = network::names::missing_records(state) {
        return Some(Obstacle::Diagnosed(obstacle));
    }
    let is_joining = |key: &&NodeKey| {
        state.host(key).is_none() && matches!(state.standing(key), Standing::Learner(_))
    };
    let other = state.nodes().find(is_joining)?;
    Some(Obstacle::UnobservedLearner(Location::of(state.desired, other)))
}

/// The steps that add a learner, after clearing any old process and data.
pub(crate) fn add(desired: &Desired, key: &NodeKey, host: &HostFacts, plan: &mut Draft<'_>) {
    clear(desired, key, host, plan);
    plan.extend(join(key));
}

/// Stops a member that is not in the member list and moves its data aside, unless an earlier phase
/// has planned that.
pub(crate) fn clear(desired: &Desired, key: &NodeKey, host: &HostFacts, plan: &mut Draft<'_>) {
    let node = || key.clone();
    if host.units.get(&names::unit(&desired.name, key)).is_some_and(UnitFact::needs_stop) {
        plan.push_once(Step::StopMember { node: node() });
    }
    let is_populated = |path: &String| host.files.get(path).is_some_and(|data| data.populated);
    if disks_on(desired, host) != desired.disks {
        plan.push_once(Step::ChangeDisks { node: node(), to: desired.disks.to_string() });
    } else if desired.paths(key).directories().iter().any(is_populated) {
        plan.push_once(Step::SetDataAside { node: node() });
    }
}

/// The steps from an empty data directory to a voter.
pub(crate) fn join(key: &NodeKey) -> [Step; 3] {
    let node = || key.clone();
    [
        Step::AddLearner { node: node() },
        Step::StartMembers { nodes: vec![node()] },
        Step::PromoteLearner { node: node(), member_id: None },
    ]
}

/// Replaces a member whose data is lost. It needs a new ID, because the old one has acknowledged
/// entries that it no longer has.
fn replace(
    state: &ClusterState<'_>,
    key: &NodeKey,
    host: &HostFacts,
    member_id: u64,
    plan: &mut Draft<'_>,
) {
    if let Err(reason) = may_disrupt(state, key) {
        plan.block(Blocker::UnsafeReplacement { node: Location::of(state.desired, key), reason });
        return;
    }
    let mut others = state.nodes().filter(|other| *other != key);
    let has_old_member = state.serving_old_members().next().is_some();
    if !has_old_member && !others.any(|other| state.is_healthy(other)) {
        plan.block(Blocker::LastCopyInMemory { node: Location::of(state.desired, key) });
        return;
    }
    plan.extend(move_leader_first(state, key));
    plan.push_once(removal(state, key, member_id));
    add(state.desired, key, host, plan);
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
