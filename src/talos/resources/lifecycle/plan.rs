//! Plans a create or an update, and runs the plan-time checks.

use std::{sync::Arc, time::Duration};

use model::{Path, Problem, Problems, Value};
use runtime::{
    computed,
    config::change_plan,
    diagnostics::{ToProblem, sentence},
    setup::ready,
    values::{self, text},
};
use talos_planner::{
    self as planner_artifact, Desired, FactoryCatalog, Observed, Source, Step, check_catalog,
    check_imported, check_overlay,
};
use tf_plugin::provider::{Change, Plan};

use super::{
    Kind, assigns_own_ids, cluster_error, display_name, import::is_unapplied, server_id, services,
    stored,
};
use crate::{
    builder::Builder,
    claims::{Place, locations},
    config,
    context::{Context, Setup},
    copy,
    factory::Factory,
    observe::{self, Depth},
    schema,
    services::Services,
    state,
};

/// How long a plan waits for the build host, whose container engine may be busy with another image.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) async fn plan(kind: Kind, setup: &Setup, change: Change) -> Plan {
    let mut diagnostics = Problems::new();
    let mut planned = change.planned;
    let services = services(setup);
    let server_id = server_id(kind, &planned, &change.prior, services);
    let has_server_id = server_id.is_some();
    let read = kind.config(&planned, services, server_id, &mut diagnostics);
    let mut diagnostics = diagnostics.errors();
    let is_id_unknown = read
        .desired
        .as_ref()
        .is_some_and(|desired| assigns_own_ids(services, desired) && !has_server_id);
    if change.prior.is_null() {
        plan_creation(
            kind,
            setup,
            &mut planned,
            &read,
            is_id_unknown,
            &mut diagnostics,
        )
        .await;
    } else {
        let before = (&change.prior, &change.private[..]);
        plan_update(
            kind,
            setup,
            before,
            &mut planned,
            &read,
            is_id_unknown,
            &mut diagnostics,
        )
        .await;
    }
    Plan {
        planned,
        private: change.private,
        identity: Value::Null,
        diagnostics,
    }
}

/// Marks all attributes that the apply determines as unknown.
fn mark_unknown(kind: Kind, planned: &mut Value) {
    computed::unknown(planned, &schema::KNOWN_AFTER_APPLY[1..]);
    computed::unknown(planned, &["change_plan", "status"]);
    match kind {
        Kind::Artifact => computed::unknown(planned, &state::FROM_ID),
        Kind::Copy => computed::unknown(planned, &copy::FROM_SOURCE),
    }
}

async fn plan_creation(
    kind: Kind,
    setup: &Setup,
    planned: &mut Value,
    read: &config::Read,
    is_id_unknown: bool,
    diagnostics: &mut Problems,
) {
    mark_unknown(kind, planned);
    computed::unknown(planned, &["id"]);
    planned.set("drift", Value::List(Vec::new()));
    let Some(desired) = &read.desired else { return };
    let nothing = Observed::default();
    let planned_steps = planner_artifact::plan(desired, &nothing).steps;
    if !is_id_unknown {
        state::set_planned(planned, kind, desired, &nothing, &planned_steps);
        state::set_apply_time_outputs(planned, kind, desired, &nothing);
        if !has_unknown_source(kind, planned) {
            let sentences = planner_artifact::sentences(&planned_steps);
            change_plan::announce(planned, &Value::Null, sentences);
        }
    }
    diagnostics.extend(overlay_errors(desired));
    let Ok(context) = ready(setup) else { return };
    if let Some(config) = &read.config {
        diagnostics.extend(check_factory(&context.services, config, desired).await);
    }
    let actual = observe::all(&context, desired, &nothing, Depth::Plan).await;
    report_blockers(desired, &actual, is_id_unknown, diagnostics);
    let steps = planner_artifact::plan(desired, &actual).steps;
    diagnostics.extend(build_host(&context, read, &steps).await);
    diagnostics.extend(claim_files(&context, &creation_owner(desired), desired, &actual).await);
}

