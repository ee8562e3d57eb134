//! Release archives on the controller: downloaded once, verified, cached, and shared by all
//! processes.
//!
//! Selects an archive's source (a directory, a mirror or upstream) and verifies its checksum. The
//! executor sends it to hosts.

mod cache;
mod delivery;
pub(crate) mod recompress;
pub(crate) mod settings;
pub(crate) mod slow_link;
mod source;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
};

use host::proto::SharedArchive;
use planner::release::checksums::{self, ExpectedChecksum};
use tokio::sync::{Mutex, OnceCell};

use store::web as http;

pub(crate) use delivery::Delivery;
pub(crate) use planner::release::archive::{Architecture, Project, Release};
pub(crate) use source::Source;

/// An archive that was checked against its SHA-256.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Archive {
    /// Its path on the controller.
    pub(crate) path: PathBuf,
    /// SHA-256 of its bytes, lower-case hex.
    pub(crate) sha256: String,
}

/// Why an archive is unavailable.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub(crate) enum Error {
    /// The source has no such release.
    #[error("{place} does not exist")]
    NoSuchRelease {
        /// The requested path or URL.
        place: String,
    },
    /// The source is unreachable.
    #[error("fetching {place} failed")]
    Fetch {
        /// URL.
        place: String,
        /// The HTTP error.
        source: reqwest::Error,
    },
    /// The HTTP client is unusable.
    #[error(transparent)]
    Client(http::Error),
    /// The source returned an unexpected HTTP status.
    #[error("fetching {place} returned status {status}")]
    Status {
        /// URL.
        place: String,
        /// HTTP status code.
        status: u16,
    },
    /// The checksum file does not list the archive.
    #[error("{place} has no line for {file}")]
    NoChecksum {
        /// Path or URL of the checksum file.
        place: String,
        /// Name of the archive.
        file: String,
    },
    /// The only checksum would come from the mirror over plain HTTP, where an attacker could
    /// replace it.
    #[error("the SHA-256 of {file} is unknown, and {place} uses plain HTTP")]
    Unverified {
        /// Name of the archive.
        file: String,
        /// URL of the archive.
        place: String,
    },
    /// The download is larger than any release.
    #[error("{place} has more than {limit_mib} MiB, which is larger than any release")]
    TooLarge {
        /// URL.
        place: String,
        /// The size limit.
        limit_mib: usize,
    },
    /// The archive's checksum does not match.
    #[error("SHA-256 of {place} is {found}, expected {desired} ({origin})")]
    Checksum {
        /// Path or URL of the archive.
        place: String,
        /// The actual SHA-256.
        found: String,
        /// The expected SHA-256.
        desired: String,
        /// The source of the expected checksum: the configuration, the table, or the release's
        /// checksum file.
        origin: &'static str,
    },
    /// A file of the cache or of the source directory cannot be used.
    #[error("using {path} failed", path = path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
    /// The cache directory cannot be determined.
    #[error("neither the cache directory nor the temporary directory is writable")]
    NoCache,
}

impl From<Error> for runtime::diagnostics::HostError {
    fn from(error: Error) -> Self {
        Self::Download { hint: error.hint(), source: Box::new(error) }
    }
}

impl Error {
    /// What to do next, as a sentence.
    pub(crate) fn hint(&self) -> String {
        match self {
            Self::NoSuchRelease { .. } => "check that the version exists. \
                                           `terraform-provider-etcd mirror DIRECTORY VERSION` \
                                           adds it to a mirror."
                .to_owned(),
            Self::Fetch { .. } | Self::Status { .. } => {
                "check that this machine can reach it, or set download { mirror = … }.".to_owned()
            }
            Self::NoChecksum { .. } => {
                "put the release's checksum file beside its archives.".to_owned()
            }
            Self::Unverified { file, .. } => format!(
                "use https://, or put a line with the SHA-256 that the project publishes and \
                 {file} into a file, and set download {{ sha256sums = … }} to it."
            ),
            Self::TooLarge { .. } => "check what the mirror serves at that URL.".to_owned(),
            Self::Checksum { place, .. } => format!(
                "download {place} again. If the mismatch persists, do not use it. For your own \
                 build, put a line with its SHA-256 and its name into a file, and set download {{ \
                 sha256sums = … }} to it."
            ),
            Self::File { .. } => {
                "check its permissions and its free space. If it is in the cache, \
                                  you can set download { cache = … } to another directory."
                    .to_owned()
            }
            Self::Client(_) => String::new(),
            Self::NoCache => "set download { cache = … } to a writable directory.".to_owned(),
        }
    }
}

