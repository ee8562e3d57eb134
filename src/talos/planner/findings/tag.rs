//! Findings about the registry tags of the installer and of the OCI artifact.

use model::Path;
use planning::fact::Fact;

use super::Finding;
use crate::{
    config::{Config, InstallerConfig},
    desired::{Desired, Installer, Source, Tagged},
    file::Bytes,
    imager::ImagerOutput,
    observed::{Observed, ObservedTag},
    step::Step,
};

pub(super) fn artifact(desired: &Desired, observed: &Observed) -> Option<Finding> {
    let place = desired.artifact.as_ref()?;
    let content = desired.content();
    let publish =
        |replaces| Finding::step(Step::PublishArtifact { place: place.clone(), replaces });
    let refuse = |digest: &str| {
        Finding::error(
            Config::ARTIFACT_REPOSITORY,
            "Tag points to a different image",
            format!(
                "{place} points to {digest}, which is not this image. Delete the tag from the \
                 registry, or use another repository."
            ),
        )
    };
    let bytes = observed.bytes(desired);
    let expected = ExpectedTag {
        attribute: Config::ARTIFACT_REPOSITORY.into(),
        place,
        content: &content,
        bytes: bytes.as_ref(),
        overwrites: false,
    };
    compare_tag(observed, expected, publish, refuse)
}

pub(super) fn installer(desired: &Desired, observed: &Observed) -> Option<Finding> {
    let expected = desired.installer.as_ref()?;
    let content = desired.installer_content()?;
    let Installer { place, overwrite_tag, .. } = expected;
    let write = |replaces| match desired.factory_installer() {
        Some(from) => Finding::step(Step::CopyInstaller { from, place: place.clone(), replaces }),
        None => push(expected, observed, &content, replaces),
    };
    let refuse = |digest: &str| {
        Finding::error(
            Config::INSTALLER.member(InstallerConfig::TAG),
            "Tag points to a different image",
            format!(
                "{place} points to a different installer, {digest}. Overwriting the tag would \
                 change what nodes install from it. Choose another tag (the default includes the \
                 image ID), or set overwrite_tag = true."
            ),
        )
    };
    let is_unmanaged = observed.recorded.tag(place).is_none();
    if is_unmanaged
        && desired.factory_installer().is_some()
        && let Some(Fact::Known(Some(actual))) = observed.tags.get(&place.to_string())
    {
        return Some(match &observed.source_installer {
            Some(Fact::Known(digest)) if *digest == actual.digest => adopt(place, actual),
            Some(Fact::Known(_)) if !overwrite_tag => refuse(&actual.digest),
            // The copy step compares digests before it writes.
            _ => write(*overwrite_tag),
        });
    }
    let expected = ExpectedTag {
        attribute: Config::INSTALLER.member(InstallerConfig::REPOSITORY),
        place,
        content: &content,
        bytes: None,
        overwrites: *overwrite_tag,
    };
    compare_tag(observed, expected, write, refuse)
}

/// Resolves the digest of the factory's installer if nodes use that installer directly.
pub(super) fn factory_installer(desired: &Desired, observed: &Observed) -> Option<Finding> {
    if desired.installer.is_some() {
        return None;
    }
    let from = desired.factory_installer()?;
    let recorded = observed.recorded.factory_installer.as_ref();
    let is_resolved = recorded.is_some_and(|known| known.reference == from);
    let fact = match &desired.source {
        Source::Factory { url, id, .. } => observed.schematic(url, id),
        _ => None,
    };
    let is_unreachable = fact.is_some_and(|fact| fact.known().is_none());
    (!is_resolved && !is_unreachable).then(|| Finding::step(Step::ResolveInstallerDigest { from }))
}

/// Pushes the imager's installer, after building it unless it is cached.
fn push(expected: &Installer, observed: &Observed, content: &str, replaces: bool) -> Finding {
    let mut steps = Vec::new();
    if observed.cached_installer.as_deref() != Some(content) {
        steps.push(Step::Build {
            output: ImagerOutput::Installer,
            platform: expected.platform.clone(),
        });
    }
    steps.push(Step::PushInstaller { place: expected.place.clone(), replaces });
    Finding { steps, ..Finding::default() }
}

