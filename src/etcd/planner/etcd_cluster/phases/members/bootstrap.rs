//! Starts a new cluster, and records on its hosts that it exists.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        change::Desired,
        findings::Remedy,
        phases::{
            draft::{Draft, Flow},
            migrate,
        },
        state::{
            cluster::ClusterState,
            hosts::root_certificate::{ca_firewall_advice, without_ca},
        },
        step::Step,
    },
    name::NodeKey,
};

/// Blocks a creation if a host cannot reach the CA. Otherwise the closed port would go unnoticed
/// until the first certificate expires.
pub(crate) fn require_ca(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let starts = plan.findings().nodes_with(Remedy::Start).next().is_some();
    if !starts && !state.desired.migration.joins() {
        return Flow::Continue;
    }
    let desired = state.desired;
    let blocker = |(key, why): (&NodeKey, &str)| Blocker::CaUnreachable {
        node: Location::of(desired, key),
        ca: desired.issuer.name.clone(),
        why: why.to_owned(),
        firewalls: ca_firewall_advice(state, key),
    };
    plan.stop_if(without_ca(state).into_iter().map(blocker))
}

/// Starts the members of a new cluster together, because none becomes ready until a majority runs.
pub(crate) fn start(_: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let down: Vec<NodeKey> = findings.nodes_with(Remedy::Start).cloned().collect();
    if !down.is_empty() {
        plan.push(Step::StartMembers { nodes: down });
    }
    let waiting: Vec<NodeKey> = findings.nodes_with(Remedy::Await).cloned().collect();
    if !waiting.is_empty() {
        plan.push(Step::AwaitHealthy { nodes: waiting });
    }
}

/// Records the quorum of an unfinished creation before its members change. Files that were written
/// in the same wave could still say that the cluster is new.
pub(crate) fn record_early(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    if !state.has_unrecorded_quorum() {
        return Flow::Continue;
    }
    plan.extend(state.healthy_nodes().map(|key| Step::FinishBootstrap { node: key.clone() }));
    Flow::Stop
}

/// Records the first quorum on hosts that have not recorded it yet.
pub(crate) fn record(_: &ClusterState<'_>, plan: &mut Draft<'_>) {
    for key in plan.findings().nodes_with(Remedy::Finish) {
        plan.push_once(Step::FinishBootstrap { node: key.clone() });
    }
}

pub(crate) fn close_journal(_: &ClusterState<'_>, plan: &mut Draft<'_>) {
    for key in plan.findings().nodes_with(Remedy::Claim) {
        plan.push(Step::ClaimCreation { node: key.clone() });
    }
}

/// The lines of `change_plan` for a creation, before anything is observed.
pub(crate) fn announce_creation(desired: &Desired) -> Vec<String> {
    let hosts: Vec<String> = desired.nodes.keys().map(|key| desired.label(key)).collect();
    let mut steps = vec![
        format!("install {} on {}", desired.describe_release(), hosts.join(", ")),
        format!(
            "issue peer, server and client certificates from {} for each member",
            desired.issuer.name
        ),
    ];
    if desired.migration.joins() {
        steps.extend(migrate::announce(desired));
        return steps;
    }
    if let Some(restore) = &desired.restore {
        if restore.source_disk().is_some() {
            steps.insert(0, Step::SetOldDataAside { nodes: Vec::new() }.to_string());
            steps.push(format!("restore the data of {} on all members", restore.from));
        } else {
            steps.push(format!("restore backup {} on all members", restore.from));
        }
    }
    steps.push(format!(
        "start {} member{} and wait until the cluster is healthy",
        hosts.len(),
        if hosts.len() == 1 { "" } else { "s" }
    ));
    steps
}
