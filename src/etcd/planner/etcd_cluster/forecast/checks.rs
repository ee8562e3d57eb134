//! Checks of the steps that a change would take, so that the plan reports what the apply would run
//! into.

use model::{Diagnostic, Diagnostics, Path, Severity};

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        findings::space::space_remedy,
        forecast::stages::{RefusedJoin, UpdateForecast},
        state::{
            cluster::ClusterState,
            inputs::{membership::Standing, voters::tolerance},
            permission::{GRANT_CAVEAT, denied},
            status::status,
        },
        step::Step,
        takeover::check_originals,
    },
    lifecycle::on_hosts::View,
    observation::facts::{CheckResult, EtcdFact},
};

/// Warns about the steps that the plan announces.
pub(crate) fn warn(view: &View<Desired>, steps: &[Step], diagnostics: &mut Diagnostics) {
    warn_no_tolerance(view, steps, diagnostics);
    warn_assumed_members(view, steps, diagnostics);
}

/// States what a plan cannot know if its apply has to restore the quorum first.
fn warn_assumed_members(view: &View<Desired>, steps: &[Step], diagnostics: &mut Diagnostics) {
    let known = view.known.with_members_in_rotation();
    let restores_quorum =
        |step: &Step| matches!(step, Step::AwaitHealthy { .. } | Step::ForceNewCluster { .. });
    // A backup brings neither members nor alarms.
    let replaces_data = |step: &Step| matches!(step, Step::RestoreMembers { .. });
    if known.bootstrapped()
        && known.members().is_none()
        && steps.iter().any(restores_quorum)
        && !steps.iter().any(replaces_data)
    {
        diagnostics.warning(
            Path::NONE,
            format!("Cluster {}: the plan assumes its member list and alarms", view.desired.name),
            "No member has quorum to report them, so the plan assumes that the members are those \
             of the last apply, and that no alarm is raised. If the restored quorum shows \
             otherwise, the apply takes further steps, but stops before a disruptive one.",
        );
    }
}

/// Refuses an update whose forecast has a step that would fail.
pub(crate) fn refuse(
    view: &View<Desired>,
    forecast: &UpdateForecast,
    diagnostics: &mut Diagnostics,
) {
    let desired = &view.desired;
    // With other certificates, the apply sees other members and permissions than the refresh did.
    let changes_credentials =
        desired.change.former_issuer.is_some() || desired.change.ends_takeover;
    if changes_credentials {
        return;
    }
    let state = &ClusterState::new(desired, &view.observed);
    let mut refusals = Diagnostics::default();
    check_root_role(view, state, forecast, &mut refusals);
    refusals.0.extend(forecast.refused_join.iter().map(|join| refuse_join(view, join)));
    check_originals(state, &mut refusals);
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
fn check_root_role(
    view: &View<Desired>,
    state: &ClusterState<'_>,
    forecast: &UpdateForecast,
    diagnostics: &mut Diagnostics,
) {
    let Some([why, hint]) = denied(state) else {
        return;
    };
    if let Some(action) = needs_root_role(view, state, forecast) {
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
fn needs_root_role(
    view: &View<Desired>,
    state: &ClusterState<'_>,
    plan: &UpdateForecast,
) -> Option<String> {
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
    UpdateForecast::of(&permitted).steps.into_iter().find(needs_role).map(|step| step.to_string())
}

fn refuse_join(view: &View<Desired>, RefusedJoin { node, why }: &RefusedJoin) -> Diagnostic {
    let desired = &view.desired;
    let summary = format!(
        "Cluster {}: too many members are down to add {}",
        desired.name,
        desired.label(node)
    );
    let hint = "Bring the unhealthy members back first. If a host is permanently lost, remove its \
                node or give it another host. Replace several lost hosts under new node keys, so \
                that all of them leave first.";
    Diagnostic::error(summary, format!("{why}. Nothing was changed."))
        .with_hint(hint)
        .at(NODES.key(node.as_str()))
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
