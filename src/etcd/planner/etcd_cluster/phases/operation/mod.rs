//! Performs a one-off operation through the phases that repairs use, without repairing anything.
//!
//! An action cannot store what its plan announced. So an operation needs all members, and waits for
//! unhealthy ones before it disrupts a healthy one: it then never leaves less fault tolerance than
//! any plan of it has stated.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Obstacle},
        change::{Desired, operation::Operation},
        findings::{CertificateLevel, Remedy, has_certificate, space::SpaceRemedy},
        phases::{
            draft::{Draft, Flow},
            recovery::restore,
            transitions::{
                renew_certificates::{renewing, verification},
                stage::{Convergence, Halt, Progress, Stage, Task, Transition},
            },
        },
        spec::trust::Trust,
        state::{
            cluster::ClusterState, hosts::unobserved::unobserved_hosts, inputs::membership::label,
            permission::denied, safety::check_single_leader,
        },
        step::Step,
    },
    name::NodeKey,
};

pub(crate) const TRANSITION: Transition =
    Transition { applies: |desired| desired.change.operation.is_some(), stages };

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let desired = renewing(state);
    let verification = verification(&desired);
    let mut stages = vec![Stage::Perform(Task::Converge(Box::new(Convergence {
        desired,
        awaits: None,
        hop_of: None,
        rollback: None,
    })))];
    stages.extend(verification);
    Ok(stages)
}

/// What is left of a change after the `completed` steps. No fact shows that an operation has
/// restarted or defragmented a member, or that a revocation was attempted.
pub(crate) fn remaining_after(desired: &Desired, completed: &[Step]) -> Desired {
    desired.with(|next| {
        let change = &mut next.change;
        for step in completed {
            match step {
                Step::RestartMember { node, .. }
                | Step::Defragment { node, .. }
                | Step::Compact { node }
                    if change.operation.is_some() =>
                {
                    change.completed_nodes.extend([node.clone()]);
                }
                Step::Revoke { nodes } => change.attempted_revocations.push(nodes.clone()),
                _ => {}
            }
        }
    })
}

/// Stops an operation that would skip a member, or would put drift or an unfinished change into
/// effect.
pub(crate) fn admit(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let Some(operation) = state.desired.change.operation else {
        return Flow::Stop;
    };
    if let Some(why) = obstacle(state, operation) {
        return plan.stop_if([Blocker::CannotOperate { why }]);
    }
    if operation == Operation::Compact {
        // Any member can commit a compaction.
        return Flow::Continue;
    }
    let mut blockers = unobserved_hosts(state);
    for (key, found) in plan.findings().by_node() {
        let conflict =
            found.iter().find(|finding| conflicts(state, operation, key, finding.remedy));
        let is_other_version = operation == Operation::Restart && state.runs_other_version(key);
        let why = conflict
            .map(|finding| {
                finding.drift.clone().map_or(Obstacle::UnfinishedChange, Obstacle::Diagnosed)
            })
            .or_else(|| is_other_version.then_some(Obstacle::OtherVersion));
        blockers.extend(
            why.map(|why| Blocker::NeedsApply { node: Location::of(state.desired, key), why }),
        );
    }
    plan.stop_if(blockers)
}

/// Why the cluster as a whole does not allow an operation.
fn obstacle(state: &ClusterState<'_>, operation: Operation) -> Option<Obstacle> {
    if state.nodes().any(|key| state.origin(key).is_some()) {
        return Some(Obstacle::NotConverged);
    }
    if !state.is_bootstrapped() {
        return Some(Obstacle::NotCreated);
    }
    if state.desired.is_migrating() {
        return Some(Obstacle::UnfinishedMigration);
    }
    if restore::is_pending(state) {
        return Some(Obstacle::UnfinishedRestore);
    }
    if operation == Operation::ReissueCertificates && state.desired.trust != Trust::Issuer {
        return Some(Obstacle::KeptCertificates);
    }
    if matches!(operation, Operation::Compact | Operation::Defragment)
        && let Some([why, commands]) = denied(state)
    {
        return Some(Obstacle::OperationDenied { why, commands });
    }
    if operation != Operation::Compact {
        let unknown = state.unknown_members().into_iter().next().map(label);
        return unknown.map(|member| Obstacle::NotANode { member });
    }
    if state.is_unavailable() {
        return Some(Obstacle::Unavailable);
    }
    check_single_leader(state).err().map(Obstacle::Unsafe)
}

/// Whether an apply must repair a finding before the operation.
fn conflicts(
    state: &ClusterState<'_>,
    operation: Operation,
    key: &NodeKey,
    remedy: Remedy,
) -> bool {
    match remedy {
        // The member is not a running voter.
        Remedy::TakeOver
        | Remedy::Start
        | Remedy::Rejoin
        | Remedy::Rebuild
        | Remedy::Relocate
        | Remedy::Update => true,
        // A restart would load these files. They may also belong to an unfinished change that needs
        // other certificates.
        Remedy::Prepare
        | Remedy::Install
        | Remedy::Write
        | Remedy::WriteAndRestart
        | Remedy::Restart => operation != Operation::Defragment,
        Remedy::Issue(role) => {
            operation == Operation::Restart
                && !has_certificate(state, key, role, CertificateLevel::Accepted)
        }
        Remedy::InstallTmpfilesRule
        | Remedy::Enable
        | Remedy::Await
        | Remedy::FreeSpace(_)
        | Remedy::Revoke
        | Remedy::Finish
        | Remedy::Claim => false,
    }
}

/// Replaces the findings by the operation, so that the phases below plan nothing else.
pub(crate) fn request(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let change = &state.desired.change;
    let is_reissue = change.operation == Some(Operation::ReissueCertificates);
    plan.retain_findings(|_, remedy| is_reissue && matches!(remedy, Remedy::Issue(_)));
    let remedy = match change.operation {
        Some(Operation::Restart) => Remedy::Restart,
        Some(Operation::Defragment) => Remedy::FreeSpace(SpaceRemedy::Defragment),
        Some(Operation::Compact) if change.completed_nodes.is_empty() => {
            Remedy::FreeSpace(SpaceRemedy::Compact)
        }
        Some(Operation::Compact | Operation::ReissueCertificates) | None => return,
    };
    for key in state.nodes() {
        if !change.completed_nodes.contains(key) {
            plan.request(key, remedy);
        }
        if !state.is_healthy(key) && change.operation != Some(Operation::Compact) {
            plan.request(key, Remedy::Await);
        }
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
