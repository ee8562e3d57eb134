//! Create and update.

use std::sync::Arc;

use model::{Diagnostic, Diagnostics, Path, field::Field};
use planning::config::timeouts::Operation;
use runtime::{
    diagnostics::{self, ToDiagnostic},
    executor, session,
    setup::ready,
};
use talos_planner::{self as planner_artifact, Desired, Observed, Source, Step};
use tf_plugin::provider::{Change, Outcome};

use super::{
    assigns_own_ids, at_attribute, cluster_error, desired_state, display_name, load_observed,
    outcome,
    plan::{claim_files, creation_owner},
    server_id,
};
use crate::{
    builder::Builder,
    context::{Context, Setup},
    error::ArtifactError,
    factory::Factory,
    observe::{self, Depth},
    resource_type::ResourceType,
    state,
    work::ArtifactWork,
};

pub(crate) async fn create<K: ResourceType>(setup: &Setup, change: Change<K>) -> Outcome<K> {
    match try_create(setup, &change).await {
        Ok(outcome) => outcome,
        Err(diagnostics) => Outcome::absent(diagnostics),
    }
}

/// The schematic ID from the factory, if the factory assigns its own IDs.
async fn factory_assigned_id<K: ResourceType>(
    context: &Context,
    values: &K,
    prior: &K,
) -> Result<Option<String>, Diagnostics> {
    let services = Some(&context.services);
    if let Some(known) = server_id(values, prior, services) {
        return Ok(Some(known));
    }
    let desired = desired_state(context, values, None)?;
    let Source::Factory { url, schematic, .. } = &desired.source else {
        return Ok(None);
    };
    if !assigns_own_ids(services, &desired) {
        return Ok(None);
    }
    let request = async {
        let factory = Factory::new(&context.services.factory_at(Some(url)))?;
        factory.ensure_schematic(&schematic.canonical()).await
    };
    request.await.map(Some).map_err(|error| {
        ArtifactError::from(error).diagnostic("The factory did not return the schematic ID").into()
    })
}

async fn try_create<K: ResourceType>(
    setup: &Setup,
    change: &Change<K>,
) -> Result<Outcome<K>, Diagnostics> {
    let context = ready(setup)?;
    let id = session::new_id();
    let (observed, mut diagnostics, desired, failed) =
        run(&context, change, &id, Observed::default(), Operation::Create).await?;
    let mut values = change.planned.clone();
    values.common_mut().id = id.into();
    if let Some(mut diagnostic) = failed {
        let recorded = &observed.recorded;
        if recorded.files.is_empty() && recorded.tags.is_empty() && recorded.local.is_empty() {
            diagnostics.push(diagnostic);
            return Err(diagnostics);
        }
        // An error would taint the resource, and the next apply would delete what was already
        // written.
        diagnostic.severity = model::Severity::Warning;
        diagnostics.push(diagnostic);
    }
    state::set_observed(&mut values, &desired, &observed);
    set_applied(&mut values, &desired, &change.prior);
    Ok(outcome(values, &observed, diagnostics))
}

/// Drift is empty after an apply. Whatever remains is pending work.
fn set_applied<K: ResourceType>(values: &mut K, desired: &Desired, prior: &K) {
    let reports = &mut values.common_mut().reports;
    reports.clear_drift();
    if reports.change_plan.is_unknown() {
        let steps = planner_artifact::describe_creation(desired);
        reports.announce(&prior.common().reports, steps);
    }
}

/// The result of a run: the last observation, warnings, the desired state, and the error that
/// stopped it.
type RunResult = (Observed, Diagnostics, Desired, Option<Diagnostic>);

