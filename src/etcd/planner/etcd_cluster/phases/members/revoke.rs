//! Revokes the certificates of former members, and closes the connections that were opened with
//! any revoked certificate.

use crate::{
    etcd_cluster::{
        findings::Remedy,
        phases::draft::Draft,
        state::{cluster::ClusterState, revocation::has_lost_key},
        step::Step,
    },
    name::NodeKey,
};

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let withdraws = |step: &Step| match step {
        Step::RetireMember { node, .. } => state.holdings().iter().any(|one| one.node == *node),
        Step::IssueCertificate { node, .. } => has_lost_key(state, node),
        _ => false,
    };
    let is_expected = state.desired.checks_revocation && plan.steps().iter().any(withdraws);
    let findings = plan.findings();
    let nodes = findings.nodes().filter(|key| is_expected || findings.has(key, Remedy::Revoke));
    let nodes: Vec<NodeKey> = nodes.cloned().collect();
    if !nodes.is_empty() {
        plan.push(Step::Revoke { nodes });
    }
}
