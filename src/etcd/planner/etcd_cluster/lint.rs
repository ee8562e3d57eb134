//! The plan linter: safety rules that every wave must satisfy.
//!
//! The rules are stated a second time here, from the observed facts. The linter uses neither the
//! phases nor their safety rules, so it catches a wrong rule as well as a forgotten check.

mod availability;
mod data;
mod evidence;
mod membership;
mod migration;
mod operation;
mod recovery;

use model::Diagnostic;

use crate::{
    etcd_cluster::{
        change::Desired,
        lint::evidence::Evidence,
        plan::Plan,
        step::{Removal, Step},
    },
    observation::observed::Observed,
};

/// A rule that a plan violates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation(pub String);

/// Checks the next wave of a plan.
pub(crate) fn lint(desired: &Desired, observed: &Observed, plan: &Plan) -> Vec<Violation> {
    let mut violations = Vec::new();
    let evidence = Evidence { desired, observed };
    let wave = plan.wave();
    let disruptive = wave.iter().filter(|step| step.disrupts()).count();
    if disruptive > 0 && wave.len() > 1 {
        violations.push(Violation("a disruptive step is not alone in its wave".to_owned()));
    }
    for step in &wave {
        // A cluster that another tool runs has had quorum, although no host has recorded that.
        let is_new = !observed.bootstrapped() && !matches!(step, Step::TakeOver { .. });
        if is_new && step.disrupts() {
            violations.push(Violation(format!("{step}: the cluster has never had quorum")));
        }
        let requested = desired.change.operation;
        if requested.is_some_and(|requested| !operation::is_part_of(requested, step)) {
            violations
                .push(Violation(format!("{step}: it is not part of the requested operation")));
        }
        if let Some(why) = broken_rule(evidence, step) {
            violations.push(Violation(format!("{step}: {why}")));
        }
    }
    violations
}

/// The rule that a step breaks. The match is exhaustive, so that every new kind of step gets a
/// rule.
fn broken_rule(evidence: Evidence<'_>, step: &Step) -> Option<&'static str> {
    let Evidence { desired, observed } = evidence;
    match step {
        Step::RestartMember { node, .. } if evidence.is_learner(node) => None,
        Step::RestartMember { node, tolerance, .. }
        | Step::Defragment { node, tolerance }
        | Step::TakeOver { node, tolerance, .. } => {
            availability::disrupt(evidence, node, *tolerance)
        }
        Step::Reconnect { nodes } => availability::reconnect(evidence, nodes),
        Step::RestartTogether { .. } => availability::restart_all(evidence),
        Step::MoveLeader { to: node, .. }
        | Step::KeepSnapshot { node, .. }
        | Step::ChangeFormat { node, .. } => availability::require_healthy(evidence, node),

        Step::RemoveMember { member_id: None, .. } => Some("its member is not known"),
        Step::RemoveMember { node, member_id: Some(member_id), why: Removal::Corrupt } => {
            data::remove_corrupt(evidence, node, *member_id)
        }
        Step::RemoveMember { member_id: Some(member_id), why: Removal::Withdrawn, .. } => {
            migration::withdraw(evidence, *member_id)
        }
        Step::RemoveOldMember { member_id, .. } => migration::remove_old(evidence, *member_id),
        Step::RemoveMember { member_id: Some(member_id), .. }
        | Step::RetireMember { member_id, .. } => availability::remove(evidence, *member_id),
        Step::AddLearner { node } => membership::add_learner(evidence, node),
        Step::PromoteLearner { member_id, .. } => membership::promote(evidence, *member_id),
        Step::UpdateMember { node, .. } => membership::update(evidence, node),
        Step::StopMember { node }
        | Step::SetDataAside { node }
        | Step::ChangeDisks { node, .. } => membership::discard(evidence, node),

        Step::StartMembers { nodes } => data::start(evidence, nodes),
        Step::Compact { node } if desired.change.operation.is_some() => {
            availability::require_healthy(evidence, node)
        }
        Step::Compact { node } => data::compact(evidence, node),
        Step::Disarm { node } => data::disarm(evidence, node),
        Step::DisarmCorrupt { .. } => data::disarm_corrupt(evidence),

        Step::RestoreMembers { nodes, stops: true, from } => {
            recovery::restore_in_place(desired, observed, nodes, from)
        }
        Step::RestoreMembers { nodes, .. } => {
            recovery::restore_at_creation(desired, observed, nodes)
        }
        Step::SetOldDataAside { .. } => {
            desired.restore.is_none().then_some("the configuration requests no restore")
        }
        Step::ForceNewCluster { node } => recovery::force_new_cluster(desired, observed, node),

        // These stop no member and change neither data nor membership.
        Step::PrepareHost { .. }
        | Step::InstallTmpfilesRule { .. }
        | Step::InstallBinaries { .. }
        | Step::IssueCertificate { .. }
        | Step::WriteFiles { .. }
        | Step::EnableUnits { .. }
        | Step::KeepCertificates { .. }
        | Step::Adopt { .. }
        | Step::RetireJob { .. }
        | Step::AwaitHealthy { .. }
        | Step::Revoke { .. }
        | Step::FinishBootstrap { .. }
        | Step::ClaimCreation { .. } => None,
    }
}

/// Refuses a plan whose next wave the linter rejects.
pub(crate) fn check_safety(
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), Diagnostic> {
    match lint(desired, observed, plan).into_iter().next() {
        Some(violation) => Err(Diagnostic::refusal(
            format!("the plan violates a safety rule: {}", violation.0),
            "this is a bug in the provider; please report it. Nothing was changed.",
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