async fn run<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K>,
    id: &str,
    before: Observed,
    operation: Operation,
) -> Result<RunResult, Diagnostics> {
    let server_id = factory_assigned_id(context, &change.planned, &change.prior).await?;
    let desired = desired_state(context, &change.planned, server_id)?;
    let host = change.planned.artifact().and_then(|config| config.builder.known());
    let builder = host.map(|host| Builder::new(context, host)).transpose()?;
    let what = display_name(&desired);
    let limits = context.limits(change.planned.common().timeouts.limit(operation));
    // Report errors that the user must resolve before starting anything slow.
    let actual = observe::all(context, &desired, &before, Depth::Apply).await;
    if let Some(error) = cluster_error(&actual) {
        return Err(error.into());
    }
    let refusals = planner_artifact::plan(&desired, &actual).refusals;
    if !refusals.is_empty() {
        return Err(Diagnostics(refusals));
    }
    let owner = if change.is_creation() { creation_owner(&desired) } else { id.to_owned() };
    let conflict = claim_files(context, &owner, &desired, &actual).await;
    if conflict.has_errors() {
        return Err(conflict);
    }
    let approved = approved_steps(change, &desired, &before);
    let work = ArtifactWork::new(context, id, &desired, builder, before, limits.timeout)
        .approved(approved);
    let result = executor::run(&work, limits).await;
    let (observed, warnings) = work.end(result.is_ok()).await;
    let failed = result.err().map(|error| {
        let next = "Completed steps are kept, and the next apply continues from there.";
        let diagnostic = diagnostics::run(&what, &error, next);
        at_attribute(diagnostic, &desired, &observed, &error)
    });
    Ok((observed, warnings, desired, failed))
}

/// Recomputes the steps of an update's plan from the observation that the plan used.
fn approved_steps(
    change: &Change<impl ResourceType>,
    desired: &Desired,
    before: &Observed,
) -> Option<Vec<Step>> {
    let steps = &change.planned.common().reports.change_plan;
    let is_planned = !change.is_creation() && steps.is_wholly_known();
    is_planned.then(|| planner_artifact::plan(desired, before).steps)
}

pub(crate) async fn update<K: ResourceType>(setup: &Setup, change: Change<K>) -> Outcome<K> {
    let unchanged =
        |private: Vec<u8>, diagnostics| Outcome::new(change.prior.clone(), private, diagnostics);
    if change.planned.to_value().is_wholly_known() {
        return Outcome::new(change.planned, change.private, Diagnostics::new());
    }
    let ended = async {
        let context = ready(setup)?;
        let before = load_observed(&change.private)?;
        let id = change.prior.common().id.or_default();
        run(&context, &change, &id, before, Operation::Update).await
    };
    let (mut observed, mut diagnostics, desired, failed) = match ended.await {
        Ok(ended) => ended,
        Err(diagnostics) => return unchanged(change.private.clone(), diagnostics),
    };
    if change.planned.common().forget_unreachable.is_true() {
        for place in planner_artifact::forget_unreachable(&desired, &mut observed) {
            diagnostics.warning(
                Path::NONE,
                format!("{place} is no longer tracked"),
                "The file is no longer configured and its storage is unreachable, so it was \
                 removed from the state. It remains on the storage.",
            );
        }
    }
    if let Some(diagnostic) = failed {
        diagnostics.push(diagnostic);
        // Save the progress, so that no step is repeated and written files stay owned.
        let mut state = change.prior.clone();
        // These affect only later runs, and are needed to delete a resource whose storage is
        // permanently lost.
        let kept = state.common_mut();
        let planned = change.planned.common();
        kept.forget_unreachable = planned.forget_unreachable.clone();
        kept.timeouts = planned.timeouts.clone();
        return outcome(state, &observed, diagnostics);
    }
    let mut values = change.planned.clone();
    state::set_observed(&mut values, &desired, &observed);
    set_applied(&mut values, &desired, &change.prior);
    if let Some(name) = state::changed_output(&change.planned, &values) {
        // Core would report the difference as a bug in the provider.
        diagnostics
            .error(
                Path::NONE,
                format!("{}: the infrastructure changed since the plan", display_name(&desired)),
                format!(
                    "{name} differs from its planned value. Completed steps are saved in the \
                     state."
                ),
            )
            .hint("Run plan again, review the new plan, and apply it.");
        return unchanged(observed.store(), diagnostics);
    }
    outcome(values, &observed, diagnostics)
}
