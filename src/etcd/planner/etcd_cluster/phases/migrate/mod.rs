//! Migration by joining (ADR 27): admits the old cluster, removes its members, or withdraws from
//! it.
//!
//! The joins themselves are those of `join_members`.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Obstacle},
        change::Desired,
        phases::draft::{Draft, Flow},
        state::{
            cluster::ClusterState,
            inputs::{membership::Standing, voters::Voters},
            old_cluster::{has_joined, is_removal_started, join_obstacle},
            safety::{check_member_list_known, check_single_leader},
            status::status,
        },
        step::{Removal, Step},
    },
    name::NodeKey,
    observation::facts::MemberFact,
};

/// Replaces the bootstrap of a new cluster. Once the hosts are prepared and the old cluster is
/// suitable, the hosts record that the cluster exists. From then on their members are missing from
/// its member list, and join like any others.
pub(crate) fn admit(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    if !state.desired.migration.joins() {
        return Flow::Continue;
    }
    // The hosts query the old members with the certificates that earlier steps issue.
    if plan.is_empty() {
        match join_obstacle(state) {
            Some(why) => plan.block(Blocker::CannotMigrate { why }),
            None => {
                plan.extend(state.nodes().map(|key| Step::FinishBootstrap { node: key.clone() }));
            }
        }
    }
    Flow::Stop
}

/// Removes the old members one at a time, in the apply that confirms that the clients have moved.
pub(crate) fn remove_old_members(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if !state.desired.change.is_cutover {
        return;
    }
    let mut old = state.old_members();
    let is_finished = state.members().is_some() && old.is_empty();
    if is_finished {
        return;
    }
    if let Err(why) = check_cutover(state) {
        return plan.block(Blocker::CannotRemoveOldMembers { why });
    }
    // Learners and dead members are removed first, so that the healthy share of the voters never
    // drops early.
    old.sort_by_key(|member| {
        let is_serving = state.serving_old_member(member.id).is_some();
        (!member.is_learner, is_serving, member.id)
    });
    plan.extend(old.first().map(|member| removal(state.voters(), member)));
}

/// The first removal ends the chance of a rollback, so it needs every new member. Later ones need a
/// quorum of them.
fn check_cutover(state: &ClusterState<'_>) -> Result<(), Obstacle> {
    check_agreement(state)?;
    if !has_joined(state) {
        return Err(Obstacle::NotJoined);
    }
    let nodes = state.desired.nodes.len();
    let serving = state.nodes().filter(|key| state.voters().serves(key));
    let needed = if is_removal_started(state) { Quorum::of(nodes).size() } else { nodes };
    if serving.count() < needed {
        let status = status(state);
        return Err(Obstacle::TooFewNewMembers { needed, nodes, status });
    }
    Ok(())
}

fn removal(voters: &Voters, member: &MemberFact) -> Step {
    let left = voters.without(member.id);
    Step::RemoveOldMember {
        member_id: member.id,
        peer_url: member.peer_urls.join(", "),
        members: left.total(),
        tolerance: Quorum::of(left.total()).spare(left.healthy()).unwrap_or(0),
    }
}

/// Before a destroy, removes the new members from the member list, so that the old ones keep their
/// quorum.
pub(crate) fn withdraw(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    if !state.desired.change.is_withdrawal {
        return Flow::Continue;
    }
    let entry = |key| match state.standing(key) {
        Standing::Learner(member) | Standing::Voter(member) => Some((key, member)),
        Standing::Absent | Standing::Unknown => None,
    };
    let mut listed: Vec<(&NodeKey, &MemberFact)> = state.nodes().filter_map(entry).collect();
    let is_known = state.members().is_some();
    if listed.is_empty() && (is_known || is_uninstalled(state)) {
        return Flow::Stop;
    }
    if let Err(why) = check_withdrawal(state) {
        return plan.stop_if([Blocker::CannotWithdraw { why }]);
    }
    listed.sort_by_key(|(key, member)| {
        let leads = state.leads(key);
        (!member.is_learner, state.is_healthy(key), leads, *key)
    });
    plan.extend(listed.into_iter().map(|(key, member)| Step::RemoveMember {
        node: key.clone(),
        member_id: Some(member.id),
        why: Removal::Withdrawn,
    }));
    Flow::Stop
}

/// Whether an interrupted destroy has emptied all reachable hosts, and those are a majority. It
/// does that only after the withdrawal, and such hosts cannot query the old members.
fn is_uninstalled(state: &ClusterState<'_>) -> bool {
    let mut hosts = state.nodes().filter_map(|key| state.host(key));
    Quorum::of(state.desired.nodes.len()).is_met_by(hosts.clone().count())
        && hosts.all(|host| host.owner.is_none())
}

fn check_withdrawal(state: &ClusterState<'_>) -> Result<(), Obstacle> {
    check_agreement(state)?;
    if is_removal_started(state) {
        return Err(Obstacle::RemovalStarted);
    }
    let mut old = state.old_members();
    old.retain(|member| !member.is_learner);
    let quorum = Quorum::of(old.len());
    old.retain(|member| state.serving_old_member(member.id).is_some());
    if !quorum.is_met_by(old.len()) {
        let healthy = old.len();
        return Err(Obstacle::TooFewOldMembers { healthy, quorum });
    }
    Ok(())
}

fn check_agreement(state: &ClusterState<'_>) -> Result<(), Obstacle> {
    if state.members().is_none() {
        let status = status(state);
        return Err(Obstacle::NoJointQuorum { status });
    }
    check_member_list_known(state)?;
    Ok(check_single_leader(state)?)
}

/// The lines of `change_plan` that follow the installation, before anything is observed.
pub(crate) fn announce(desired: &Desired) -> Vec<String> {
    let old = desired.migration.endpoints.len();
    let tolerated = (old..=old + desired.nodes.len())
        .map(|voters| format!("{} of {voters}", Quorum::of(voters).fault_tolerance()));
    vec![
        format!("check the running cluster at {}", desired.migration.endpoints.join(", ")),
        format!(
            "add each node as a learner and promote it, one at a time; failures tolerated: {}",
            tolerated.collect::<Vec<_>>().join(", then ")
        ),
        format!(
            "stop: the old members stay until all clients use {} and you set clients_moved = true",
            desired.endpoints_for_old_clients().join(",")
        ),
    ]
}

#[cfg(test)]
mod tests;
