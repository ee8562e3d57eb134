//! Plans a create or an update, and runs the plan-time checks.

use std::{sync::Arc, time::Duration};

use model::{Attr, Diagnostic, Diagnostics, Value};
use planning::config::reports::Reports;
use runtime::{
    diagnostics::{ToDiagnostic, sentence},
    setup::ready,
};
use talos_planner::{
    self as planner_artifact, BuilderConfig, Common, Config, Desired, FactoryCatalog, Observed,
    Source, Step, check_catalog, check_imported, check_overlay,
};
use tf_plugin::provider::{Change, Plan};

use super::{
    assigns_own_ids, cluster_error, display_name, factory_inputs, load_observed, server_id,
    services,
};
use crate::{
    builder::Builder,
    claims::{Place, locations},
    context::{Context, Setup},
    factory::Factory,
    observe::{self, Depth},
    resource_type::ResourceType,
    services::Services,
    state,
};

/// How long a plan waits for the build host, whose container engine may be busy with another image.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) async fn plan<K: ResourceType>(setup: &Setup, change: Change<K>) -> Plan<K> {
    let mut diagnostics = Diagnostics::new();
    let is_creation = change.is_creation();
    let mut planned = change.planned;
    let services = services(setup);
    let server_id = server_id(&planned, &change.prior, services);
    let has_server_id = server_id.is_some();
    let desired = planned.desired(&factory_inputs(services, server_id), &mut diagnostics);
    let desired = desired.as_ref();
    let mut diagnostics = diagnostics.errors();
    let is_id_unknown =
        desired.is_some_and(|desired| assigns_own_ids(services, desired) && !has_server_id);
    if is_creation {
        plan_creation(setup, &mut planned, desired, is_id_unknown, &mut diagnostics).await;
    } else {
        let desired = if is_id_unknown { None } else { desired };
        plan_update(setup, &change.prior, &change.private, &mut planned, desired, &mut diagnostics)
            .await;
    }
    Plan { planned, private: change.private, identity: Value::Null, diagnostics }
}

async fn plan_creation<K: ResourceType>(
    setup: &Setup,
    planned: &mut K,
    desired: Option<&Desired>,
    is_id_unknown: bool,
    diagnostics: &mut Diagnostics,
) {
    planned.mark_computed_unknown();
    planned.common_mut().reports.clear_drift();
    let Some(desired) = desired else { return };
    let nothing = Observed::default();
    let planned_steps = planner_artifact::plan(desired, &nothing).steps;
    if !is_id_unknown {
        state::set_planned(planned, desired, &nothing, &planned_steps);
        state::set_apply_time_outputs(planned, desired, &nothing);
        if !planned.has_unknown_source() {
            let sentences = planner_artifact::sentences(&planned_steps);
            planned.common_mut().reports.announce(&Reports::default(), sentences);
        }
    }
    diagnostics.extend(overlay_errors(desired));
    let Ok(context) = ready(setup) else { return };
    if let Some(config) = planned.artifact() {
        diagnostics.extend(check_factory(&context.services, config, desired).await);
    }
    let actual = observe::all(&context, desired, &nothing, Depth::Plan).await;
    report_blockers(desired, &actual, is_id_unknown, diagnostics);
    let steps = planner_artifact::plan(desired, &actual).steps;
    diagnostics.extend(check_build_host(&context, planned, desired, &steps).await);
    diagnostics.extend(claim_files(&context, &creation_owner(desired), desired, &actual).await);
}

async fn plan_update<K: ResourceType>(
    setup: &Setup,
    prior: &K,
    private: &[u8],
    planned: &mut K,
    desired: Option<&Desired>,
    diagnostics: &mut Diagnostics,
) {
    if desired.is_none() {
        planned.mark_computed_unknown();
        planned.common_mut().id = prior.common().id.clone();
    }
    planned.common_mut().reports.clear_drift();
    let Some(desired) = desired else { return };
    let observed = match load_observed(private) {
        Ok(observed) => observed,
        Err(too_new) => return diagnostics.extend(too_new),
    };
    if prior.is_imported_only() {
        let mut found = Diagnostics::default();
        check_imported(desired, &observed, &mut found);
        diagnostics.extend(found);
    }
    if let Ok(context) = ready(setup) {
        let id = prior.common().id.or_default();
        diagnostics.extend(claim_files(&context, &id, desired, &observed).await);
    }
    let plan = planner_artifact::plan(desired, &observed);
    state::set_planned(planned, desired, &observed, &plan.steps);
    let has_drift = prior.common().reports.has_drift();
    // A node that is added to a shared storage needs no step, but the apply must observe it.
    let is_unobserved = |observation: &planner_artifact::Query| {
        let fact = observed.storage(&observation.storage, &observation.node);
        fact.is_none()
    };
    let has_new_places = planned.common().proxmox != prior.common().proxmox
        && planner_artifact::queries(desired, &observed).iter().any(is_unobserved);
    if plan.steps.is_empty() && !has_drift && !has_new_places {
        // A configuration change can change the status without any step, for example when an
        // unreachable node is removed.
        if *planned != *prior {
            planned.common_mut().reports.status = Attr::unknown();
            state::set_apply_time_outputs(planned, desired, &observed);
        }
        report_blockers(desired, &observed, false, diagnostics);
        return;
    }
    if planned.has_unknown_source() {
        planned.common_mut().reports.change_plan = Attr::unknown();
    } else {
        let sentences = planner_artifact::sentences(&plan.steps);
        planned.common_mut().reports.announce(&prior.common().reports, sentences);
    }
    planned.common_mut().reports.status = Attr::unknown();
    state::set_apply_time_outputs(planned, desired, &observed);
    let is_other_content =
        observed.recorded.image.as_ref().is_none_or(|image| image.content != desired.content());
    if is_other_content {
        diagnostics.extend(overlay_errors(desired));
    }
    if is_other_content
        && let Setup::Ready(context) = setup
        && let Some(config) = planned.artifact()
    {
        diagnostics.extend(check_factory(&context.services, config, desired).await);
    }
    // The refresh observed only the previous destinations, so check the new ones now.
    let actual = match ready(setup) {
        Ok(context) => observe::all(&context, desired, &observed, Depth::Plan).await,
        Err(_) => observed,
    };
    report_blockers(desired, &actual, false, diagnostics);
    if let Setup::Ready(context) = setup {
        diagnostics.extend(check_build_host(context, planned, desired, &plan.steps).await);
    }
}

