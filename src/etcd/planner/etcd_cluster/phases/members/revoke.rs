//! Revokes the certificates of former members, and closes the connections that were opened with
//! any revoked certificate.

use crate::{
    etcd_cluster::{
        findings::Remedy, phases::draft::Draft, state::cluster::ClusterState, step::Step,
    },
    name::NodeKey,
};

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let nodes: Vec<NodeKey> = plan.findings().nodes_with(Remedy::Revoke).cloned().collect();
    // A host whose list cannot be written keeps its drift, and blocks nothing.
    if !nodes.is_empty() && !state.desired.change.attempted_revocations.contains(&nodes) {
        plan.push(Step::Revoke { nodes });
    }
}
