//! Nodes that are out of the member list, do not vote yet, or have lost their data.
//!
//! One at a time, and what was begun is finished first: etcd takes one learner, and lets it start only
//! if the list and its configuration name the same members (`ValidateClusterAndAssignIDs`).

use super::{
    desired::Desired,
    leader::move_leader_first,
    leave::may_leave,
    manifest::disks_on,
    membership::{Standing, called, standing, unknown_members},
    names,
    observed::Observed,
    permission::denied,
    reach::resolution,
    render::{files_to_join, parse},
    safety::{may_disrupt, may_disrupt_later},
    step::{Plan, Removal, Step, mended},
};
use crate::{
    facts::{HostFacts, MemberFact, UnitFact},
    name::NodeKey,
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

fn need(desired: &Desired, observed: &Observed, key: &NodeKey) -> Need {
    let has_wal = observed.has_data(desired, key);
    match standing(desired, observed, key) {
        Standing::Unknown => Need::Unknown,
        Standing::Absent => Need::Add,
        Standing::Voter(member) if has_wal && !observed.is_outdated(key) => Need::Close(member.id),
        Standing::Voter(member) => Need::Replace(member.id),
        // etcd names a member when it has started once. Started again without its data it would
        // break the promise of what it has confirmed.
        Standing::Learner(member)
            if (!has_wal && !member.name.is_empty())
                || is_elsewhere(desired, observed, key, member) =>
        {
            Need::Relearn(member.id)
        }
        Standing::Learner(member) => Need::Promote(member.id),
    }
}

/// Whether a learner began to join at another peer URL, or on other disks, than the node has now.
fn is_elsewhere(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    member: &MemberFact,
) -> bool {
    let url = desired.peer_url(&desired.nodes[key]);
    member.is_learner
        && (!member.peer_urls.contains(&url) || observed.is_on_other_disks(desired, key))
}

/// Nodes whose data seems lost. Hosts are not observed at once: a member that was starting when its host
/// was observed may have a name in the list by the time that another member told it. Observed once more,
/// such a node has data, or has none for good.
pub fn without_data<'a>(desired: &'a Desired, observed: &Observed) -> Vec<&'a NodeKey> {
    let is_lost = |key: &&NodeKey| {
        let needs = observed.host(key).map(|_| need(desired, observed, key));
        matches!(needs, Some(Need::Relearn(_) | Need::Replace(_)))
    };
    desired.nodes.keys().filter(is_lost).collect()
}

/// Whether a host has nothing of its node, and no quorum can say whether that may join: a removal that
/// was cut off leaves such hosts, and installing there would not help.
pub(super) fn is_idle(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let host = observed.host(key).filter(|host| host.owner.is_none());
    host.is_some() && need(desired, observed, key) == Need::Unknown
}

/// Whether the member of a node would run if it was started now.
pub(super) fn can_run(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let is_welcome = match standing(desired, observed, key) {
        Standing::Absent => false,
        Standing::Learner(member) => !is_elsewhere(desired, observed, key, member),
        Standing::Voter(_) | Standing::Unknown => true,
    };
    observed.has_data(desired, key) && is_welcome
}

/// Brings nodes back that must join again.
pub(super) fn rejoin(desired: &Desired, observed: &Observed, nodes: &[&NodeKey], plan: &mut Plan) {
    let mut needs: Vec<(Need, &NodeKey, &HostFacts)> = nodes
        .iter()
        .filter_map(|key| {
            let host = observed.host(key)?;
            Some((need(desired, observed, key), *key, host))
        })
        .collect();
    needs.sort_by_key(|(need, key, _)| (*need, *key));
    let obstacle = obstacle(desired, observed);
    let denied = denied(desired, observed).map(|[why, way]| format!("{why}; {way}"));
    // etcd adds no member unless the live voters are a quorum of the larger cluster.
    if obstacle.is_none() && matches!(needs.first(), Some((Need::Add, ..))) {
        for (need, key, _) in &mut needs {
            if !observed.is_healthy(key)
                && let Some(step) = make_way(desired, observed, &[key])
            {
                plan.steps.push(step);
                *need = Need::Add;
            }
        }
    }
    for (need, key, host) in needs {
        if let Some(denied) = &denied
            && !matches!(need, Need::Unknown | Need::Close(_))
        {
            let called = desired.called(key);
            plan.blocked.push(format!("{called} cannot join: {denied}"));
            continue;
        }
        match (need, &obstacle) {
            (Need::Unknown, _) => {
                let (case, section, guide) = if host.owner.is_none() {
                    ("a removal was cut off", "A removal was cut off", "On call")
                } else {
                    let case = "most of the others are lost for good";
                    (case, "A majority is lost", "When hosts die")
                };
                plan.blocked.push(format!(
                    "{} has no data, and no member that sees a quorum can say whether it may join anew; if \
                     {case}, see \"{section}\" in the guide \"{guide}\"",
                    desired.called(key)
                ));
            }
            (Need::Close(member_id), _) => plan.steps.push(Step::PromoteLearner {
                node: key.clone(),
                member_id,
            }),
            (Need::Promote(member_id), _) => {
                if !is_up(desired, key, host) || is_misled(desired, observed, key, host) {
                    plan.steps.push(Step::StartMembers {
                        nodes: vec![key.clone()],
                    });
                }
                plan.steps.push(Step::PromoteLearner {
                    node: key.clone(),
                    member_id,
                });
            }
            (Need::Relearn(_) | Need::Add | Need::Replace(_), Some(obstacle)) => plan
                .blocked
                .push(format!("{} cannot join: {obstacle}", desired.called(key))),
            (Need::Add, None) => add(desired, key, host, plan),
            (Need::Relearn(member_id) | Need::Replace(member_id), None) => {
                replace(desired, observed, key, host, member_id, plan);
            }
        }
    }
}

