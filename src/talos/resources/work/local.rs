//! Steps for `local_file`.

use std::io::ErrorKind;

use model::Diagnostic;
use talos_planner::{MODIFIED_FILE, StepOutcome};

use super::ArtifactWork;
use crate::{cache, claims::Place, error::ArtifactError, local_file};

impl ArtifactWork<'_> {
    pub(super) async fn write_local(&self, path: &str) -> Result<StepOutcome, ArtifactError> {
        local_file::write(self.image_path().await?, path).await?;
        Ok(StepOutcome { is_changed: true, bytes: Some(self.bytes()?), ..StepOutcome::default() })
    }

    /// Removes the file unless it is still in use or no longer the one that this resource wrote.
    pub(super) async fn remove_local(&self, path: &str) -> Result<StepOutcome, ArtifactError> {
        let _removing = self.context.claims.lock_for_removal().await;
        let place = Place::Local(path.to_owned());
        if self.context.claims.release(&self.id, &place) {
            self.warn_handed_over(path);
            return Ok(StepOutcome::default());
        }
        // If `local_file` only spells the same path differently, for example as absolute instead of
        // relative, the file is kept and this resource still owns it.
        if self.removal.is_none()
            && let Some(configured) = &self.desired.local_file
            && local_file::is_same_file(path, configured)
        {
            let mut observed = self.observed();
            for local in &mut observed.recorded.local {
                local.is_owned |= local.path == *configured;
            }
            return Ok(StepOutcome::default());
        }
        let written = self.observed().recorded.local(path).cloned();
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
