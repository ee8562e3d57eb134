//! Steps for `local_file`.

use std::io::ErrorKind;

use model::Diagnostic;
use talos_planner::{MODIFIED_FILE, StepOutcome};

use super::ArtifactWork;
use crate::{cache, claims::Place, error::ArtifactError, local_file};

impl ArtifactWork<'_> {
    pub(super) async fn write_local(&self, path: &str) -> Result<StepOutcome, ArtifactError> {
        local_file::write(self.image().await?, path).await?;
        Ok(StepOutcome { is_changed: true, bytes: Some(self.bytes()?), ..StepOutcome::default() })
    }

    /// Removes the file unless it is still in use or no longer the one that this resource wrote.
    pub(super) async fn remove_local(&self, path: &str) -> Result<StepOutcome, ArtifactError> {
        let _removing = self.context.claims.removing().await;
        let place = Place::Local(path.to_owned());
        if self.context.claims.release(&self.id, &place) {
            self.warn_handed_over(path);
            return Ok(StepOutcome::default());
        }
        // A new spelling of the path, such as an absolute for a relative one: the file and its
        // ownership stay.
        if self.removal.is_none()
            && let Some(configured) = &self.desired.local_file
            && local_file::is_same_file(path, configured)
        {
            let mut last = self.last();
            for local in &mut last.recorded.local {
                local.is_owned |= local.path == *configured;
            }
            return Ok(StepOutcome::default());
        }
        let written = self.last().recorded.local(path).cloned();
        let Some(found) = local_file::sha256(path).await? else {
            return Ok(StepOutcome::default());
        };
        if written.is_none_or(|written| written.bytes.sha256 != found) {
            self.warn(Diagnostic::warning(
                MODIFIED_FILE,
                format!(
                    "{path} is no longer the file that this resource wrote, so it was not removed."
                ),
            ));
            return Ok(StepOutcome::default());
        }
        match tokio::fs::remove_file(path).await {
            Err(source) if source.kind() != ErrorKind::NotFound => {
                let path = path.into();
                Err(cache::Error::Local { path, source }.into())
            }
            removed => Ok(StepOutcome { is_changed: removed.is_ok(), ..StepOutcome::default() }),
        }
    }
}
