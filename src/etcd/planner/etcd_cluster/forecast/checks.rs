//! Checks of the steps that a change would take, so that the plan reports what the apply would run
//! into.

use model::{Diagnostics, Path, Severity};

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        findings::space::space_remedy,
        forecast::stages::{StageWalks, Walk},
        plan::Plan,
        state::{
            cluster::ClusterState,
            inputs::{
                membership::Standing,
                voters::{needs_all_voters, tolerance},
            },
            permission::{GRANT_CAVEAT, denied},
            status::{status, why_not_healthy},
        },
        step::{Removal, Step},
        takeover::check_originals,
    },
    lifecycle::on_hosts::View,
    observation::facts::{CheckResult, EtcdFact},
};

/// Warns about the steps that the plan announces.
pub(crate) fn warn(view: &View<Desired>, steps: &[Step], diagnostics: &mut Diagnostics) {
    warn_no_tolerance(view, steps, diagnostics);
}

/// Refuses an update whose forecast has a step that would fail.
pub(crate) fn refuse(view: &View<Desired>, forecast: &StageWalks, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    // With other certificates, the apply sees other members and permissions than the refresh did.
    let changes_credentials =
        desired.change.former_issuer.is_some() || desired.change.ends_takeover;
    if changes_credentials {
        return;
    }
    let Some(first) = forecast.walks.first() else {
        return;
    };
    let mut refusals = Diagnostics::default();
    check_root_role(view, first, &mut refusals);
    for walk in &forecast.walks {
        check_joins(&walk.state(), &walk.plan, &mut refusals);
    }
    check_originals(&first.state(), &mut refusals);
    // A destroy first plans an update to the unchanged configuration, and must remain possible.
    let is_unchanged = view.is_repair();
    refusals.0.dedup();
    for mut refusal in refusals.0 {
        if is_unchanged && view.stores_settings_only {
            refusal.severity = Severity::Warning;
        } else if is_unchanged {
            refusal.add_line(
                "To destroy the cluster instead, set forget_unreachable = true, which turns this \
                 error into a warning.",
            );
        }
        diagnostics.0.push(refusal);
    }
}

/// Refuses a change that etcd's authentication would reject.
fn check_root_role(view: &View<Desired>, first: &Walk, diagnostics: &mut Diagnostics) {
    let state = &first.state();
    let Some([why, hint]) = denied(state) else {
        return;
    };
    if let Some(action) = needs_root_role(view, state, &first.plan) {
        diagnostics
            .error(
                Path::NONE,
                format!("Cluster {}: this change needs the etcd role root", view.desired.name),
                format!("The apply cannot {action}: {why}. Nothing was changed."),
            )
            .hint(format!("As an etcd user with the role root, {hint}. {GRANT_CAVEAT}"));
    }
}

/// The first action of a change that needs the role. The role cannot be granted without quorum, so
/// a change that may restore quorum has none.
fn needs_root_role(view: &View<Desired>, state: &ClusterState<'_>, plan: &Plan) -> Option<String> {
    if state.members().is_none() {
        // Some releases report even their health only to that role, and then every disruptive step
        // is blocked.
        let mut hosts = state.nodes().filter_map(|key| state.response(key));
        let is_hidden = hosts.any(EtcdFact::hides_status);
        let starts = |step: &Step| matches!(step, Step::StartMembers { .. });
        let is_stuck = !plan.blocked.is_empty() && !plan.steps.iter().any(starts);
        return (is_hidden && is_stuck).then(|| "check the health of the members".to_owned());
    }
    // The planner leaves out steps that are not permitted, so forecast as if they were.
    let mut permitted = view.clone();
    for etcd in permitted.observed.responses_mut() {
        etcd.permission = CheckResult::Passed;
    }
    let needs_role = |step: &Step| match step {
        Step::PromoteLearner { node, .. } => !matches!(state.standing(node), Standing::Voter(_)),
        // A defragmentation that becomes due only after a repair must not block that repair.
        Step::Defragment { node, .. } => {
            view.desired.change.operation.is_some() || space_remedy(state, node).is_some()
        }
        Step::AddLearner { .. }
        | Step::RemoveMember { .. }
        | Step::RetireMember { .. }
        | Step::RemoveOldMember { .. }
        | Step::UpdateMember { .. }
        | Step::KeepSnapshot { .. }
        | Step::ChangeFormat { .. }
        | Step::Compact { .. }
        | Step::Disarm { .. }
        | Step::DisarmCorrupt { .. } => true,
        // Without the role, `MoveLeader` is left out, and a leader that stops hands over by itself.
        Step::PrepareHost { .. }
        | Step::InstallTmpfilesRule { .. }
        | Step::InstallBinaries { .. }
        | Step::IssueCertificate { .. }
        | Step::WriteFiles { .. }
        | Step::EnableUnits { .. }
        | Step::Revoke { .. }
        | Step::RestoreMembers { .. }
        | Step::ForceNewCluster { .. }
        | Step::SetOldDataAside { .. }
        | Step::KeepCertificates { .. }
        | Step::Adopt { .. }
        | Step::RetireJob { .. }
        | Step::TakeOver { .. }
        | Step::StartMembers { .. }
        | Step::AwaitHealthy { .. }
        | Step::FinishBootstrap { .. }
        | Step::RestartMember { .. }
        | Step::Reconnect { .. }
        | Step::RestartTogether { .. }
        | Step::StopMember { .. }
        | Step::SetDataAside { .. }
        | Step::ChangeDisks { .. }
        | Step::ClaimCreation { .. }
        | Step::MoveLeader { .. } => false,
    };
    StageWalks::of(&permitted).steps.into_iter().find(needs_role).map(|step| step.to_string())
}

