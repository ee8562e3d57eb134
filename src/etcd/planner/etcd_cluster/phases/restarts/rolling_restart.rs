//! Restarts and defragments members, one at a time.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        findings::{
            Findings, Remedy,
            space::{SpaceRemedy, defragment},
        },
        phases::{
            draft::Draft,
            members::{
                join_members::can_run, move_leader::move_leader_first,
                update_peer_urls::peer_url_update,
            },
            prepare_hosts::{deferred_certificates, deferred_files},
            restarts::prepare_upgrade,
        },
        render::running::former_user,
        state::{
            cluster::ClusterState,
            inputs::{membership::Standing, voters::tolerance},
            safety::may_disrupt,
        },
        step::Step,
    },
    name::NodeKey,
};

const DEFRAGMENT: Remedy = Remedy::FreeSpace(SpaceRemedy::Defragment);

/// Restarts learners that run with outdated options, because they may never catch up.
pub(crate) fn learners(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = &*plan.findings();
    for key in findings.nodes() {
        if is_stale_learner(state, findings, key) && can_run(state, key) {
            deferred_certificates(state, key, plan);
            deferred_files(state, key, plan);
            plan.push(restart(state, key));
        }
    }
}

/// Restarts the voters that only a restart can repair, because etcd refuses a new member while too
/// many are down.
pub(crate) fn before_joins(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    if findings.nodes_with(Remedy::Rejoin).next().is_none() {
        return;
    }
    let mut broken = pending_voters(state, &findings);
    broken.retain(|key| {
        findings.has(key, Remedy::Await)
            && findings.needs_restart(key)
            && may_disrupt(state, key).is_ok()
    });
    one_at_a_time(state, broken, plan);
}

pub(crate) fn voters(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let pending = pending_voters(state, &plan.findings());
    one_at_a_time(state, pending, plan);
}

/// Restarts members that only a restart can repair, while a gate keeps the other restarts out of
/// the plan.
pub(crate) fn unhealthy(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let pending: Vec<&NodeKey> =
        findings.nodes_with(Remedy::Await).filter(|key| findings.needs_restart(key)).collect();
    if !pending.is_empty() && state.format_change().is_none() {
        prepare_upgrade::snapshot(state, plan);
        one_at_a_time(state, pending, plan);
    }
}

/// The members that [`voters`] has to restart or defragment.
pub(crate) fn pending_voters<'a>(
    state: &ClusterState<'_>,
    findings: &Findings<'a>,
) -> Vec<&'a NodeKey> {
    findings
        .nodes()
        .filter(|key| findings.needs_restart(key) || findings.has(key, DEFRAGMENT))
        .filter(|key| can_run(state, key) && !is_stale_learner(state, findings, key))
        .collect()
}

fn is_stale_learner(state: &ClusterState<'_>, findings: &Findings<'_>, key: &NodeKey) -> bool {
    matches!(state.standing(key), Standing::Learner(_)) && findings.needs_restart(key)
}

/// Disrupts the members one at a time: unhealthy members first, then one whose peer URL has already
/// changed, and the leader last.
fn one_at_a_time(state: &ClusterState<'_>, mut nodes: Vec<&NodeKey>, plan: &mut Draft<'_>) {
    nodes.sort_by_key(|key| {
        let is_updated = is_listed_at_new_url(state, key);
        (state.leads(key) && !is_updated, state.is_healthy(key), !is_updated, *key)
    });
    for key in nodes {
        if let Err(blocker) = disrupt(state, key, plan) {
            plan.block(blocker);
        }
    }
}

fn is_listed_at_new_url(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let former = state.desired.change.former_places.get(key);
    matches!(
        (state.standing(key), former),
        (Standing::Voter(member), Some(former)) if !member.peer_urls.contains(&former.peer_url)
    )
}

fn disrupt(state: &ClusterState<'_>, key: &NodeKey, plan: &mut Draft<'_>) -> Result<(), Blocker> {
    let findings = plan.findings();
    let needs_restart = findings.needs_restart(key);
    may_disrupt(state, key).map_err(|reason| {
        let node = Location::of(state.desired, key);
        if needs_restart {
            Blocker::UnsafeRestart { node, reason }
        } else {
            Blocker::UnsafeDefragmentation { node, reason }
        }
    })?;
    let url_update = peer_url_update(state, key)?;
    deferred_certificates(state, key, plan);
    if needs_restart && let Some(step) = url_update {
        plan.push_once(step);
    }
    deferred_files(state, key, plan);
    plan.extend(move_leader_first(state, key));
    let outages = [
        needs_restart.then(|| restart(state, key)),
        findings.has(key, DEFRAGMENT).then(|| defragment(state.desired, key)),
    ];
    for step in outages.into_iter().flatten() {
        plan.push(step);
        plan.push(Step::AwaitHealthy { nodes: vec![key.clone()] });
    }
    Ok(())
}

fn restart(state: &ClusterState<'_>, key: &NodeKey) -> Step {
    let host = state.host(key);
    let moves = host.is_some_and(|host| former_user(state.desired, key, host).is_some());
    Step::RestartMember {
        node: key.clone(),
        tolerance: tolerance(state.desired),
        user: moves.then(|| state.desired.user.clone()),
        version: state.runs_other_version(key).then(|| state.desired.version.to_string()),
        data_dir: state.moves_by_rename(key).then(|| state.desired.disks.data.clone()),
    }
}
