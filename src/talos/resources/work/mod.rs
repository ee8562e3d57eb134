//! Executes the planner's steps. Makes no decisions of its own.

mod build;
mod fetch;
mod files;
mod local;
mod private_images;
mod tags;

use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use model::{Diagnostic, Diagnostics};
use parking_lot::{Mutex, MutexGuard};
use runtime::{
    executor::{Ensure, Next, Retry, Work},
    progress::Progress,
};
use talos_planner::{
    self as planner_artifact, Bytes, Desired, Observed, Recorded, RecordedFile, Step, StepOutcome,
    VolumeKey,
};
use tokio::{sync::Mutex as AsyncMutex, time::Instant};

use super::{
    builder::Builder,
    cache::{self, Fetched, JournalEntry, LockedImage},
    error::ArtifactError,
    observe::{self, Depth},
};
use crate::context::Context;

/// One apply of an artifact or a copy.
pub(super) struct ArtifactWork<'a> {
    pub(super) context: &'a Arc<Context>,
    /// The resource's `id`.
    id: String,
    pub(super) desired: &'a Desired,
    pub(super) builder: Option<Builder>,
    pub(super) deadline: Instant,
    observed: Mutex<Observed>,

    files_before_run: BTreeSet<VolumeKey>,
    warnings: Mutex<Diagnostics>,
    /// The locked cache entry of the image.
    image_entry: AsyncMutex<Option<LockedImage>>,
    /// The locked cache entry of the installer that the imager built.
    installer_entry: AsyncMutex<Option<LockedImage>>,
    /// Whether this run has already logged that it is waiting for a cache lock.
    has_waited: AtomicBool,
    /// The steps of a destroy, which replace the planner's.
    removal: Option<Vec<Step>>,
    /// The steps of the plan. `None` if there is no plan to enforce, as in a create.
    approved: Option<Vec<Step>>,
}

impl<'a> ArtifactWork<'a> {
    pub(super) fn new(
        context: &'a Arc<Context>,
        id: &str,
        desired: &'a Desired,
        builder: Option<Builder>,
        before: Observed,
        limit: Duration,
    ) -> Self {
        Self {
            context,
            id: id.to_owned(),
            desired,
            builder,
            deadline: Instant::now() + limit,
            files_before_run: before.recorded.files.iter().map(RecordedFile::key).collect(),
            observed: Mutex::new(Observed {
                recorded: Recorded { completed_steps: Some(Vec::new()), ..before.recorded },
                ..before
            }),
            warnings: Mutex::default(),
            image_entry: AsyncMutex::new(None),
            installer_entry: AsyncMutex::new(None),
            has_waited: AtomicBool::new(false),
            removal: None,
            approved: None,
        }
    }

    /// Restricts the run to these steps.
    pub(super) fn approved(mut self, steps: Option<Vec<Step>>) -> Self {
        self.approved = steps;
        self
    }

    /// Runs these removal steps instead of planning.
    pub(super) fn removing(mut self, steps: Vec<Step>) -> Self {
        self.removal = Some(steps);
        self
    }

