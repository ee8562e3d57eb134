//! Fetches the image to this machine and verifies its checksum.

use std::path::Path;

use runtime::progress::Progress;
use talos_planner::{Config, CopyConfig, Handle, Origin, Source, StepOutcome};

use super::{ArtifactWork, bytes, listener};
use crate::{
    cache::{self, Fetched, LockedImage},
    error::ArtifactError,
    factory::{Factory, Keep},
    local_file,
    observe::reference,
};

impl ArtifactWork<'_> {
    fn factory(&self) -> Result<Factory, ArtifactError> {
        let url = match &self.desired.source {
            Source::Factory { url, .. } => Some(url),
            _ => None,
        };
        Ok(Factory::new(&self.context.services.factory_at(url))?)
    }

    pub(super) async fn ensure_schematic(&self) -> Result<StepOutcome, ArtifactError> {
        let Source::Factory { schematic, id, .. } = &self.desired.source else {
            return Ok(StepOutcome::default());
        };
        let answered = self.factory()?.ensure_schematic(&schematic.canonical()).await?;
        if answered != id.as_str() {
            return Err(ArtifactError::Refused {
                reason: format!(
                    "the factory returned schematic ID {answered}, but the provider computed {id}"
                ),
                hint: "a factory that authenticates its users assigns its own IDs. Set the \
                       credentials in the provider's factory block, and plan again. If the \
                       factory has no authentication, this is a bug in the provider; please \
                       report it with the schematic."
                    .to_owned(),
                place: Some(Config::TALOS_VERSION),
            });
        }
        Ok(StepOutcome::default())
    }

    /// Fetches the image into the cache, unless it is already there. If only the checksum is
    /// needed, a factory's image is not stored.
    pub(super) async fn fetch(
        &self,
        origin: &Origin,
        keeps_bytes: bool,
    ) -> Result<StepOutcome, ArtifactError> {
        let origin = match (&self.desired.source, origin) {
            (Source::Copy(handle), Origin::Handle) => &origin_of(handle).await?,
            _ => origin,
        };
        if !keeps_bytes && let Origin::Factory(url) = origin {
            let fetched = self.hash_url(url).await?;
            return Ok(StepOutcome {
                is_changed: true,
                bytes: Some(bytes(&fetched)),
                ..StepOutcome::default()
            });
        }
        let entry = self.take_image_entry().await?;
        let fetched = match entry.cached().await {
            // A cached image with the wrong checksum may come from a temporary error at the source,
            // so fetch it again.
            Some(found) if self.is_expected(&found) => found,
            _ => self.fetch_into(origin, &entry).await?,
        };
        self.check_build(&fetched, &origin.to_string())?;
        let image = bytes(&fetched);
        self.hold_image_entry(entry, &image).await;
        Ok(StepOutcome { is_changed: true, bytes: Some(image), ..StepOutcome::default() })
    }

    async fn fetch_into(
        &self,
        origin: &Origin,
        entry: &LockedImage,
    ) -> Result<Fetched, ArtifactError> {
        let to = entry.partial_path();
        let progress = Progress::bytes(format!("fetching {}", self.desired.file_name));
        let (fetched, is_compressed) = match origin {
            Origin::Factory(url) => (self.fetch_url(url, &to, &progress).await?, is_zstd(url)),
            Origin::Artifact(text) => (self.fetch_artifact(text, &to, progress).await?, false),
            Origin::Path(path) => (local_file::read(path, to).await?, false),
            Origin::Handle => {
                return Err(ArtifactError::Wait(
                    "only a copy can fetch from a source artifact".to_owned(),
                ));
            }
        };
        Ok(entry.finish(fetched, is_compressed).await?)
    }

    /// Whether `fetched` is the build that all destinations should have.
    fn is_expected(&self, fetched: &Fetched) -> bool {
        let expected = self.observed().bytes(self.desired);
        expected.is_none_or(|expected| expected.sha256 == fetched.sha256)
    }

    /// Fails if the fetched build differs from the expected one, so that destinations never
    /// diverge. An artifact records the new build, and its next plan replaces the image everywhere.
    /// A copy keeps failing until its source has recorded the new build.
    pub(super) fn check_build(&self, fetched: &Fetched, from: &str) -> Result<(), ArtifactError> {
        let mut observed = self.observed();
        let Some(expected) = observed.bytes(self.desired) else {
            return Ok(());
        };
        if expected.sha256 == fetched.sha256 {
            return Ok(());
        }
        let what = match &self.desired.source {
            Source::Copy(_) => {
                return Err(cache::Error::Checksum {
                    place: from.to_owned(),
                    found: fetched.sha256.clone(),
                    expected: expected.sha256,
                }
                .into());
            }
            Source::Factory { id, .. } => format!("the image of schematic {id}"),
            Source::Imager(_) => "the image".to_owned(),
        };
        observed.recorded.record_bytes(self.desired, bytes(fetched));
        Err(ArtifactError::Refused {
            reason: format!(
                "{what} has changed: {from} now has SHA-256 {}, but {} was recorded. Nothing was \
                 written",
                fetched.sha256, expected.sha256
            ),
            hint: "run plan again. The new plan replaces the image at every destination, so that \
                   all of them have the same build."
                .to_owned(),
            place: Some(Config::TALOS_VERSION),
        })
    }

    async fn fetch_url(
        &self,
        url: &str,
        to: &Path,
        progress: &Progress,
    ) -> Result<Fetched, ArtifactError> {
        self.fetch_or_hash(url, Keep::File(to), progress).await
    }

    pub(super) async fn hash_url(&self, url: &str) -> Result<Fetched, ArtifactError> {
        let progress = Progress::bytes(format!("hashing {}", self.desired.file_name));
        let is_compressed = is_zstd(url);
        self.fetch_or_hash(url, Keep::Nothing { is_compressed }, &progress).await
    }

    async fn fetch_or_hash(
        &self,
        url: &str,
        to: Keep<'_>,
        progress: &Progress,
    ) -> Result<Fetched, ArtifactError> {
        let settings = self.context.services.factory_of(url);
        let factory = Factory::new(&settings)?;
        let path = url.strip_prefix(settings.url.as_str()).unwrap_or(url);
        Ok(factory.fetch(path, to, progress).await?)
    }

    async fn fetch_artifact(
        &self,
        text: &str,
        to: &Path,
        progress: Progress,
    ) -> Result<Fetched, ArtifactError> {
        let registries = self.context.services.registries()?;
        let at = reference(text)?;
        let found = registries.find_artifact(&at).await?;
        let Some(found) = found else {
            return Err(ArtifactError::Refused {
                reason: format!("{text} does not exist"),
                hint: "the image was deleted from the registry. Apply the talos_artifact that \
                       publishes it again."
                    .to_owned(),
                place: None,
            });
        };
        let failed = |source| cache::Error::File { path: to.to_owned(), source };
        let mut file = tokio::fs::File::create(to).await.map_err(failed)?;
        let repository = at.repository();
        let listener = listener(progress);
        registries.pull_blob(repository, &found.file, &mut file, &listener).await?;
        tokio::io::AsyncWriteExt::flush(&mut file).await.map_err(failed)?;
        Ok(Fetched { size_bytes: found.file.size, sha256: found.file.digest.hex() })
    }
}

/// Where a copy gets its image: the source's local file if it is here and intact, else its
/// registry, else its URL.
async fn origin_of(handle: &Handle) -> Result<Origin, ArtifactError> {
    let remote = handle.oci.cloned().map(Origin::Artifact);
    let remote = remote.or_else(|| handle.url.cloned().map(Origin::Factory));
    if let Some(path) = handle.path.known()
        && let Ok(Some(found)) = local_file::sha256(path).await
        && (remote.is_none() || handle.sha256.known() == Some(&found))
    {
        return Ok(Origin::Path(path.clone()));
    }
    remote.ok_or_else(|| ArtifactError::Refused {
        reason: format!(
            "the image is available only as {}, which cannot be read on this machine",
            handle.path.as_deref().unwrap_or_default()
        ),
        hint: "apply on the machine that has the file, or set artifact_repository on the source."
            .to_owned(),
        place: Some(CopyConfig::SOURCE),
    })
}

/// Whether the file at this factory URL is compressed.
pub(super) fn is_zstd(url: &str) -> bool {
    url.rsplit('.').next() == Some("zst")
}