/// Rejects a tag that holds a different build of the same image, because a pull would return
/// different bytes.
fn other_build_error(place: &Tagged, actual: &ObservedTag, bytes: Option<&Bytes>) -> Finding {
    Finding::error(
        Config::ARTIFACT_REPOSITORY,
        "Tag points to a different build of the image",
        format!(
            "{place} points to {}, a build of the same image with SHA-256 {}, but this resource \
             has {}. To use the registry's build everywhere, apply with -replace=ADDRESS. To keep \
             this build, delete the tag from the registry or use another repository.",
            actual.digest,
            actual.sha256.as_deref().unwrap_or_default(),
            bytes.map_or_default(|bytes| &*bytes.sha256)
        ),
    )
}

/// A configured tag and the content that it should point to.
struct ExpectedTag<'a> {
    /// The attribute at which an unreachable registry is reported.
    attribute: Path,
    place: &'a Tagged,
    content: &'a str,
    bytes: Option<&'a Bytes>,
    overwrites: bool,
}

/// Compares a tag with the record, and decides whether to write, adopt, restore or reject it.
fn compare_tag(
    observed: &Observed,
    expected: ExpectedTag<'_>,
    write: impl Fn(bool) -> Finding,
    refuse: impl Fn(&str) -> Finding,
) -> Option<Finding> {
    let ExpectedTag { attribute, place, content, bytes, overwrites } = expected;
    let recorded = observed.recorded.tag(place);
    let same = recorded.filter(|tag| tag.content == content);
    let actual = match observed.tags.get(&place.to_string()) {
        Some(Fact::Known(actual)) => actual.as_ref(),
        Some(Fact::Unknown(reason)) => {
            let sentence = format!("the registry of {place} is unreachable: {reason}");
            return Some(if same.is_some() {
                Finding::outage(sentence)
            } else {
                Finding::waits(attribute, sentence)
            });
        }
        // The tag was not observed, so trust the record.
        None => {
            return match (same, recorded) {
                (Some(_), _) => None,
                (None, Some(other)) if !overwrites => Some(refuse(&other.digest)),
                (None, other) => Some(write(other.is_some())),
            };
        }
    };
    let exists = |digest: &str| {
        let manifest = format!("{}@{digest}", place.repository);
        observed.existing_manifests.contains(&manifest)
    };
    let restore = |digest: &str| {
        if !exists(digest) {
            return write(actual.is_some());
        }
        Finding::step(Step::RestoreTag { place: place.clone(), digest: digest.to_owned() })
    };
    match (actual, same) {
        (Some(actual), Some(same)) if actual.digest == same.digest => None,
        (Some(actual), Some(same)) => {
            let sentence = format!(
                "tag {place} points to a different image ({} instead of {})",
                actual.digest, same.digest
            );
            let finding = if !exists(&same.digest) && actual.content.as_deref() == Some(content) {
                // The recorded manifest was deleted and another run has rebuilt the image, so reuse
                // that build.
                adopt(place, actual)
            } else if same.is_owned || overwrites {
                restore(&same.digest)
            } else {
                // An adopted tag is moved only if the configuration allows it.
                refuse(&actual.digest)
            };
            Some(finding.with_drift(sentence))
        }
        (None, Some(same)) => {
            Some(restore(&same.digest).with_drift(format!("tag {place} is missing")))
        }
        (Some(actual), None) if actual.content.as_deref() == Some(content) => {
            let is_other_build = bytes
                .zip(actual.sha256.as_ref())
                .is_some_and(|(bytes, sha256)| bytes.sha256 != *sha256);
            if is_other_build {
                return Some(other_build_error(place, actual, bytes));
            }
            Some(adopt(place, actual))
        }
        (Some(actual), None) if !overwrites => Some(refuse(&actual.digest)),
        (actual, None) => Some(write(actual.is_some())),
    }
}

fn adopt(place: &Tagged, actual: &ObservedTag) -> Finding {
    Finding::step(Step::AdoptTag { place: place.clone(), digest: actual.digest.clone() })
}
