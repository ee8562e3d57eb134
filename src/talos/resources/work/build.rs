//! The build step.

use talos_planner::{Config, ImagerOutput, Source, StepOutcome};
use tokio::time::Instant;

use super::{ArtifactWork, bytes};
use crate::error::ArtifactError;

impl ArtifactWork<'_> {
    /// Runs the imager, unless an earlier run left its output in the cache.
    pub(super) async fn build(
        &self,
        output: ImagerOutput,
        platform: &str,
    ) -> Result<StepOutcome, ArtifactError> {
        let Source::Imager(inputs) = &self.desired.source else {
            return Err(ArtifactError::Wait("a build requires mode imager".to_owned()));
        };
        let builder = self.builder.as_ref().ok_or_else(|| ArtifactError::Refused {
            reason: "no build host is configured".to_owned(),
            hint: "add a builder block to the resource.".to_owned(),
            place: Some(Config::BUILDER),
        })?;
        let is_installer = output == ImagerOutput::Installer;
        let content = if is_installer { self.desired.installer_content() } else { None };
        let entry = match &content {
            Some(content) => self.lock(content).await?,
            None => self.take_image_entry().await?,
        };
        let fetched = if let Some(found) = entry.cached().await {
            found
        } else {
            let to = entry.partial_path();
            let directory = to.parent().unwrap_or(&to);
            let images = Box::pin(self.private_images(inputs, output, directory)).await?;
            let inputs = &Box::pin(builder.stage(inputs, images.layouts)).await?;
            let limit = self.deadline.saturating_duration_since(Instant::now());
            let build = builder.build(inputs, output, platform, limit, &to);
            let (fetched, is_compressed) = match build.await {
                Err(error) if !images.undelivered.is_empty() => {
                    let undelivered = images.undelivered;
                    return Err(ArtifactError::Build { error: Box::new(error), undelivered });
                }
                result => result?,
            };
            entry.finish(fetched, is_compressed).await?
        };
        let done = StepOutcome { is_changed: true, ..StepOutcome::default() };
        if is_installer {
            *self.installer_entry.lock().await = Some(entry);
            self.observed().cached_installer = content;
            return Ok(done);
        }
        let image = bytes(&fetched);
        self.hold_image_entry(entry, &image).await;
        Ok(StepOutcome { bytes: Some(image), ..done })
    }
}
