//! Restarts all members at once, when peers reject the certificates that they run with.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        phases::draft::{Draft, Flow},
        state::cluster::ClusterState,
        step::Step,
    },
    name::NodeKey,
};

/// Plans the full restart. A member that restarted alone would wait for the others forever.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let findings = plan.findings();
    let nodes: Vec<NodeKey> =
        findings.nodes().filter(|key| findings.needs_restart(key)).cloned().collect();
    if nodes.is_empty() || !is_needed(state) {
        return Flow::Continue;
    }
    plan.push(Step::RestartTogether { nodes: nodes.clone() });
    plan.push(Step::AwaitHealthy { nodes });
    Flow::Stop
}

/// Whether no quorum can serve until it has new certificates and trusts them. An apply queries
/// members as a client of the new CA, so those that trust only the former one do not count as
/// serving.
pub(crate) fn is_needed(state: &ClusterState<'_>) -> bool {
    let serving = state.healthy_nodes().count();
    state.desired.restarts_together() && !Quorum::of(state.desired.nodes.len()).is_met_by(serving)
}