async fn plan_update(
    kind: Kind,
    setup: &Setup,
    (prior, private): (&Value, &[u8]),
    planned: &mut Value,
    read: &config::Read,
    is_id_unknown: bool,
    diagnostics: &mut Problems,
) {
    planned.set("drift", Value::List(Vec::new()));
    let (Some(desired), false) = (&read.desired, is_id_unknown) else {
        mark_unknown(kind, planned);
        return;
    };
    let observed = match stored(private) {
        Ok(observed) => observed,
        Err(too_new) => return diagnostics.extend(too_new),
    };
    if is_unapplied(prior) {
        let mut problems = Problems::default();
        check_imported(desired, &observed, &mut problems);
        diagnostics.extend(problems);
    }
    if let Ok(context) = ready(setup) {
        let id = text(prior, "id").unwrap_or_default();
        diagnostics.extend(claim_files(&context, &id, desired, &observed).await);
    }
    let plan = planner_artifact::plan(desired, &observed);
    state::set_planned(planned, kind, desired, &observed, &plan.steps);
    let has_drift = !values::texts(prior, "drift").is_empty();
    // A node that is added to a shared storage needs no step, but the apply must observe it.
    let is_unobserved = |observation: &planner_artifact::Query| {
        let fact = observed.storage(&observation.storage, &observation.node);
        fact.is_none()
    };
    let has_new_places = planned.get("proxmox") != prior.get("proxmox")
        && planner_artifact::queries(desired, &observed)
            .iter()
            .any(is_unobserved);
    if plan.steps.is_empty() && !has_drift && !has_new_places {
        // A configuration change can change the status without any step, for example when an
        // unreachable node is removed.
        if *planned != *prior {
            computed::unknown(planned, &["status"]);
            state::set_apply_time_outputs(planned, kind, desired, &observed);
        }
        report_blockers(desired, &observed, false, diagnostics);
        return;
    }
    if has_unknown_source(kind, planned) {
        computed::unknown(planned, &["change_plan"]);
    } else {
        let sentences = planner_artifact::sentences(&plan.steps);
        change_plan::list_steps(&display_name(desired), &sentences, diagnostics);
        change_plan::announce(planned, prior, sentences);
    }
    computed::unknown(planned, &["status"]);
    state::set_apply_time_outputs(planned, kind, desired, &observed);
    let is_other_content = observed
        .recorded
        .image
        .as_ref()
        .is_none_or(|image| image.content != desired.content());
    if is_other_content {
        diagnostics.extend(overlay_errors(desired));
    }
    if let (Setup::Ready(context), Some(config), true) = (setup, &read.config, is_other_content) {
        diagnostics.extend(check_factory(&context.services, config, desired).await);
    }
    // The refresh observed only the previous destinations, so check the new ones now.
    let actual = match ready(setup) {
        Ok(context) => observe::all(&context, desired, &observed, Depth::Plan).await,
        Err(_) => observed,
    };
    report_blockers(desired, &actual, false, diagnostics);
    if let Setup::Ready(context) = setup {
        diagnostics.extend(build_host(context, read, &plan.steps).await);
    }
}

/// Warns if a build is planned and the build host is not ready. This is not an error, because the
/// host may be created or repaired before the apply.
async fn build_host(context: &Arc<Context>, read: &config::Read, steps: &[Step]) -> Problems {
    let builds = |step: &Step| matches!(step, Step::Build { .. });
    let (Some(desired), Some(host), true) =
        (&read.desired, &read.builder, steps.iter().any(builds))
    else {
        return Problems::new();
    };
    let builder = match Builder::new(context, host.clone()) {
        Ok(builder) => builder,
        Err(diagnostics) => return diagnostics,
    };
    let mut diagnostics = Problems::new();
    let summary = format!(
        "{}: build host {} is not ready",
        display_name(desired),
        builder.host()
    );
    match tokio::time::timeout(PROBE_TIMEOUT, builder.probe()).await {
        Ok(Ok(())) => {}
        Ok(Err(fault)) => {
            let mut warning = fault.problem(summary);
            warning.severity = model::Severity::Warning;
            diagnostics.push(warning);
        }
        Err(_) => {
            let detail = format!(
                "The host did not respond within {} s.",
                PROBE_TIMEOUT.as_secs()
            );
            let place = Path::attribute("builder").member("host");
            diagnostics.push(Problem::warning(summary, detail).at(place));
        }
    }
    diagnostics
}

