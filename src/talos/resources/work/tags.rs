//! Steps for the registry tags of the installer and of the OCI artifact.

use std::time::Duration;

use model::Diagnostic;
use registry::{Artifact, Image, Outcome, Pushed, Reference};
use runtime::{diagnostics::sentence, progress::Progress};
use talos_planner::{Source, StepOutcome, Tagged};
use tokio::time::sleep;

use super::{ArtifactWork, listener};
use crate::{
    cache::LockedImage,
    error::ArtifactError,
    observe::{self, reference},
    publish,
};

/// How long another run that has also decided to write the tag may take to do so.
const CONCURRENT_WRITE_WINDOW: Duration = Duration::from_secs(2);

impl ArtifactWork<'_> {
    /// Resolves the digest of the factory's installer. No other step needs it, so a failure is only
    /// a warning.
    pub(super) async fn resolve_installer_digest(
        &self,
        from: &str,
    ) -> Result<StepOutcome, ArtifactError> {
        let digest = observe::digest(self.context.services.registries(), from).await;
        let reason = match digest {
            Ok(Some(digest)) => {
                return Ok(StepOutcome {
                    is_changed: true,
                    digest: Some(digest),
                    ..StepOutcome::default()
                });
            }
            Ok(None) => format!("{from} does not exist"),
            Err(fault) => fault.line(),
        };
        self.warn(Diagnostic::warning(
            "Cannot resolve the installer digest",
            format!(
                "{} installer_image still refers to the installer by tag. installer_image_digest \
                 is null until the artifact changes or is replaced.",
                sentence(&reason)
            ),
        ));
        Ok(StepOutcome::default())
    }

    pub(super) async fn push_installer(
        &self,
        place: &Tagged,
        replaces: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let path = {
            let entry = self.installer_entry.lock().await;
            let entry = entry.as_ref().map(LockedImage::image);
            entry.ok_or_else(|| {
                ArtifactError::Wait("the installer is not on this machine".to_owned())
            })?
        };
        let registries = self.context.services.registries()?;
        let content = self.desired.installer_content().unwrap_or_default();
        let annotations = publish::annotations(&content);
        let image = Image::open(&path).await?.with_annotations(annotations);
        let progress = listener(Progress::bytes(format!("pushing {place}")));
        let to = reference(&place.to_string())?;
        // Even with `overwrite_tag`, a tag that has appeared since the last observation may hold a
        // concurrent build.
        let pushed = registries.push(&image, &to, replaces, &progress).await;
        self.after_push(&to, pushed).await
    }

    pub(super) async fn copy_installer(
        &self,
        from: &str,
        place: &Tagged,
        replaces: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let registries = self.context.services.registries()?;
        let progress = listener(Progress::bytes(format!("copying {from} to {place}")));
        let from = reference(from)?;
        let to = reference(&place.to_string())?;
        let pushed = registries.copy(&from, &to, replaces, &progress).await?;
        Ok(push_outcome(&pushed))
    }

    pub(super) async fn publish(
        &self,
        place: &Tagged,
        replaces: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let registries = self.context.services.registries()?;
        let expected = self.bytes()?;
        let content = self.desired.content();
        let digest = format!("sha256:{}", expected.sha256);
        let artifact = Artifact {
            path: self.image_path().await?,
            known: digest.parse().ok().map(|digest| (digest, expected.size_bytes)),
            artifact_type: publish::ARTIFACT_TYPE.to_owned(),
            media_type: publish::LAYER_MEDIA_TYPE.to_owned(),
            // Use the canonical name, not `file_name`, so that the same image gives the same
            // artifact.
            file_name: self.desired.variant.fetched_name(self.desired.format),
            annotations: publish::annotations(&content),
        };
        let progress = listener(Progress::bytes(format!("pushing the image to {place}")));
        let to = reference(&place.to_string())?;
        let pushed = registries.push_artifact(&artifact, &to, replaces, &progress).await;
        self.after_push(&to, pushed).await
    }

    /// Converts the result of a push. If the tag holds the image of another run, nothing is
    /// recorded, and the next observation compares the two images.
    async fn after_push(
        &self,
        to: &Reference,
        pushed: Result<Pushed, registry::Error>,
    ) -> Result<StepOutcome, ArtifactError> {
        let pushed = match pushed {
            Err(registry::Error::OtherContent { .. }) => return Ok(StepOutcome::default()),
            pushed => pushed?,
        };
        // Only the imager gives different bytes for the same inputs.
        if pushed.outcome != Outcome::Adopted && matches!(self.desired.source, Source::Imager(_)) {
            sleep(CONCURRENT_WRITE_WINDOW).await;
            let registries = self.context.services.registries();
            let found = observe::digest(registries, &to.to_string()).await;
            if matches!(found, Ok(Some(digest)) if digest != pushed.digest.to_string()) {
                return Ok(StepOutcome::default());
            }
        }
        Ok(push_outcome(&pushed))
    }

    pub(super) async fn restore_tag(
        &self,
        place: &Tagged,
        digest: &str,
    ) -> Result<StepOutcome, ArtifactError> {
        let registries = self.context.services.registries()?;
        let from = reference(&format!("{}@{digest}", place.repository))?;
        let to = reference(&place.to_string())?;
        let progress = registry::Progress::silent();
        let pushed = registries.copy(&from, &to, true, &progress).await?;
        Ok(push_outcome(&pushed))
    }
}

fn push_outcome(pushed: &Pushed) -> StepOutcome {
    StepOutcome {
        is_changed: pushed.outcome != Outcome::Adopted,
        digest: Some(pushed.digest.to_string()),
        ..StepOutcome::default()
    }
}