/// Takes a member whose data is lost out of the list while a former one cannot leave for want of a quorum:
/// what is dead is then no longer counted against live members.
pub(super) fn make_way(desired: &Desired, observed: &Observed, nodes: &[&NodeKey]) -> Option<Step> {
    let is_allowed =
        denied(desired, observed).is_none() && resolution::obstacle(desired, observed).is_none();
    nodes.iter().filter(|_| is_allowed).find_map(|key| {
        observed.host(key)?;
        let Need::Replace(member_id) = need(desired, observed, key) else {
            return None;
        };
        may_leave(desired, observed, key, member_id).ok()?;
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
pub(super) fn take_back(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Option<[Step; 2]> {
    let Standing::Learner(member) = standing(desired, observed, key) else {
        return None;
    };
    may_leave(desired, observed, key, member.id).ok()?;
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
fn is_misled(desired: &Desired, observed: &Observed, key: &NodeKey, host: &HostFacts) -> bool {
    let path = names::configuration(&desired.name, key);
    let content = host.files.get(&path).and_then(|file| file.content.clone());
    let initial = |text: &str| parse(text).get("initial-cluster").cloned();
    let wanted = files_to_join(desired, observed, key, &desired.nodes[key]);
    let wanted = wanted.iter().find(|file| file.path == path);
    !observed.has_data(desired, key)
        && wanted.and_then(|file| initial(&file.content)) != content.and_then(|text| initial(&text))
}

/// Why a member that left now could not join again.
pub(super) fn hindrance(desired: &Desired, observed: &Observed) -> Option<String> {
    let denied = denied(desired, observed).map(|[why, way]| format!("{why}; {way}"));
    denied.or_else(|| obstacle(desired, observed))
}

/// What stands in the way of any joining node.
fn obstacle(desired: &Desired, observed: &Observed) -> Option<String> {
    if let Some(stranger) = unknown_members(desired, observed).first() {
        return Some(format!(
            "the member list has {}, which is no node of this cluster; if you do not need it, remove it \
             with `etcdctl member remove {:x}`",
            called(stranger),
            stranger.id
        ));
    }
    if let Some(obstacle) = resolution::obstacle(desired, observed) {
        return Some(obstacle);
    }
    let is_joining = |key: &&NodeKey| {
        observed.host(key).is_none()
            && matches!(standing(desired, observed, key), Standing::Learner(_))
    };
    let other = desired.nodes.keys().find(is_joining)?;
    Some(format!(
        "{} is a learner on a host that was not seen, and etcd takes one learner at a time",
        desired.called(other)
    ))
}

/// A learner with an empty data directory, and what is in the way of that.
pub(super) fn add(desired: &Desired, key: &NodeKey, host: &HostFacts, plan: &mut Plan) {
    let node = || key.clone();
    if is_up(desired, key, host) {
        plan.steps.push(Step::StopMember { node: node() });
    }
    let is_populated = |path: &String| host.files.get(path).is_some_and(|data| data.populated);
    if disks_on(desired, host) != desired.disks {
        plan.steps.push(Step::ChangeDisks {
            node: node(),
            to: desired.disks.to_string(),
        });
    } else if desired.paths(key).directories().iter().any(is_populated) {
        plan.steps.push(Step::SetDataAside { node: node() });
    }
    plan.steps.extend(join(key));
}

/// From an empty data directory to a voter.
pub(super) fn join(key: &NodeKey) -> [Step; 3] {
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
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    host: &HostFacts,
    member_id: u64,
    plan: &mut Plan,
) {
    let called = desired.called(key);
    if let Err(reason) = may_disrupt(desired, observed, key)
        && !may_disrupt_later(desired, observed, key, &mended(&plan.steps))
    {
        plan.blocked
            .push(format!("the data of {called} is lost, but {reason}"));
        return;
    }
    let mut others = desired.nodes.keys().filter(|other| *other != key);
    if !others.any(|other| observed.is_healthy(other)) {
        plan.blocked.push(format!(
            "the files of {called} are gone, and no other member has its data: take a snapshot while it \
             still runs, and restore it"
        ));
        return;
    }
    plan.steps.extend(move_leader_first(desired, observed, key));
    plan.steps.push(Step::RemoveMember {
        node: key.clone(),
        member_id,
        why: Removal::Lost,
    });
    add(desired, key, host, plan);
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