    fn observed(&self) -> MutexGuard<'_, Observed> {
        self.observed.lock()
    }

    fn warn(&self, diagnostic: Diagnostic) {
        let mut warnings = self.warnings.lock();
        if !warnings.iter().any(|known| *known == diagnostic) {
            warnings.push(diagnostic);
        }
    }

    /// Returns the last observation and the warnings. Clears the cache entries if the apply is
    /// complete.
    pub(super) async fn end(self, is_complete: bool) -> (Observed, Diagnostics) {
        if is_complete {
            let finished = self.finished_uploads();
            let content = self.desired.content();
            let mut entry = self.image_entry.into_inner();
            // A run that only adopted another run's upload has not locked the entry yet.
            if entry.is_none() && cache::has(&content) {
                let taken = LockedImage::lock(&content, &self.context.operator).await;
                entry = taken.ok();
            }
            for entry in [entry, self.installer_entry.into_inner()].into_iter().flatten() {
                entry.clear(&finished);
            }
        }
        let mut observed = self.observed.into_inner();
        observed.cached_image = None;
        observed.cached_installer = None;
        if is_complete {
            observed.unfinished_uploads.clear();
        }
        observed.recorded.reconcile(self.desired, &observed.clone());
        let warnings = self.warnings.into_inner();
        (observed, warnings)
    }

    /// The journal entries of the uploads that this run or an earlier one completed.
    fn finished_uploads(&self) -> BTreeSet<JournalEntry> {
        let observed = self.observed();
        let written = observed.recorded.files.iter().map(RecordedFile::key);
        let files = written.chain(self.files_before_run.iter().cloned());
        let note = |file| JournalEntry { cluster: observed.cluster.clone(), file };
        files.map(note).collect()
    }

    /// Takes the image's cache entry, locking it unless this run already holds it.
    async fn take_image_entry(&self) -> Result<LockedImage, ArtifactError> {
        match self.image_entry.lock().await.take() {
            Some(entry) => Ok(entry),
            None => self.lock(&self.desired.content()).await,
        }
    }

    /// Locks the cache entry for `content`. Logs the current holder once.
    async fn lock(&self, content: &str) -> Result<LockedImage, ArtifactError> {
        let entry = LockedImage::lock(content, &self.context.operator).await;
        if let Err(cache::Error::Busy { by }) = &entry
            && !self.has_waited.swap(true, Ordering::Relaxed)
        {
            tracing::info!("waiting for the image, which is locked by {by}");
        }
        Ok(entry?)
    }

    /// Holds the cache entry for the steps that need the image.
    async fn hold_image_entry(&self, entry: LockedImage, image: &Bytes) {
        *self.image_entry.lock().await = Some(entry);
        self.observed().cached_image = Some(image.sha256.clone());
    }

    fn bytes(&self) -> Result<Bytes, ArtifactError> {
        let observed = self.observed();
        observed
            .bytes(self.desired)
            .ok_or_else(|| ArtifactError::Wait("the checksum of the image is not known".to_owned()))
    }

    /// The path of the cached image.
    async fn image_path(&self) -> Result<PathBuf, ArtifactError> {
        let entry = self.image_entry.lock().await;
        let entry = entry.as_ref();
        entry
            .map(LockedImage::image)
            .ok_or_else(|| ArtifactError::Wait("the image is not on this machine".to_owned()))
    }

    /// Warns that an owned file was handed over to another resource of this run.
    fn warn_handed_over(&self, what: &str) {
        self.warn(Diagnostic::warning(
            format!("{what} was not removed"),
            "Another resource in this configuration uses the file. If that resource adopted it as \
             an existing file, it will not remove it either. Delete the file manually when you no \
             longer need it.",
        ));
    }
}

fn bytes(fetched: &Fetched) -> Bytes {
    Bytes { sha256: fetched.sha256.clone(), size_bytes: fetched.size_bytes }
}

fn listener(progress: Progress) -> registry::Progress {
    registry::Progress::to(move |observed| progress.at(observed.done, Some(observed.total)))
}

/// The removal steps that are still pending.
fn pending_removals(steps: &[Step], recorded: &Recorded) -> Next<Step> {
    let is_left = |step: &&Step| match step {
        Step::RemoveFile { storage, node, volume, .. } => {
            recorded.file(storage, node, volume).is_some()
        }
        Step::RemoveLocal { path } => recorded.local(path).is_some(),
        _ => false,
    };
    let left: Vec<Step> = steps.iter().filter(is_left).cloned().collect();
    Next { wave: left.clone(), left, blocked: Vec::new() }
}