/// Fetches archives; one for each provider process.
#[derive(Debug)]
pub(crate) struct Downloads {
    source: Source,
    cache: Option<PathBuf>,
    client: OnceCell<reqwest::Client>,
    // One entry per archive in use, so that resources that need the same archive share one download
    // and one checksum calculation.
    transfers: Mutex<BTreeMap<String, Arc<Transfer>>>,
    delivery: Delivery,
    pub(crate) slow_link: slow_link::SlowLink,
}

/// What this process has learned about one archive.
#[derive(Debug, Default)]
pub(crate) struct Transfer {
    /// Its checksum according to the source, if no other is known.
    published: OnceCell<ExpectedChecksum>,
    archive: OnceCell<Archive>,
    pub(crate) is_available: OnceCell<bool>,
    /// The host that most recently offered it to others. Locked while it is uploaded, so that other
    /// hosts wait for the offer.
    pub(crate) offer: Mutex<Option<Offer>>,
    /// Set once its recompression has failed, which would happen again for every other host.
    pub(crate) has_failed_recompression: AtomicBool,
}

/// A recompressed archive that a host offers to others.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Offer {
    pub(crate) shared: SharedArchive,
    /// SHA-256 of what the controller sent to that host.
    pub(crate) sha256: String,
}

impl Downloads {
    /// Fetches archives from `source`, and stores downloads in `cache` (the user's cache directory
    /// if `None`).
    pub(crate) fn new(source: Source, cache: Option<PathBuf>) -> Self {
        Self {
            source,
            cache: cache.or_else(runtime::cache::directory),
            client: OnceCell::new(),
            transfers: Mutex::default(),
            delivery: Delivery::default(),
            slow_link: slow_link::SlowLink::default(),
        }
    }

    pub(crate) fn with_delivery(self, delivery: Delivery) -> Self {
        Self { delivery, ..self }
    }

    pub(crate) fn delivery(&self) -> Delivery {
        self.delivery
    }

    /// The URL from which hosts should download `release` themselves, if they should.
    pub(crate) fn direct_url(&self, release: &Release) -> Option<String> {
        let has_url = !matches!(self.source, Source::Directory(_));
        (self.delivery == Delivery::Direct && has_url).then(|| self.source.url(release))
    }

    /// The URL from which hosts may download `release` if its upload is slow.
    pub(crate) fn fallback_url(&self, release: &Release) -> Option<String> {
        (self.delivery == Delivery::Auto && self.source.suits_hosts())
            .then(|| self.source.url(release))
    }

    pub(crate) async fn transfer(&self, release: &Release) -> Arc<Transfer> {
        let mut transfers = self.transfers.lock().await;
        Arc::clone(transfers.entry(release.file_name()).or_default())
    }

    /// The checksum that the archive must have: `desired`, or else the one in the source's checksum
    /// file. That file is read once, so that all hosts get the same archive.
    pub(crate) async fn checksum(
        &self,
        release: &Release,
        desired: Option<&ExpectedChecksum>,
    ) -> Result<ExpectedChecksum, Error> {
        if let Some(desired) = desired {
            return Ok(desired.clone());
        }
        let transfer = self.transfer(release).await;
        let published = transfer.published.get_or_try_init(|| async {
            if let Source::Directory(directory) = &self.source {
                let path = directory.join(release.mirror_checksum_path());
                return checksum(&read(&path).await?, release, &path.display().to_string());
            }
            self.source.check_transport(release)?;
            let url = self.source.checksum_url(release);
            checksum(&source::text(self.client().await?, &url).await?, release, &url)
        });
        published.await.cloned()
    }

