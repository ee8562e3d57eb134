//! States left by manual intervention that only an operator can resolve.

use formats::{etcd::quorum::Quorum, generation::Generation};

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Discard, Location, Split},
        names,
        state::{
            cluster::ClusterState,
            inputs::{
                manifest::discard_command,
                membership::{is_of_node, label},
            },
        },
    },
    lifecycle::leave,
    name::NodeKey,
    observation::facts::{EtcdFact, FileFact},
};

/// Describes a split brain: nodes whose data belongs to different clusters, each of which may have
/// acknowledged writes. The plan, `status`, `drift` and `doctor` all use this.
pub(crate) fn split_brain(state: &ClusterState<'_>) -> Option<Split> {
    both_serve(state)
        .or_else(|| outnumbered(state))
        .or_else(|| excluded_majority(state))
        .or_else(|| forced_and_stopped(state))
}

/// Detects members that belong to different quorums, for example after one was restored on its own.
/// Both sides acknowledge writes, and planning from either member list would move the other side's
/// data aside.
fn both_serve(state: &ClusterState<'_>) -> Option<Split> {
    let healthy = state.healthy_nodes();
    let healthy: Vec<(&NodeKey, &EtcdFact)> =
        healthy.filter_map(|key| Some((key, state.member(key)?))).collect();
    // Both must differ: leaders differ during an election, and member lists differ while a member
    // joins.
    let excludes = |one: &EtcdFact, other: &EtcdFact| {
        one.leader_id != other.leader_id
            && !one.members.is_empty()
            && one.members.iter().all(|member| member.id != other.member_id)
    };
    let splits =
        healthy.iter().filter(|(_, one)| healthy.iter().any(|(_, other)| excludes(one, other)));
    let (key, smallest) = splits.min_by_key(|(_, etcd)| etcd.members.len())?;
    let others = healthy.iter().filter(|(_, other)| excludes(smallest, other));
    Some(Split::BothServe {
        serving: discard(state, key)?,
        others: others.map(|(key, _)| Location::of(state.desired, key)).collect(),
    })
}

/// Detects a split brain while the larger side has no quorum, for example during a reboot. That
/// side may have newer writes.
fn outnumbered(state: &ClusterState<'_>) -> Option<Split> {
    let keys = || state.nodes();
    let serving = keys().find(|key| state.is_healthy(key))?;
    let other = keys().find(|key| state.is_outdated(key) && !is_given_up(state, serving, key))?;
    if state.members()?.len() >= Quorum::of(state.desired.nodes.len()).size() {
        return None;
    }
    let other = Location::of(state.desired, other);
    Some(Split::Outnumbered { serving: discard(state, serving)?, other })
}

/// Whether a node took no part in the restore that `serving` comes from. With that `restore` block,
/// the operator has already given up its data.
fn is_given_up(state: &ClusterState<'_>, serving: &NodeKey, key: &NodeKey) -> bool {
    let restore = |key: &NodeKey| {
        let mark = state.manifest(key)?.restored?;
        Some((mark.trigger?, mark.backup))
    };
    restore(serving).is_some_and(|chosen| restore(key) != Some(chosen))
}

/// A minority serves, and nodes outside its member list have data. That is the state after a manual
/// `force-new-cluster` or snapshot restore on one member, and the other side may have newer writes
/// even if none of its members responds.
///
/// `force-new-cluster` keeps the cluster ID, and revisions of two histories cannot be compared, so
/// only the member list reveals it.
fn excluded_majority(state: &ClusterState<'_>) -> Option<Split> {
    let desired = state.desired;
    let serving = state.nodes().find(|key| state.is_healthy(key))?;
    let voters = state.members()?.iter().filter(|member| !member.is_learner).count();
    let is_established = |key: &&NodeKey| !desired.change.new_nodes.contains(*key);
    let quorum = Quorum::of(state.nodes().filter(is_established).count().max(1));
    // A forced cluster would list no old member.
    if quorum.is_met_by(voters) || !state.old_members().is_empty() {
        return None;
    }
    let mut outside = state.absent();
    outside.retain(|key| is_established(key) && !is_given_up(state, serving, key));
    let unobserved = outside.iter().filter(|key| state.host(key).is_none()).count();
    outside.retain(|key| state.has_data(key));
    // An apply removed these members, and was interrupted before it cleaned up their hosts.
    let was_removed = |key: &&NodeKey| {
        let url = desired.peer_url(&desired.nodes[*key]);
        state.manifest(serving).is_some_and(|manifest| manifest.removed.contains(&url))
    };
    if outside.iter().all(was_removed) {
        return None;
    }
    // The provider itself shrinks a cluster to one voter only by removing the members that the
    // configuration gives up.
    let is_former = |key: &NodeKey| desired.change.former.iter().any(|former| former.key == *key);
    let is_alone = voters == 1 && outside.iter().any(|key| !was_removed(key) && !is_former(key));
    let first = outside.first()?;
    if !is_alone && !quorum.is_met_by(outside.len() + unobserved) {
        return None;
    }
    Some(Split::ExcludedMajority {
        serving: discard(state, serving)?,
        voters,
        members: quorum.voters(),
        excluded: outside.iter().map(|key| Location::of(desired, key)).collect(),
        first: discard(state, first)?,
    })
}

/// A member is down, and an operator has set `force-new-cluster` in its configuration file. If it
/// has run with that option, its data lists no other member, and starting it creates a second
/// cluster even without the option.
fn forced_and_stopped(state: &ClusterState<'_>) -> Option<Split> {
    let desired = state.desired;
    let is_forced = |key: &&NodeKey| {
        let path = desired.configuration_path(key);
        let file = state.host(key).and_then(|host| host.files.get(&path));
        file.is_some_and(FileFact::is_edited)
            && state.configuration(key).is_some_and(|file| file.forces_new_cluster())
            && state.member(key).is_none()
            && state.has_data(key)
    };
    let forced = state.nodes().find(is_forced)?;
    let mut others = state.nodes().filter(|key| *key != forced);
    let may_have_data = |key: &NodeKey| {
        state.has_data(key)
            || (state.host(key).is_none() && !desired.change.new_nodes.contains(key))
    };
    if !others.any(may_have_data) {
        return None;
    }
    let path = desired.configuration_path(forced);
    Some(Split::ForcedAndStopped { forced: discard(state, forced)?, path })
}

/// The command expires with the next completed apply, which has either kept this side or replaced
/// its data.
fn discard(state: &ClusterState<'_>, key: &NodeKey) -> Option<Discard> {
    let name = &state.desired.name;
    let host = state.host(key)?;
    let command = discard_command(name, key, &state.located(key).disks, host);
    let is_applied = leave::is_newer("%Y", &Generation::path(&names::owner(name)), host);
    let command = leave::unless_outdated(&is_applied, "an apply has completed since", &command);
    Some(Discard { node: Location::of(state.desired, key), command })
}

/// The only member waits for a second voter that never started. etcd refuses such an addition in
/// larger clusters.
pub(crate) fn waits_for_unstarted_voter(state: &ClusterState<'_>) -> Option<Blocker> {
    let desired = state.desired;
    if desired.nodes.len() != 1 {
        return None;
    }
    let key = state.nodes().next()?;
    let etcd = state.member(key).filter(|etcd| !etcd.linearizable)?;
    let mut unstarted = etcd.members.iter().filter(|member| member.name.is_empty());
    let voter = unstarted.find(|member| !member.is_learner && !is_of_node(desired, member))?;
    Some(Blocker::UnstartedVoter { node: Location::of(desired, key), voter: label(voter) })
}

#[cfg(test)]
mod tests;
