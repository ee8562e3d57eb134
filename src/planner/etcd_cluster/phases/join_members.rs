//! Nodes that are out of the member list, do not vote yet, or have lost their data.
//!
//! One at a time, and what was begun is finished first: etcd takes one learner, and lets it start only
//! if the list and its configuration name the same members (`ValidateClusterAndAssignIDs`).

use formats::member::parse;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        change::Desired,
        findings::{Findings, Remedy},
        names,
        phases::{draft::Draft, move_leader::move_leader_first},
        render::files::files_to_join,
        state::{
            cluster::ClusterState,
            manifest::disks_on,
            membership::{Standing, called, unknown_members},
            permission::denied,
            resolution,
            safety::{may_disrupt, may_leave},
        },
        step::{Removal, Step},
    },
    name::NodeKey,
    observation::{
        facts::{HostFacts, MemberFact, UnitFact},
        observed::Observed,
    },
};

/// What a node needs, in the order in which nodes are worked on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    /// It votes; what let it in is still there.
    Close(u64),
    /// It is a learner.
    Promote(u64),
    /// It is a learner and its data is gone; until it is out, no other can join.
    Relearn(u64),
    /// It is in no list.
    Add,
    /// It votes and its data is gone.
    Replace(u64),
    /// Not known.
    Unknown,
}

fn need(state: &ClusterState<'_>, key: &NodeKey) -> Need {
    let has_wal = state.has_data(key);
    match state.standing(key) {
        Standing::Unknown => Need::Unknown,
        Standing::Absent => Need::Add,
        Standing::Voter(member) if has_wal && !state.observed.is_outdated(key) => {
            Need::Close(member.id)
        }
        Standing::Voter(member) => Need::Replace(member.id),
        // etcd names a member when it has started once. Started again without its data it would
        // break the promise of what it has confirmed.
        Standing::Learner(member)
            if (!has_wal && !member.name.is_empty()) || is_elsewhere(state, key, member) =>
        {
            Need::Relearn(member.id)
        }
        Standing::Learner(member) => Need::Promote(member.id),
    }
}

/// Whether a learner began to join at another peer URL, or on other disks, than the node has now.
fn is_elsewhere(state: &ClusterState<'_>, key: &NodeKey, member: &MemberFact) -> bool {
    let url = state.desired.peer_url(&state.desired.nodes[key]);
    member.is_learner
        && (!member.peer_urls.contains(&url)
            || state.observed.is_on_other_disks(state.desired, key))
}

/// Nodes whose data seems lost. Hosts are not observed at once: a member that was starting when its host
/// was observed may have a name in the list by the time that another member told it. Observed once more,
/// such a node has data, or has none for good.
pub fn without_data<'a>(desired: &'a Desired, observed: &Observed) -> Vec<&'a NodeKey> {
    let state = ClusterState::new(desired, observed);
    let is_lost = |key: &&NodeKey| {
        let needs = observed.host(key).map(|_| need(&state, key));
        matches!(needs, Some(Need::Relearn(_) | Need::Replace(_)))
    };
    desired.nodes.keys().filter(is_lost).collect()
}

/// Whether a host has nothing of its node, and no quorum can say whether that may join: a removal that
/// was cut off leaves such hosts, and installing there would not help.
pub(crate) fn is_idle(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let host = state.observed.host(key).filter(|host| host.owner.is_none());
    host.is_some() && need(state, key) == Need::Unknown
}

/// Whether the member of a node would run if it was started now.
pub(crate) fn can_run(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let is_welcome = match state.standing(key) {
        Standing::Absent => false,
        Standing::Learner(member) => !is_elsewhere(state, key, member),
        Standing::Voter(_) | Standing::Unknown => true,
    };
    state.has_data(key) && is_welcome
}

/// Brings nodes back that must join again.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let mut needs: Vec<(Need, &NodeKey, &HostFacts)> = plan
        .findings()
        .nodes_with(Remedy::Rejoin)
        .filter_map(|key| {
            let host = state.observed.host(key)?;
            Some((need(state, key), key, host))
        })
        .collect();
    needs.sort_by_key(|(need, key, _)| (*need, *key));
    let obstacle = obstacle(state);
    let denied = denied(state.desired, &state.observed).map(|[why, way]| format!("{why}; {way}"));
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
            && !matches!(need, Need::Unknown | Need::Close(_))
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
                } else {
                    Blocker::DataLostWithoutQuorum { node }
                });
            }
            (Need::Close(member_id), _) => plan.push(Step::PromoteLearner {
                node: key.clone(),
                member_id,
            }),
            (Need::Promote(member_id), _) => {
                if !is_up(state.desired, key, host) || has_stale_initial_cluster(state, key, host) {
                    plan.push(Step::StartMembers {
                        nodes: vec![key.clone()],
                    });
                }
                plan.push(Step::PromoteLearner {
                    node: key.clone(),
                    member_id,
                });
            }
            (Need::Relearn(_) | Need::Add | Need::Replace(_), Some(obstacle)) => {
                plan.block(Blocker::CannotJoin {
                    node: Location::of(state.desired, key),
                    why: obstacle.clone(),
                });
            }
            (Need::Add, None) => add(state.desired, key, host, plan),
            (Need::Relearn(member_id) | Need::Replace(member_id), None) => {
                replace(state, key, host, member_id, plan);
            }
        }
    }
}

/// Removes one member whose data is lost ahead of its rejoin, because it stands in the way of another phase.
pub(crate) fn remove_lost(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    plan.extend(first_lost(state, &plan.findings()));
}

