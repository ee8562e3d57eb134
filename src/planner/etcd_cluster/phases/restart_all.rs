//! Restarts all members at once, when peers reject the certificates that they run with.

use crate::{
    etcd_cluster::{
        phases::draft::{Draft, Flow},
        state::{cluster::ClusterState, safety::is_unavailable},
        step::Step,
    },
    name::NodeKey,
};

/// A member that restarted alone would wait for the others forever.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let findings = plan.findings();
    let nodes: Vec<NodeKey> = findings
        .nodes()
        .filter(|key| findings.needs_restart(key))
        .cloned()
        .collect();
    if nodes.is_empty() || !is_needed(state) {
        return Flow::Continue;
    }
    plan.push(Step::RestartTogether {
        nodes: nodes.clone(),
    });
    plan.push(Step::AwaitHealthy { nodes });
    Flow::Stop
}

/// Whether no member can serve until a quorum has new certificates and trusts them.
pub(crate) fn is_needed(state: &ClusterState<'_>) -> bool {
    let exceptions = state.desired.change.exceptions.as_ref();
    exceptions.is_some_and(|exceptions| exceptions.is_together)
        && is_unavailable(state.desired, &state.observed)
}
