//! Starts stopped members, and waits for unhealthy ones.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Unsafe},
        findings::Remedy,
        names,
        phases::draft::Draft,
        state::{
            cluster::ClusterState,
            hosts::root_certificate::has_missed_rotation,
            safety::{check_quorum_without, check_single_leader, may_disrupt},
        },
        step::Step,
    },
    name::NodeKey,
    observation::facts::UnitFact,
};

/// Starting a stopped member disrupts nothing. The wait planned here delays only disruptive steps.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let down: Vec<NodeKey> = findings.nodes_with(Remedy::Start).cloned().collect();
    let (restarting, unhealthy): (Vec<&NodeKey>, Vec<&NodeKey>) =
        findings.nodes_with(Remedy::Await).partition(|key| findings.needs_restart(key));
    let mut waiting: Vec<NodeKey> = unhealthy.into_iter().chain(&down).cloned().collect();
    let behind = skipped_by_rotation(state, &restarting);
    for key in restarting.into_iter().filter(|key| !behind.contains(key)) {
        // A member that needs a restart may never respond until then.
        let is_safe_later = !waiting.is_empty()
            && check_quorum_without(state, key, &waiting).is_ok()
            && check_single_leader(state).is_ok();
        match may_disrupt(state, key) {
            Ok(()) => {}
            Err(_) if is_safe_later => {}
            Err(Unsafe::NoQuorum { healthy, needed, .. })
                if healthy + 1 == needed && rejects_own_client(state, key) =>
            {
                plan.block(missed_rotation(state, key));
            }
            Err(_) => waiting.push(key.clone()),
        }
    }
    waiting.sort();
    waiting.dedup();
    if !down.is_empty() {
        plan.push(Step::StartMembers { nodes: down });
    }
    if waiting.is_empty() {
        return;
    }
    let quorum = state.quorum();
    let with_data = findings.nodes().filter(|key| !findings.has(key, Remedy::Rejoin)).count()
        + state.voters().healthy_others();
    if quorum.is_met_by(with_data.saturating_sub(behind.len())) {
        plan.push(Step::AwaitHealthy { nodes: waiting });
    } else if quorum.is_met_by(with_data) {
        // No voter is restarted without a verified quorum, so an operator has to stop these.
        for key in behind {
            plan.block(missed_rotation(state, key));
        }
    } else {
        let nodes = waiting.iter().map(|key| Location::of(state.desired, key)).collect();
        plan.block(Blocker::TooFewWithData { nodes, with_data, quorum });
    }
}

/// Whether a member may still run with only the former CA, while the client certificate on its host
/// is being reissued. It cannot be queried until it restarts, so a wait could not succeed.
fn rejects_own_client(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    state.desired.is_reissuing()
        && state.unit(key).is_some_and(UnitFact::is_active)
        && state.requires_restart(key)
        && state.member(key).is_none()
}

fn missed_rotation(state: &ClusterState<'_>, key: &NodeKey) -> Blocker {
    Blocker::MissedRotation {
        node: Location::of(state.desired, key),
        unit: names::unit(&state.desired.name, key),
    }
}

/// Those of the unhealthy `nodes` that a CA rotation has skipped. Waiting cannot help them. If they
/// are a quorum, the configured issuer is outdated instead.
fn skipped_by_rotation<'a>(state: &ClusterState<'_>, nodes: &[&'a NodeKey]) -> Vec<&'a NodeKey> {
    let mut behind = nodes.to_vec();
    behind.retain(|key| has_missed_rotation(state, key));
    if state.quorum().is_met_by(behind.len()) {
        behind.clear();
    }
    behind
}