/// Refuses to add a member while etcd would answer "unhealthy cluster" (`mayAddMember` in
/// `etcdserver/server.go`).
fn check_joins(state: &ClusterState<'_>, plan: &Plan, diagnostics: &mut Diagnostics) {
    if state.members().is_none() {
        return;
    }
    let healthy = state.healthy_nodes();
    let newest = healthy.filter_map(|key| state.version(key)).max();
    let strict = newest.filter(needs_all_voters);
    let mut voters = state.voters().clone();
    // An apply removes all members that have lost their data before it adds one.
    for step in &plan.steps {
        if matches!(step, Step::RemoveMember { why: Removal::Lost, .. }) {
            voters.apply(step);
        }
    }
    for step in &plan.steps {
        let Step::AddLearner { node } = step else {
            voters.apply(step);
            continue;
        };
        let healthy = voters.healthy();
        let total = voters.total();
        let needed = voters.needed_to_add(strict.as_ref());
        if healthy >= needed {
            continue;
        }
        let rule = strict.map_or_else(
            || {
                format!(
                    "etcd adds a member only while {needed} are healthy, which is a quorum of the \
                     larger cluster"
                )
            },
            |version| format!("etcd {version} adds a member only while all are healthy"),
        );
        let reasons = voters.unhealthy().map(|key| why_not_healthy(state, key));
        let facts: Vec<String> = std::iter::once(rule).chain(reasons).collect();
        diagnostics
            .error(
                NODES.key(node.as_str()),
                format!(
                    "Cluster {}: too many members are down to add {}",
                    state.desired.name,
                    state.desired.label(node)
                ),
                format!(
                    "{healthy} of {total} voting members are known to be healthy, and {}. Nothing \
                     was changed.",
                    facts.join("; ")
                ),
            )
            .hint(
                "Bring the unhealthy members back first. If a host is permanently lost, remove its \
                 node or give it another host. Replace several lost hosts under new node keys, so \
                 that all of them leave first.",
            );
        return;
    }
}

/// Warns where a step leaves no fault tolerance although a healthy cluster of this size would have
/// some.
fn warn_no_tolerance(view: &View<Desired>, steps: &[Step], diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let state = ClusterState::new(desired, &view.observed);
    let mut outages = steps.iter().filter_map(Step::outage);
    let is_exposed = outages.any(|(node, left)| left == Some(0) && state.is_healthy(node));
    if is_exposed && tolerance(desired) > Some(0) {
        let current = view.before.as_ref().unwrap_or(desired);
        diagnostics
            .warning(
                NODES,
                format!(
                    "Cluster {} is degraded and tolerates no further failure during this change",
                    desired.name
                ),
                format!(
                    "{}. The apply stops one healthy member at a time. If another member fails \
                     meanwhile, the cluster loses quorum until one of them is back.",
                    status(&ClusterState::new(current, &view.known))
                ),
            )
            .hint("Repair or replace the unhealthy members first, unless this change is urgent.");
    }
}

#[cfg(test)]
mod tests;
