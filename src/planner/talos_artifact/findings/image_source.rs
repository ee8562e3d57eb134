//! Where the bytes come from that other steps need.

use super::{Finding, Wait};
use crate::{
    facts::Fact,
    talos_artifact::{
        desired::{Desired, Source},
        imager::ImagerOutput,
        observed::Observed,
        step::{Origin, Step},
    },
};

/// Brings the bytes that other steps need, or takes these steps away.
pub(super) fn supply(desired: &Desired, observed: &Observed, found: &mut Vec<Finding>) {
    let steps = || found.iter().flat_map(|finding| &finding.steps);
    let needs_bytes = |step: &Step| {
        matches!(
            step,
            Step::Upload { .. } | Step::WriteLocal { .. } | Step::PublishArtifact { .. }
        )
    };
    let needs_hash = |step: &Step| {
        matches!(
            step,
            Step::DownloadByNode { .. } | Step::AdoptFile(_) | Step::AdoptLocal { .. }
        )
    };
    // The hash is an output, also where nothing is put anywhere: a factory does not tell it.
    let is_refused = found.iter().any(|finding| finding.refusal.is_some());
    let is_factory = matches!(desired.source, Source::Factory { .. });
    let is_wanted = desired.has_image() && is_factory && !is_refused;
    let wanted = observed.bytes(desired).map(|bytes| bytes.sha256);
    let is_at_hand = observed.at_hand.is_some() && observed.at_hand == wanted;
    let is_needed = (steps().any(needs_bytes) && !is_at_hand)
        || ((is_wanted || steps().any(needs_hash)) && wanted.is_none());
    if !is_needed {
        return;
    }
    match origin(desired, observed) {
        Ok(step) => found.insert(0, Finding::step(step)),
        Err(waits) => {
            for finding in found.iter_mut() {
                finding
                    .steps
                    .retain(|step| !needs_bytes(step) && !needs_hash(step));
            }
            found.insert(0, waits.into());
        }
    }
}

/// Where the image is fetched, or what is waited for.
fn origin(desired: &Desired, observed: &Observed) -> Result<Step, Wait> {
    let fetch = |origin| Step::FetchImage {
        origin,
        keeps_bytes: desired.keeps_bytes(),
    };
    if let Some(origin) = in_local_file(desired, observed) {
        return Ok(fetch(origin));
    }
    match &desired.source {
        Source::Copy(_) => Ok(fetch(Origin::Handle)),
        Source::Factory { url, id, .. } => match in_registry(desired, observed) {
            Ok(Some(origin)) => Ok(fetch(origin)),
            // Ours lie there, or unknown bytes do.
            Err(waits) if observed.recorded.has_artifact(desired) => Err(waits),
            Err(waits) if observed.bytes(desired).is_none() => Err(waits),
            _ => match observed.schematic(url, id) {
                Some(Fact::Unknown(why)) => Err(Wait::new(
                    &["factory_url"],
                    format!("the factory {} does not answer: {why}", url.as_str()),
                )),
                _ => Ok(fetch(Origin::Factory(
                    desired.image_url().unwrap_or_default(),
                ))),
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

/// A recorded local file that still holds the image. It saves a download or a second, different build.
fn in_local_file(desired: &Desired, observed: &Observed) -> Option<Origin> {
    let image = observed.bytes(desired)?;
    let mut paths = observed.recorded.local.iter().map(|local| &local.path);
    let path = paths.find(|path| {
        matches!(observed.local.get(*path), Some(Fact::Known(Some(seen))) if seen.matches(&image))
    })?;
    Some(Origin::Path(path.clone()))
}

/// The artifact in the registry with the bytes that are wanted; an error if it may be there.
fn in_registry(desired: &Desired, observed: &Observed) -> Result<Option<Origin>, Wait> {
    let Some(place) = &desired.artifact else {
        return Ok(None);
    };
    let wanted = observed.bytes(desired);
    let is_wanted = |sha256: Option<&String>| {
        let bytes = wanted.as_ref();
        bytes.is_none_or(|bytes| sha256.is_none_or(|sha256| *sha256 == bytes.sha256))
    };
    if let Some(seen) = observed.artifact(desired)
        && is_wanted(seen.sha256.as_ref())
    {
        let reference = format!("{}@{}", place.repository, seen.digest);
        return Ok(Some(Origin::Artifact(reference)));
    }
    if let Some(recorded) = observed.recorded.tag(place)
        && recorded.content == desired.content()
    {
        let reference = format!("{}@{}", place.repository, recorded.digest);
        if observed.kept.contains(&reference) {
            return Ok(Some(Origin::Artifact(reference)));
        }
    }
    match observed.tags.get(&place.to_string()) {
        Some(Fact::Unknown(why)) => Err(Wait::new(
            &["artifact_repository"],
            format!("the registry of {place} does not answer, and the image may be there: {why}"),
        )),
        _ => Ok(None),
    }
}