    /// The archive of `release`, downloaded if it is not cached.
    ///
    /// # Errors
    /// [`Error`]; no invalid file remains in the cache.
    pub(crate) async fn archive(
        &self,
        release: &Release,
        desired: Option<&ExpectedChecksum>,
    ) -> Result<Archive, Error> {
        let transfer = self.transfer(release).await;
        let archive = transfer.archive.get_or_try_init(|| self.obtain(release, desired)).await?;
        match desired {
            Some(desired) if desired.sha256 != archive.sha256 => Err(Error::Checksum {
                place: archive.path.display().to_string(),
                found: archive.sha256.clone(),
                desired: desired.sha256.clone(),
                origin: desired.origin,
            }),
            _ => Ok(archive.clone()),
        }
    }

    /// Whether the mirror is the only source of checksums for unknown archives.
    pub(crate) fn trusts_mirror_checksums(&self) -> bool {
        matches!(self.source, Source::Mirror(_))
    }

    /// Whether the source offers `release`; cheap enough for a plan.
    ///
    /// # Errors
    /// [`Error::NoSuchRelease`] if it does not; other errors if that cannot be determined.
    pub(crate) async fn offers(
        &self,
        release: &Release,
        desired: Option<&ExpectedChecksum>,
    ) -> Result<(), Error> {
        if desired.is_none() {
            self.source.check_transport(release)?;
        }
        match &self.source {
            Source::Directory(directory) => {
                let path = directory.join(release.mirror_path());
                match tokio::fs::metadata(&path).await {
                    Ok(_) => Ok(()),
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                        Err(Error::NoSuchRelease { place: path.display().to_string() })
                    }
                    Err(source) => Err(Error::File { path, source }),
                }
            }
            source => source::head(self.client().await?, &source.url(release)).await,
        }
    }

    async fn obtain(
        &self,
        release: &Release,
        desired: Option<&ExpectedChecksum>,
    ) -> Result<Archive, Error> {
        let desired = self.checksum(release, desired).await?;
        if let Source::Directory(directory) = &self.source {
            return check(directory.join(release.mirror_path()), &desired).await;
        }
        let client = self.client().await?;
        let directory = self.cache.as_deref().ok_or(Error::NoCache)?;
        let slot =
            cache::LockedArchive::lock(directory, &desired.sha256, &release.file_name()).await?;
        if let Ok(archive) = check(slot.path().to_owned(), &desired).await {
            return Ok(archive);
        }
        let url = self.source.url(release);
        slot.fill(client, &url, &desired).await
    }

    async fn client(&self) -> Result<&reqwest::Client, Error> {
        self.client.get_or_try_init(|| async { source::client().map_err(Error::Client) }).await
    }
}

/// The line of a `sha256sum` file that names the archive.
fn checksum(text: &str, release: &Release, place: &str) -> Result<ExpectedChecksum, Error> {
    let file = release.file_name();
    let desired = checksums::listed(text, &file)
        .map(|sha256| ExpectedChecksum { sha256, origin: "the release's checksum file" });
    desired.ok_or_else(|| Error::NoChecksum { place: place.to_owned(), file })
}

async fn read(path: &Path) -> Result<String, Error> {
    let file = path.to_owned();
    tokio::task::spawn_blocking(move || input::read(file, input::TEXT_FILE_BYTES))
        .await
        .expect("reading a file does not panic")
        .map(planner::text::decode)
        .map_err(|source| match source.kind() {
            std::io::ErrorKind::NotFound => {
                Error::NoSuchRelease { place: path.display().to_string() }
            }
            _ => Error::File { path: path.to_owned(), source },
        })
}

async fn check(path: PathBuf, desired: &ExpectedChecksum) -> Result<Archive, Error> {
    let (path, found) = tokio::task::spawn_blocking(move || {
        let found = cache::sha256(&path);
        (path, found)
    })
    .await
    .expect("hashing a file does not panic");
    let found = found.map_err(|source| match source.kind() {
        std::io::ErrorKind::NotFound => Error::NoSuchRelease { place: path.display().to_string() },
        _ => Error::File { path: path.clone(), source },
    })?;
    if found == desired.sha256 {
        Ok(Archive { path, sha256: found })
    } else {
        Err(Error::Checksum {
            place: path.display().to_string(),
            found,
            desired: desired.sha256.clone(),
            origin: desired.origin,
        })
    }
}

#[cfg(test)]
mod tests;
