//! What the imager makes.

use planner::talos_artifact::{Done, ImagerOutput, Source};
use tokio::time::Instant;

use super::{ArtifactWork, bytes};
use crate::talos_artifact::error::Fault;

impl ArtifactWork<'_> {
    /// Runs the imager, unless a former run did that could not put the result in its place.
    pub(super) async fn build(&self, output: ImagerOutput, platform: &str) -> Result<Done, Fault> {
        let Source::Imager(inputs) = &self.desired.source else {
            return Err(Fault::Wait("only the imager builds".to_owned()));
        };
        let builder = self.builder.as_ref().ok_or_else(|| Fault::Refused {
            why: "there is no host to build on".to_owned(),
            hint: "give the resource a builder block.".to_owned(),
            place: Some("builder"),
        })?;
        let is_installer = output == ImagerOutput::Installer;
        let content = self.desired.installer_content().filter(|_| is_installer);
        let slot = match &content {
            Some(content) => self.lock(content).await?,
            None => self.slot().await?,
        };
        let fetched = if let Some(found) = slot.found().await {
            found
        } else {
            let to = slot.unfinished();
            let limit = self.deadline.saturating_duration_since(Instant::now());
            let made = builder.build(inputs, output, platform, limit, &to);
            let (fetched, is_packed) = made.await?;
            slot.finish(fetched, is_packed).await?
        };
        let done = Done {
            is_changed: true,
            ..Done::default()
        };
        if is_installer {
            *self.installer.lock().await = Some(slot);
            self.last().installer_at_hand = content;
            return Ok(done);
        }
        let image = bytes(&fetched);
        self.keep(slot, &image).await;
        Ok(Done {
            bytes: Some(image),
            ..done
        })
    }
}
