//! Takes members over from the previous tool.

use model::Diagnostic;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        findings::{Remedy, lacks_binaries},
        phases::{
            draft::{Ca, Draft, Flow},
            guards::detect_split_brain,
            members::{join_members, move_leader::move_leader_first},
            prepare_hosts,
            restarts::rolling_restart,
        },
        plan::Plan,
        spec::trust::Trust,
        state::{
            cluster::ClusterState,
            hosts::unobserved::unobserved_hosts,
            inputs::{origin::Origin, voters::tolerance},
            safety::may_disrupt,
        },
        step::Step,
        takeover,
    },
    name::NodeKey,
};

/// Refreshes copied certificates, and retires jobs of the previous tool.
pub(crate) fn maintain_adopted(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if plan.ca() == Ca::Available {
        plan.extend(takeover::upkeep(state));
    }
}

/// Plans the remaining steps of the takeover.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let is_started = state.is_bootstrapped();
    let is_finished = is_started && state.nodes().all(|key| state.origin(key).is_none());
    if state.desired.trust != Trust::PreviousTool || is_finished {
        return Flow::Continue;
    }
    let only_adopts = !state.desired.converges() && state.is_only_adopted();
    if (only_adopts && is_started) || plan.stop_if(unobserved_hosts(state)) == Flow::Stop {
        return Flow::Stop;
    }
    let Plan { steps, blocked } = prepare(state);
    // All members are prepared before the first one is stopped.
    let is_prepared = steps.is_empty();
    plan.extend(steps);
    if plan.stop_if(blocked) == Flow::Continue && is_prepared {
        if only_adopts {
            plan.extend(state.nodes().cloned().map(|node| Step::Adopt { node }));
        } else {
            take_over_members(state, plan);
        }
    }
    Flow::Stop
}

/// Steps that stop no member.
fn prepare(state: &ClusterState<'_>) -> Plan {
    let mut plan = Plan::default();
    for key in state.nodes() {
        let Some(host) = state.host(key) else {
            continue;
        };
        let node = || key.clone();
        if state.manifest(key).is_none() {
            match Origin::find(state.desired, key, host) {
                Ok(Origin { unit, .. }) => {
                    plan.steps.push(Step::KeepCertificates { node: node(), unit });
                }
                Err(Diagnostic { cause: why, .. }) => {
                    plan.blocked
                        .push(Blocker::CannotAdopt { node: Location::of(state.desired, key), why });
                }
            }
        }
        if state.desired.converges()
            && let Some(why) = takeover::why_unsuitable(state, key)
        {
            let node = Location::of(state.desired, key);
            plan.blocked.push(Blocker::CannotAdopt { node, why });
        }
        if lacks_binaries(state.desired, key, host) {
            let version = state.desired.version.to_string();
            plan.steps.push(Step::InstallBinaries { node: node(), version });
        }
    }
    plan
}

/// Takes over one member at a time, the leader last. Each must be healthy before the next one is
/// stopped.
fn take_over_members(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if repair_taken_over(state, plan) == Flow::Stop {
        return;
    }
    let mut left: Vec<_> =
        state.nodes().filter_map(|key| Some((key, state.origin(key)?))).collect();
    left.sort_by_key(|(key, _)| (state.leads(key), state.is_healthy(key), *key));
    for (key, origin) in left {
        if let Err(reason) = may_disrupt(state, key) {
            plan.block(Blocker::UnsafeTakeover { node: Location::of(state.desired, key), reason });
            continue;
        }
        plan.extend(move_leader_first(state, key));
        plan.push(Step::TakeOver {
            node: key.clone(),
            unit: origin.unit,
            tolerance: tolerance(state.desired),
        });
        plan.push(Step::AwaitHealthy { nodes: vec![key.clone()] });
    }
}

/// Repairs unhealthy members that were already taken over, because the phases below the gate do not
/// run yet.
///
/// `start_members::plan` waits only for members with a finding. Here, every one that neither
/// restarts nor rejoins is awaited.
fn repair_taken_over(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let mut unhealthy: Vec<NodeKey> = state
        .nodes()
        .filter(|key| state.origin(key).is_none() && !state.is_healthy(key))
        .cloned()
        .collect();
    let findings = plan.findings();
    let rejoins = |key: &NodeKey| findings.has(key, Remedy::Rejoin);
    if unhealthy.iter().any(rejoins) && detect_split_brain::plan(state, plan) == Flow::Stop {
        return Flow::Stop;
    }
    let is_damaged = |key: &NodeKey| {
        let remedies = [Remedy::Write, Remedy::WriteAndRestart].into_iter();
        let mut found = remedies.filter_map(|remedy| findings.get(key, remedy));
        found.any(|finding| finding.drift.is_some()) || state.requires_restart(key) || rejoins(key)
    };
    plan.retain_findings(|key, _| unhealthy.contains(key) && is_damaged(key));
    prepare_hosts::plan(state, plan);
    unhealthy.retain(|key| !rejoins(key));
    let mut down = unhealthy.clone();
    down.retain(|key| !state.is_up(key));
    if !down.is_empty() {
        plan.push(Step::StartMembers { nodes: down });
    }
    let retained = plan.findings();
    unhealthy.retain(|key| !(retained.has(key, Remedy::Await) && retained.needs_restart(key)));
    if !unhealthy.is_empty() {
        plan.push(Step::AwaitHealthy { nodes: unhealthy });
    }
    rolling_restart::unhealthy(state, plan);
    join_members::plan(state, plan);
    Flow::Continue
}