impl Work for ArtifactWork<'_> {
    type Step = Step;
    type Error = ArtifactError;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, ArtifactError>> {
        Box::pin(async move {
            let before = self.observed().clone();
            if let Some(steps) = &self.removal {
                return Ok(pending_removals(steps, &before.recorded));
            }
            let mut observed =
                observe::all(self.context, self.desired, &before, Depth::Apply).await;
            // A file that another resource of this run wrote is adopted like one from an
            // interrupted run.
            let content = self.desired.content();
            observed
                .unfinished_uploads
                .extend(self.context.claims.written_by_others(&self.id, &content));
            let plan = planner_artifact::plan(self.desired, &observed);
            if let Some(approved) = &self.approved
                && let Some(step) = planner_artifact::first_unapproved_step(
                    self.desired,
                    &observed,
                    approved,
                    &plan.steps,
                )
            {
                return Err(ArtifactError::Refused {
                    reason: format!(
                        "the infrastructure changed since the plan, which did not include \
                         \"{step}\""
                    ),
                    hint: "run plan again, review the new plan, and apply it.".to_owned(),
                    place: None,
                });
            }
            *self.observed() = observed;
            for diagnostic in &plan.warnings {
                self.warn(Diagnostic::warning(&*diagnostic.summary, &*diagnostic.detail()));
            }
            Ok(Next {
                wave: planner_artifact::wave(&plan.steps),
                blocked: plan.blocked(),
                left: plan.steps,
            })
        })
    }

    fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<Ensure, ArtifactError>> {
        Box::pin(async move {
            let done = match step {
                Step::EnsureSchematic { .. } => self.ensure_schematic().await?,
                Step::FetchImage { origin, keeps_bytes } => {
                    self.fetch(origin, *keeps_bytes).await?
                }
                Step::Build { output, platform } => self.build(*output, platform).await?,
                Step::AdoptFile(place) => self.adopt(place)?,
                Step::Upload { place, replaces } => self.upload(place, *replaces).await?,
                Step::DownloadByNode { place, replaces } => self.download(place, *replaces).await?,
                Step::PushInstaller { place, replaces } => {
                    self.push_installer(place, *replaces).await?
                }
                Step::CopyInstaller { from, place, replaces } => {
                    self.copy_installer(from, place, *replaces).await?
                }
                Step::PublishArtifact { place, replaces } => self.publish(place, *replaces).await?,
                Step::ResolveInstallerDigest { from } => {
                    self.resolve_installer_digest(from).await?
                }
                Step::AdoptTag { place, .. } => {
                    let is_artifact = self.desired.artifact.as_ref() == Some(place);
                    let bytes =
                        if is_artifact { self.observed().bytes(self.desired) } else { None };
                    StepOutcome { bytes, ..StepOutcome::default() }
                }
                Step::WriteLocal { path } => self.write_local(path).await?,
                Step::AdoptLocal { .. } => {
                    StepOutcome { bytes: Some(self.bytes()?), ..StepOutcome::default() }
                }
                Step::RemoveLocal { path } => self.remove_local(path).await?,
                Step::RestoreTag { place, digest } => self.restore_tag(place, digest).await?,
                Step::RemoveFile { storage, node, volume, .. } => {
                    self.remove_file(storage, node, volume).await?
                }
            };
            let mut observed = self.observed();
            observed.recorded.record(self.desired, step, &done);
            let completed_steps = observed.recorded.completed_steps.get_or_insert_default();
            completed_steps.push(step.to_string());
            // After a removal, the file may have been handed over, and must not be registered
            // again.
            if !matches!(step, Step::RemoveFile { .. } | Step::RemoveLocal { .. }) {
                self.context.claims.register(&self.id, &mut observed.recorded);
            }
            drop(observed);
            Ok(if done.is_changed { Ensure::Updated } else { Ensure::NotNeeded })
        })
    }

    fn lane(&self, step: &Step) -> String {
        step.lane()
    }

    fn retry(&self, error: &ArtifactError) -> Retry {
        match (error, &self.builder) {
            (ArtifactError::Builder(error), Some(builder)) => builder.retry(error),
            _ => error.retry(),
        }
    }

    fn is_interruptible(&self, _: &Step) -> bool {
        // An interrupted step either had no effect or is detected by the next observation.
        true
    }
}
