//! Starts stopped members, and waits for unhealthy ones.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        findings::Remedy,
        phases::draft::Draft,
        state::{cluster::ClusterState, safety::may_disrupt},
        step::Step,
    },
    name::NodeKey,
};

/// Starting a stopped member disrupts nothing. The wait planned here delays only disruptive steps.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let down: Vec<NodeKey> = findings.nodes_with(Remedy::Start).cloned().collect();
    let (restarting, unhealthy): (Vec<&NodeKey>, Vec<&NodeKey>) = findings
        .nodes_with(Remedy::Await)
        .partition(|key| findings.needs_restart(key));
    let mut waiting: Vec<NodeKey> = unhealthy.into_iter().chain(&down).cloned().collect();
    for key in restarting {
        // A member that needs a restart may never respond until then.
        let later = state.after(&Step::AwaitHealthy {
            nodes: waiting.clone(),
        });
        if may_disrupt(&later, key).is_err() {
            waiting.push(key.clone());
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
    let with_data = findings
        .nodes()
        .filter(|key| !findings.has(key, Remedy::Rejoin))
        .count()
        + state.voters().healthy_others();
    if quorum.is_met_by(with_data) {
        plan.push(Step::AwaitHealthy { nodes: waiting });
    } else {
        let nodes = waiting
            .iter()
            .map(|key| Location::of(state.desired, key))
            .collect();
        plan.block(Blocker::TooFewWithData {
            nodes,
            with_data,
            quorum,
        });
    }
}
