//! Chooses where to get the image when other steps need it.

use planning::fact::Fact;

use super::{Finding, Wait};
use crate::{
    config::Config,
    desired::{Desired, Source},
    imager::ImagerOutput,
    observed::Observed,
    step::{Origin, Step},
};

/// Adds a fetch or build step if other steps need the image. If no source is reachable, drops those
/// steps instead.
pub(super) fn obtain_image(desired: &Desired, observed: &Observed, found: &mut Vec<Finding>) {
    let steps = || found.iter().flat_map(|finding| &finding.steps);
    let needs_bytes = |step: &Step| {
        matches!(step, Step::Upload { .. } | Step::WriteLocal { .. } | Step::PublishArtifact { .. })
    };
    let needs_hash = |step: &Step| {
        matches!(step, Step::DownloadByNode { .. } | Step::AdoptFile(_) | Step::AdoptLocal { .. })
    };
    // The checksum is an output even without a destination, and the factory does not report it.
    let is_refused = found.iter().any(|finding| finding.refusal.is_some());
    let is_factory = matches!(desired.source, Source::Factory { .. });
    let is_expected = desired.has_image() && is_factory && !is_refused;
    let expected = observed.bytes(desired).map(|bytes| bytes.sha256);
    let is_cached = observed.cached_image.is_some() && observed.cached_image == expected;
    let is_needed = (steps().any(needs_bytes) && !is_cached)
        || ((is_expected || steps().any(needs_hash)) && expected.is_none());
    if !is_needed {
        return;
    }
    match obtain_step(desired, observed) {
        Ok(step) => found.insert(0, Finding::step(step)),
        Err(waits) => {
            for finding in found.iter_mut() {
                finding.steps.retain(|step| !needs_bytes(step) && !needs_hash(step));
            }
            found.insert(0, waits.into());
        }
    }
}

/// The step that obtains the image, or the outage that prevents it.
fn obtain_step(desired: &Desired, observed: &Observed) -> Result<Step, Wait> {
    let fetch = |origin| Step::FetchImage { origin, keeps_bytes: desired.keeps_bytes() };
    if let Some(origin) = in_local_file(desired, observed) {
        return Ok(fetch(origin));
    }
    match &desired.source {
        Source::Copy(_) => Ok(fetch(Origin::Handle)),
        Source::Factory { url, id, .. } => match in_registry(desired, observed) {
            Ok(Some(origin)) => Ok(fetch(origin)),
            // The registry holds the recorded build, or may hold one whose checksum is unknown.
            Err(waits) if observed.recorded.has_artifact(desired) => Err(waits),
            Err(waits) if observed.bytes(desired).is_none() => Err(waits),
            _ => match observed.schematic(url, id) {
                Some(Fact::Unknown(reason)) => Err(Wait::new(
                    Config::FACTORY_URL,
                    format!("the Image Factory {} is unreachable: {reason}", url.as_str()),
                )),
                _ => Ok(fetch(Origin::Factory(desired.image_url().unwrap_or_default()))),
            },
        },
        Source::Imager(_) => {
            let origin = in_registry(desired, observed)?;
            Ok(origin.map_or_else(
                || Step::Build {
                    output: desired.imager_output().unwrap_or(ImagerOutput::Iso),
                    platform: desired.variant.platform.clone(),
                },
                fetch,
            ))
        }
    }
}

/// A recorded local file that still holds the image. It saves a download or a second, different
/// build.
fn in_local_file(desired: &Desired, observed: &Observed) -> Option<Origin> {
    let image = observed.bytes(desired)?;
    let mut paths = observed.recorded.local.iter().map(|local| &local.path);
    let path = paths.find(|path| {
        matches!(
            observed.local.get(*path), Some(Fact::Known(Some(actual))) if actual.matches(&image)
        )
    })?;
    Some(Origin::Path(path.clone()))
}

/// The OCI artifact with the expected checksum. Fails if the registry is unreachable, because it
/// may hold the image.
fn in_registry(desired: &Desired, observed: &Observed) -> Result<Option<Origin>, Wait> {
    let Some(place) = &desired.artifact else {
        return Ok(None);
    };
    let expected = observed.bytes(desired);
    let is_expected = |sha256: Option<&String>| {
        let bytes = expected.as_ref();
        bytes.is_none_or(|bytes| sha256.is_none_or(|sha256| *sha256 == bytes.sha256))
    };
    if let Some(actual) = observed.artifact(desired)
        && is_expected(actual.sha256.as_ref())
    {
        let reference = format!("{}@{}", place.repository, actual.digest);
        return Ok(Some(Origin::Artifact(reference)));
    }
    if let Some(recorded) = observed.recorded.tag(place)
        && recorded.content == desired.content()
    {
        let reference = format!("{}@{}", place.repository, recorded.digest);
        if observed.existing_manifests.contains(&reference) {
            return Ok(Some(Origin::Artifact(reference)));
        }
    }
    match observed.tags.get(&place.to_string()) {
        Some(Fact::Unknown(reason)) => Err(Wait::new(
            Config::ARTIFACT_REPOSITORY,
            format!(
                "the registry of {place} is unreachable and may already have the image: {reason}"
            ),
        )),
        _ => Ok(None),
    }
}