/// The claim owner for a resource that has no ID yet. New resources with the same content may share
/// files.
pub(super) fn creation_owner(desired: &Desired) -> String {
    format!("new {}", desired.content())
}

/// Claims the desired file locations. Fails if another resource of this run claims one of them for
/// different content, because the two would keep overwriting or adopting each other's file.
pub(super) async fn claim_files(
    context: &Context,
    owner: &str,
    desired: &Desired,
    actual: &Observed,
) -> Problems {
    let expected = locations(desired, actual);
    let conflict = context
        .claims
        .claim(owner, &desired.content(), expected)
        .await;
    let (attribute, file) = match conflict {
        None => return Problems::new(),
        Some(Place::Volume(file)) => ("file_name", format!("{}:{}", file.storage, file.volume)),
        Some(Place::Local(path)) => ("local_file", path),
    };
    Problem::error(
        "Two resources write the same file",
        format!(
            "Another talos_artifact or talos_artifact_copy in this configuration writes \
             different content to {file}."
        ),
    )
    .with_hint(format!("Change {attribute} in one of them."))
    .at(Path::attribute(attribute))
    .into()
}

/// Whether part of a copy's source is unknown until apply.
fn has_unknown_source(kind: Kind, planned: &Value) -> bool {
    kind == Kind::Copy && !planned.get("source").is_wholly_known()
}

/// Reports blockers. Problems that the user must resolve are errors. Outages are warnings, because
/// they may end before the apply.
fn report_blockers(
    desired: &Desired,
    actual: &Observed,
    is_id_unknown: bool,
    diagnostics: &mut Problems,
) {
    if let Some(error) = cluster_error(actual) {
        diagnostics.push(error);
        return;
    }
    let plan = planner_artifact::plan(desired, actual);
    if !is_id_unknown {
        diagnostics.extend(Problems(plan.refusals));
        diagnostics.extend(Problems(plan.warnings));
    }
    for wait in plan.waits {
        diagnostics.push(
            Problem::warning(
                format!(
                    "{}: a required service is unreachable",
                    display_name(desired)
                ),
                sentence(&wait.reason),
            )
            .at(wait.place),
        );
    }
}

fn overlay_errors(desired: &Desired) -> Problems {
    let mut problems = Problems::default();
    check_overlay(desired, &mut problems);
    problems
}

/// Checks the version, extensions and overlay against what the factory offers.
async fn check_factory(
    services: &Services,
    config: &talos_planner::Config,
    desired: &Desired,
) -> Problems {
    let Source::Factory { url, schematic, .. } = &desired.source else {
        return Problems::new();
    };
    let version = desired.variant.version.to_string();
    let factory = || Factory::new(&services.factory_at(Some(url)));
    let versions = observe::try_observe(async { Ok(factory()?.versions().await?) }).await;
    let is_offered = versions
        .known()
        .is_some_and(|versions| versions.contains(&version));
    let extensions = if is_offered && !schematic.extensions.is_empty() {
        let names = async { Ok(factory()?.extensions(&version).await?) };
        Some(observe::try_observe(names).await)
    } else {
        None
    };
    let overlays = if is_offered && !schematic.overlay.name.is_empty() {
        let names = async { Ok(factory()?.overlays(&version).await?) };
        Some(observe::try_observe(names).await)
    } else {
        None
    };
    let catalog = FactoryCatalog {
        versions,
        extensions,
        overlays,
    };
    let mut problems = Problems::default();
    check_catalog(config, desired, &catalog, &mut problems);
    problems
}