/// The step that [`remove_lost`] plans.
pub(crate) fn first_lost(state: &ClusterState<'_>, findings: &Findings<'_>) -> Option<Step> {
    let nodes: Vec<&NodeKey> = findings.nodes_with(Remedy::Rejoin).collect();
    remove_lost_member(state, &nodes)
}

/// Takes a member whose data is lost out of the list while a former one cannot leave for want of a quorum:
/// what is dead is then no longer counted against live members.
pub(crate) fn remove_lost_member(state: &ClusterState<'_>, nodes: &[&NodeKey]) -> Option<Step> {
    let is_allowed = denied(state.desired, &state.observed).is_none()
        && resolution::obstacle(state.desired, &state.observed).is_none();
    nodes.iter().filter(|_| is_allowed).find_map(|key| {
        state.observed.host(key)?;
        let Need::Replace(member_id) = need(state, key) else {
            return None;
        };
        may_leave(state, key, member_id).ok()?;
        let node = (*key).clone();
        Some(Step::RemoveMember {
            node,
            member_id,
            why: Removal::Lost,
        })
    })
}

/// What takes a new node's learner out again after a change has failed. The state does not have that node: if the
/// configuration is reverted, its learner would be an unknown member that keeps all others from joining.
pub(crate) fn remove_learner(state: &ClusterState<'_>, key: &NodeKey) -> Option<[Step; 2]> {
    let Standing::Learner(member) = state.standing(key) else {
        return None;
    };
    may_leave(state, key, member.id).ok()?;
    let (node, member_id) = (key.clone(), member.id);
    Some([
        Step::RemoveMember {
            node: node.clone(),
            member_id,
            why: Removal::Lost,
        },
        Step::StopMember { node },
    ])
}

fn is_up(desired: &Desired, key: &NodeKey, host: &HostFacts) -> bool {
    host.units
        .get(&names::unit(&desired.name, key))
        .is_some_and(UnitFact::is_up)
}

/// Whether a learner that has not begun waits with other members in its configuration than are listed:
/// the list changed after it was written.
fn has_stale_initial_cluster(state: &ClusterState<'_>, key: &NodeKey, host: &HostFacts) -> bool {
    let path = names::configuration(&state.desired.name, key);
    let content = host.files.get(&path).and_then(|file| file.content.clone());
    let initial = |text: &str| parse(text).get("initial-cluster").cloned();
    let wanted = files_to_join(
        state.desired,
        &state.observed,
        key,
        &state.desired.nodes[key],
    );
    let wanted = wanted.iter().find(|file| file.path == path);
    !state.has_data(key)
        && wanted.and_then(|file| initial(&file.content)) != content.and_then(|text| initial(&text))
}

/// Why a member that left now could not join again.
pub(crate) fn join_obstacle(state: &ClusterState<'_>) -> Option<String> {
    let denied = denied(state.desired, &state.observed).map(|[why, way]| format!("{why}; {way}"));
    denied.or_else(|| obstacle(state))
}

/// What stands in the way of any joining node.
fn obstacle(state: &ClusterState<'_>) -> Option<String> {
    if let Some(stranger) = unknown_members(state.desired, &state.observed).first() {
        return Some(format!(
            "the member list contains {}, which is not a node of this cluster; if you do not need \
             it, remove it with `etcdctl member remove {:x}`",
            called(stranger),
            stranger.id
        ));
    }
    if let Some(obstacle) = resolution::obstacle(state.desired, &state.observed) {
        return Some(obstacle);
    }
    let is_joining = |key: &&NodeKey| {
        state.observed.host(key).is_none() && matches!(state.standing(key), Standing::Learner(_))
    };
    let other = state.nodes().find(is_joining)?;
    Some(format!(
        "{} is a learner on a host that was not observed, and etcd allows only one learner at a time",
        state.desired.called(other)
    ))
}

/// A learner with an empty data directory, and what is in the way of that.
pub(crate) fn add(desired: &Desired, key: &NodeKey, host: &HostFacts, plan: &mut Draft<'_>) {
    let node = || key.clone();
    if is_up(desired, key, host) {
        plan.push(Step::StopMember { node: node() });
    }
    let is_populated = |path: &String| host.files.get(path).is_some_and(|data| data.populated);
    if disks_on(desired, host) != desired.disks {
        plan.push(Step::ChangeDisks {
            node: node(),
            to: desired.disks.to_string(),
        });
    } else if desired.paths(key).directories().iter().any(is_populated) {
        plan.push(Step::SetDataAside { node: node() });
    }
    plan.extend(join(key));
}

/// From an empty data directory to a voter.
pub(crate) fn join(key: &NodeKey) -> [Step; 3] {
    let node = || key.clone();
    [
        Step::AddLearner { node: node() },
        Step::StartMembers {
            nodes: vec![node()],
        },
        Step::PromoteLearner {
            node: node(),
            member_id: 0,
        },
    ]
}

/// A member whose data is lost comes back as another one: its id has promised what it cannot keep.
fn replace(
    state: &ClusterState<'_>,
    key: &NodeKey,
    host: &HostFacts,
    member_id: u64,
    plan: &mut Draft<'_>,
) {
    if let Err(reason) = may_disrupt(plan.state(), key) {
        plan.block(Blocker::UnsafeReplacement {
            node: Location::of(state.desired, key),
            reason,
        });
        return;
    }
    let mut others = state.nodes().filter(|other| *other != key);
    if !others.any(|other| state.is_healthy(other)) {
        plan.block(Blocker::LastCopyInMemory {
            node: Location::of(state.desired, key),
        });
        return;
    }
    plan.extend(move_leader_first(state, key));
    plan.push_once(Step::RemoveMember {
        node: key.clone(),
        member_id,
        why: Removal::Lost,
    });
    add(state.desired, key, host, plan);
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
