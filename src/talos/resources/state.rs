//! Computes state attributes from the desired and the observed state.

use model::{Attr, Model, Value};
use planning::config::reports::Reports;
use runtime::computed;
use talos_planner::{Desired, ImagerOutput, Observed, Source, Step, drift, status};

use super::resource_type::ResourceType;

/// Sets the outputs that are known before `steps` are applied.
pub(super) fn set_planned(
    state: &mut impl ResourceType,
    desired: &Desired,
    observed: &Observed,
    steps: &[Step],
) {
    set_outputs(state, desired, observed);
    let pushes = steps.iter().any(|step| {
        matches!(
            step,
            Step::PushInstaller { .. }
                | Step::CopyInstaller { .. }
                | Step::ResolveInstallerDigest { .. }
                | Step::AdoptTag { .. }
        )
    });
    if pushes {
        mark_digest_unknown(state);
    }
    // A rebuild produces different bytes than the recorded build. Without an artifact repository,
    // the new build replaces the recorded one, so its checksum is unknown until apply.
    let builds_image = |step: &Step| {
        matches!(
            step, Step::Build { output, .. } if *output != ImagerOutput::Installer
        )
    };
    if desired.artifact.is_none() && steps.iter().any(builds_image) {
        mark_bytes_unknown(state);
    }
    let publishes = steps
        .iter()
        .any(|step| matches!(step, Step::PublishArtifact { .. } | Step::AdoptTag { .. }));
    if publishes && let Some(image) = state.image_mut() {
        image.oci = Attr::unknown();
    }
}

/// Marks the outputs that only the apply can determine as unknown, after [`set_planned`]. A
/// recorded checksum stays known, because the apply accepts no other build.
pub(super) fn set_apply_time_outputs(
    state: &mut impl ResourceType,
    desired: &Desired,
    observed: &Observed,
) {
    if desired.has_image() && state.common().sha256.is_null() {
        mark_bytes_unknown(state);
    }
    let has_installer =
        !matches!(desired.source, Source::Copy(_)) && desired.installer_image().is_some();
    if has_installer && observed.recorded.installer_digest(desired).is_none() {
        mark_digest_unknown(state);
    }
}

fn mark_bytes_unknown(state: &mut impl ResourceType) {
    let common = state.common_mut();
    common.sha256 = Attr::unknown();
    common.size_bytes = Attr::unknown();
    if let Some(image) = state.image_mut() {
        image.sha256 = Attr::unknown();
        image.size_bytes = Attr::unknown();
    }
}

fn mark_digest_unknown(state: &mut impl ResourceType) {
    state.common_mut().installer_image_digest = Attr::unknown();
    if let Some(image) = state.image_mut() {
        image.installer_image_digest = Attr::unknown();
    }
}

/// Sets the outputs, `drift` and `status` from an observation.
pub(super) fn set_observed(state: &mut impl ResourceType, desired: &Desired, observed: &Observed) {
    set_outputs(state, desired, observed);
    let reports = &mut state.common_mut().reports;
    computed::report(reports, &drift(desired, observed), &status(desired, observed));
}

/// The first output whose applied value differs from its planned value.
#[allow(clippy::disallowed_methods, reason = "the names come from the schema")]
pub(super) fn changed_output<K: ResourceType>(planned: &K, applied: &K) -> Option<&'static str> {
    let planned = planned.to_value();
    let applied = applied.to_value();
    let reports = Reports::block();
    let names = K::block().attributes.into_iter().map(|one| one.name);
    names
        .filter(|name| reports.attribute(name).is_none())
        .find(|name| !matches_plan(planned.get(name), applied.get(name)))
}

/// Whether `applied` equals `planned` wherever `planned` is known.
#[allow(clippy::disallowed_methods, reason = "compares values of any type")]
fn matches_plan(planned: &Value, applied: &Value) -> bool {
    match (planned.as_map(), applied.as_map()) {
        _ if planned.is_unknown() => true,
        (Some(members), Some(_)) if !planned.is_wholly_known() => {
            members.iter().all(|(name, member)| matches_plan(member, applied.get(name)))
        }
        _ => planned == applied,
    }
}

fn set_outputs(state: &mut impl ResourceType, desired: &Desired, observed: &Observed) {
    let common = state.common_mut();
    let bytes = if desired.has_image() { observed.bytes(desired) } else { None };
    common.sha256 = bytes.as_ref().map(|bytes| bytes.sha256.clone()).into();
    common.size_bytes = bytes.and_then(|bytes| i64::try_from(bytes.size_bytes).ok()).into();
    common.talos_image_file_ids = desired.file_ids().into_iter().collect();
    common.talos_image_file_name = desired.has_image().then(|| desired.file_name.clone()).into();
    common.talos_image_id = desired.artifact_id().into();
    state.set_own_outputs(desired, observed);
}