/// Warns if a build is planned and the build host is not ready. This is not an error, because the
/// host may be created or repaired before the apply.
async fn check_build_host(
    context: &Arc<Context>,
    planned: &impl ResourceType,
    desired: &Desired,
    steps: &[Step],
) -> Diagnostics {
    if !steps.iter().any(|step| matches!(step, Step::Build { .. })) {
        return Diagnostics::new();
    }
    let Some(host) = planned.artifact().and_then(|config| config.builder.known()) else {
        return Diagnostics::new();
    };
    let builder = match Builder::new(context, host) {
        Ok(builder) => builder,
        Err(diagnostics) => return diagnostics,
    };
    let mut diagnostics = Diagnostics::new();
    let summary = format!("{}: build host {} is not ready", display_name(desired), builder.host());
    match tokio::time::timeout(PROBE_TIMEOUT, builder.probe()).await {
        Ok(Ok(())) => {}
        Ok(Err(fault)) => {
            let mut warning = fault.diagnostic(summary);
            warning.severity = model::Severity::Warning;
            diagnostics.push(warning);
        }
        Err(_) => {
            let detail = format!("The host did not respond within {} s.", PROBE_TIMEOUT.as_secs());
            let place = Config::BUILDER.member(BuilderConfig::HOST);
            diagnostics.push(Diagnostic::warning(summary, detail).at(place));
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
) -> Diagnostics {
    let expected = locations(desired, actual);
    let conflict = context.claims.claim(owner, &desired.content(), expected).await;
    let (attribute, file) = match conflict {
        None => return Diagnostics::new(),
        Some(Place::Volume(file)) => {
            (Common::FILE_NAME, format!("{}:{}", file.storage, file.volume))
        }
        Some(Place::Local(path)) => (Common::LOCAL_FILE, path),
    };
    Diagnostic::error(
        "Two resources write the same file",
        format!(
            "Another talos_artifact or talos_artifact_copy in this configuration writes different \
             content to {file}."
        ),
    )
    .with_hint(format!("Change {attribute} in one of them."))
    .at(attribute)
    .into()
}

/// Reports what blocks the apply. Whatever the user must resolve is an error. Outages are warnings,
/// because they may end before the apply.
fn report_blockers(
    desired: &Desired,
    actual: &Observed,
    is_id_unknown: bool,
    diagnostics: &mut Diagnostics,
) {
    if let Some(error) = cluster_error(actual) {
        diagnostics.push(error);
        return;
    }
    let plan = planner_artifact::plan(desired, actual);
    if !is_id_unknown {
        diagnostics.extend(Diagnostics(plan.refusals));
        diagnostics.extend(Diagnostics(plan.warnings));
    }
    for wait in plan.waits {
        diagnostics.push(
            Diagnostic::warning(
                format!("{}: a required service is unreachable", display_name(desired)),
                sentence(&wait.reason),
            )
            .at(wait.place),
        );
    }
}

fn overlay_errors(desired: &Desired) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    check_overlay(desired, &mut diagnostics);
    diagnostics
}

/// Checks the version, extensions and overlay against what the factory offers.
async fn check_factory(services: &Services, config: &Config, desired: &Desired) -> Diagnostics {
    let Source::Factory { url, schematic, .. } = &desired.source else {
        return Diagnostics::new();
    };
    let version = desired.variant.version.to_string();
    let factory = || Factory::new(&services.factory_at(Some(url)));
    let versions = observe::try_observe(async { Ok(factory()?.versions().await?) }).await;
    let is_offered = versions.known().is_some_and(|versions| versions.contains(&version));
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
    let catalog = FactoryCatalog { versions, extensions, overlays };
    let mut diagnostics = Diagnostics::default();
    check_catalog(config, desired, &catalog, &mut diagnostics);
    diagnostics
}
