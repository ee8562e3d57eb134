//! Migration by joining: what a plan asks the old members, and the withdrawal from them before a
//! destroy.

use std::{sync::Arc, time::Duration};

use model::{Diagnostics, Path};
use planner::{
    config::{cluster_handle::ClusterHandle, timeouts::Operation},
    etcd_cluster::{Config, Desired, Observed, Plan, View, phases::plan},
    lifecycle::{check::CheckStage, on_hosts::OnHostsExt as _},
};
use runtime::diagnostics::{
    ToDiagnostic, {self},
};

use super::{observe, work};
use crate::{
    context::{Context, When},
    on_hosts::{Job, Target},
    remote::session,
};

/// The timeout for observing the hosts during a plan.
const PLAN_TIMEOUT: Duration = Duration::from_mins(1);

const NOTHING_DESTROYED: &str =
    "The hosts were not changed, and the next destroy continues from here.";

/// Queries the old members before a creation, if that needs no certificate.
pub(super) async fn query(target: &Target<Desired>, stage: CheckStage, view: &mut View) {
    let is_creation = matches!(stage, CheckStage::PlanCreation | CheckStage::Creation);
    if is_creation && target.desired.migration.is_plaintext() {
        let observed = &mut view.observed;
        observe::add_old_members(&target.hosts, &target.desired, observed, PLAN_TIMEOUT).await;
    }
}

/// Records for the other resources of this run that it removes the old members.
pub(super) fn note_cutover(context: &Context, desired: &Desired) {
    if desired.change.is_cutover {
        context.names.reserve(When::Planned, &marker_name(&desired.id), [""]);
    }
}

/// Whether this run removes the old members of the cluster in another resource's `cluster`
/// argument.
pub(crate) fn is_cutover_planned(context: &Context, cluster: &ClusterHandle) -> bool {
    let id = cluster.id.known();
    id.is_some_and(|id| context.names.has(When::Planned, &marker_name(id)))
}

fn marker_name(id: &str) -> String {
    format!("cutover of cluster {id}")
}

/// The configuration that withdraws the members, the current facts, and the steps.
async fn withdrawal(
    target: &Target<Desired>,
    limit: Duration,
) -> Result<(Desired, Observed, Plan), Diagnostics> {
    let desired = target.desired.with(|next| next.change.is_withdrawal = true);
    let observed = Observed::of(observe::all(&target.hosts, &desired, limit).await.0);
    let plan = plan(&desired, &observed);
    if plan.blocked.is_empty() {
        return Ok((desired, observed, plan));
    }
    let reasons: Vec<String> = plan.blocked.iter().map(ToString::to_string).collect();
    Err(diagnostics::blocked(&title(&desired), &reasons, NOTHING_DESTROYED).into())
}

fn title(desired: &Desired) -> String {
    format!("Rollback of the migration to cluster {}", desired.name)
}

/// Announces what a destroy does while the old members remain, or refuses it.
pub(super) async fn plan_withdrawal(target: &Target<Desired>) -> Diagnostics {
    if let Err(refusal) = withdrawal(target, PLAN_TIMEOUT).await {
        return refusal;
    }
    let mut diagnostics = Diagnostics::new();
    diagnostics
        .warning(
            Path::NONE,
            format!("Destroying cluster {} rolls its migration back", target.desired.name),
            "Its members are removed from the member list one at a time, and the old members keep \
             all data.",
        )
        .hint(format!(
            "Before you apply, make sure that all clients use these endpoints again:\n  {}",
            target.desired.migration.endpoints.join(",")
        ));
    diagnostics
}

/// Removes the members from the old cluster's member list.
///
/// # Errors
/// A member may still be in the list, so none must be stopped.
pub(super) async fn withdraw(
    context: &Arc<Context>,
    target: &Target<Desired>,
    state: &Config,
) -> Result<Diagnostics, Diagnostics> {
    let (desired, observed, plan) =
        withdrawal(target, state.common.timeouts.limit(Operation::Read)).await?;
    if plan.steps.is_empty() {
        return Ok(Diagnostics::new());
    }
    let what = title(&desired);
    let owner = desired.owner();
    let (locked, _) = session::lock_reached(&target.hosts, &owner, &observed.hosts)
        .await
        .map_err(|error| error.diagnostic(format!("{what} could not start")))?;
    let job = Job {
        warnings: &parking_lot::Mutex::default(),
        leaving: None,
        target,
        desired: &desired,
        locked: &locked,
        view: View::of(desired.clone(), observed),
        config: state,
        announced: Some(plan.consent()),
        is_partial: false,
    };
    let limits = context.limits(state.common.timeouts.limit(Operation::Delete));
    let result = Box::pin(work::converge_once(&job, limits)).await;
    locked.release().await;
    result.map_err(|error| diagnostics::run(&what, &error, NOTHING_DESTROYED))?;
    Ok(Diagnostics::new())
}
