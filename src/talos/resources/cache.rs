//! The local image cache. An image is fetched once for all resources, decompressed if necessary,
//! and deleted after it has reached its destinations.

use std::{
    collections::BTreeSet,
    fs::{self, File, TryLockError},
    io::{self, BufWriter, Read, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use talos_planner::VolumeKey;

/// A failed operation on a local image file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("neither the cache directory nor the temporary directory is writable")]
    NoDirectory,
    /// An I/O error in the cache.
    #[error("accessing {path} failed", path = path.display())]
    File { path: PathBuf, source: io::Error },
    /// A file that the user configured cannot be read, written or removed.
    #[error("accessing {path} failed", path = path.display())]
    Local { path: PathBuf, source: io::Error },
    /// Another process holds the lock.
    #[error("{by} is using the same image on this machine")]
    Busy { by: String },
    #[error("the SHA-256 of {place} is {found}, expected {expected}")]
    Checksum { place: String, found: String, expected: String },
}

impl Error {
    /// What the user should do next.
    pub(crate) fn hint(&self) -> String {
        match self {
            Self::NoDirectory => {
                "set XDG_CACHE_HOME to a directory with space for images.".to_owned()
            }
            Self::File { path, .. } => format!(
                "check the permissions and the free space at {}, or set XDG_CACHE_HOME to another \
                 directory.",
                path.display()
            ),
            Self::Local { path, .. } => {
                format!("check the permissions and the free space at {}.", path.display())
            }
            Self::Busy { .. } => "wait for that operation to finish, or stop it.".to_owned(),
            Self::Checksum { place, .. } => {
                format!(
                    "{place} has changed since its checksum was recorded. Do not use it until you \
                     know why. If the factory rebuilt the image, record the new checksum by \
                     applying the source artifact with -replace=ADDRESS."
                )
            }
        }
    }
}

/// The file name of the upload journal, which has one JSON line per started upload.
/// Earlier releases read and write it under this name.
const JOURNAL: &str = "begun";

/// The cache directory for one content key.
fn directory(content: &str) -> Option<PathBuf> {
    let key = hex::encode(Sha256::digest(content.as_bytes()));
    Some(runtime::cache::directory()?.join("images").join(&key[..32]))
}

/// Records that an upload has started.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct JournalEntry {
    /// The Proxmox cluster that has the storage, if it reported its identity.
    #[serde(default)]
    pub(super) cluster: Option<String>,
    #[serde(flatten)]
    pub(super) file: VolumeKey,
}

/// The uploads of this content to this Proxmox cluster that a process on this machine started but
/// never finished.
pub(super) fn unfinished_uploads(content: &str, cluster: Option<&str>) -> BTreeSet<VolumeKey> {
    let entries =
        directory(content).map_or_else(BTreeSet::new, |directory| read_journal(&directory));
    let of_cluster = entries.into_iter().filter(|entry| entry.cluster.as_deref() == cluster);
    of_cluster.map(|entry| entry.file).collect()
}

/// Cache entries that are unused for this long are deleted.
const MAX_UNUSED_AGE: Duration = Duration::from_hours(7 * 24);

/// Deletes abandoned cache entries. Errors are ignored, because they do not affect this run.
fn prune(images: &Path) {
    let is_old = |path: &Path| {
        let age = fs::metadata(path).and_then(|lock| lock.modified());
        let age = age.ok().and_then(|modified| modified.elapsed().ok());
        age.is_some_and(|age| age > MAX_UNUSED_AGE)
    };
    for entry in fs::read_dir(images).into_iter().flatten().flatten() {
        let path = entry.path().join("lock");
        // The entry may have been used between the first check and the lock.
        if is_old(&path)
            && let Ok(lock) = File::open(&path)
            && lock.try_lock().is_ok()
            && is_old(&path)
        {
            // Files are written only under the lock, so the entry is not in use.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// Whether the cache has an entry for this content.
pub(super) fn has(content: &str) -> bool {
    directory(content).is_some_and(|directory| directory.exists())
}

fn read_journal(directory: &Path) -> BTreeSet<JournalEntry> {
    let text = fs::read_to_string(directory.join(JOURNAL)).unwrap_or_default();
    // A truncated line was never synced, so its upload never started.
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// The metadata file beside a complete image.
#[derive(Serialize, Deserialize)]
struct Record {
    sha256: String,
    size_bytes: u64,
}

/// A cache entry, locked by one process at a time.
#[derive(Debug)]
pub(super) struct LockedImage {
    directory: PathBuf,
    // The lock is released when the file is closed, even if the process is killed.
    _lock: File,
}

impl LockedImage {
    /// Locks the entry for `content` on behalf of `operator`.
    ///
    /// # Errors
    ///
    /// [`Error::Busy`] while another process holds the lock.
    pub(super) async fn lock(content: &str, operator: &str) -> Result<Self, Error> {
        let directory = directory(content).ok_or(Error::NoDirectory)?;
        if let Some(all) = directory.parent().map(Path::to_owned) {
            tokio::task::spawn_blocking(move || prune(&all));
        }
        Self::lock_in(directory, operator.to_owned()).await
    }

    async fn lock_in(directory: PathBuf, operator: String) -> Result<Self, Error> {
        blocking(move || {
            let failed = |source| Error::File { path: directory.clone(), source };
            loop {
                fs::create_dir_all(&directory).map_err(failed)?;
                let path = directory.join("lock");
                let opened =
                    File::options().read(true).write(true).create(true).truncate(false).open(&path);
                let mut lock = match opened {
                    Ok(lock) => lock,
                    // The previous holder has just deleted the entry.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    Err(error) => return Err(failed(error)),
                };
                match lock.try_lock() {
                    Ok(()) => {}
                    Err(TryLockError::WouldBlock) => {
                        let by = fs::read_to_string(&path).unwrap_or_default();
                        let by = if by.is_empty() { "another operation".to_owned() } else { by };
                        return Err(Error::Busy { by });
                    }
                    Err(TryLockError::Error(error)) => return Err(failed(error)),
                }
                if is_current_lock_file(&lock, &path) {
                    lock.set_len(0).map_err(failed)?;
                    lock.write_all(operator.as_bytes()).map_err(failed)?;
                    return Ok(Self { directory: directory.clone(), _lock: lock });
                }
            }
        })
        .await
    }

    /// The path of the image while it is being written.
    pub(super) fn partial_path(&self) -> PathBuf {
        self.directory.join("unfinished")
    }

    /// The path of the complete image.
    pub(super) fn image(&self) -> PathBuf {
        self.directory.join("image")
    }

    /// Records an upload before it starts, so that the next run knows that it owns the file if this
    /// process dies.
    pub(super) async fn journal(&self, entry: &JournalEntry) -> Result<(), Error> {
        let path = self.directory.join(JOURNAL);
        let line = journal_line(entry);
        blocking(move || {
            let failed = |source| Error::File { path: path.clone(), source };
            let mut options = File::options();
            let mut file = options.create(true).append(true).open(&path).map_err(failed)?;
            file.write_all(&line).map_err(failed)?;
            file.sync_data().map_err(failed)
        })
        .await
    }

    fn record(&self) -> PathBuf {
        self.directory.join("image.json")
    }

    /// The image that an earlier run cached, if its checksum still matches. Without the check,
    /// every storage would reject a corrupted image and it would never be fetched again.
    pub(super) async fn cached(&self) -> Option<Fetched> {
        let text = fs::read(self.record()).ok()?;
        let record: Record = serde_json::from_slice(&text).ok()?;
        let image = self.image();
        let hashed = tokio::task::spawn_blocking(move || {
            let mut writer = Hashing::new(io::sink());
            io::copy(&mut File::open(image)?, &mut writer)?;
            Ok::<_, io::Error>(writer.end())
        });
        let found = hashed.await.expect("hashing does not panic").ok()?;
        (found.size_bytes == record.size_bytes && found.sha256 == record.sha256).then_some(found)
    }

    /// Commits the written file as the cached image, decompressing it if necessary.
    pub(super) async fn finish(
        &self,
        fetched: Fetched,
        is_compressed: bool,
    ) -> Result<Fetched, Error> {
        let from = self.partial_path();
        let to = self.image();
        let record = self.record();
        blocking(move || {
            let image = if is_compressed {
                let plain = from.with_extension("plain");
                let image = decompress(&from, &plain)
                    .map_err(|source| Error::File { path: plain.clone(), source })?;
                let _ = fs::remove_file(&from);
                rename(&plain, &to)?;
                image
            } else {
                rename(&from, &to)?;
                fetched
            };
            let text = serde_json::to_vec(&Record {
                sha256: image.sha256.clone(),
                size_bytes: image.size_bytes,
            })
            .expect("a record is JSON");
            fs::write(&record, text)
                .map_err(|source| Error::File { path: record.clone(), source })?;
            Ok(image)
        })
        .await
    }

    /// Removes the `finished` uploads from the journal, and deletes the entry if none is left.
    /// Other interrupted uploads stay, together with the image that they need to resume.
    pub(super) fn clear(self, finished: &BTreeSet<JournalEntry>) {
        let entries = read_journal(&self.directory);
        let left: BTreeSet<_> = entries.difference(finished).collect();
        let cleared = if left.is_empty() {
            fs::remove_dir_all(&self.directory)
        } else {
            let text: Vec<u8> = left.into_iter().flat_map(journal_line).collect();
            fs::write(self.directory.join(JOURNAL), text)
        };
        if let Err(error) = cleared {
            tracing::warn!(
                path = %self.directory.display(), error = %error, "cannot delete a cached image"
            );
        }
    }
}

fn journal_line(entry: &JournalEntry) -> Vec<u8> {
    let mut line = serde_json::to_vec(entry).expect("strings serialize to JSON");
    line.push(b'\n');
    line
}

/// Whether the open lock file is still the file at `path`.
fn is_current_lock_file(lock: &File, path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    match (lock.metadata(), fs::metadata(path)) {
        (Ok(held), Ok(there)) => (held.dev(), held.ino()) == (there.dev(), there.ino()),
        _ => false,
    }
}

fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    fs::rename(from, to).map_err(|source| Error::File { path: to.to_owned(), source })
}

/// The size and checksum of a fetched image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fetched {
    pub(crate) size_bytes: u64,
    /// Lowercase hexadecimal.
    pub(crate) sha256: String,
}

/// A writer that hashes what it forwards.
pub(super) struct Hashing<W> {
    inner: W,
    digest: Sha256,
    size_bytes: u64,
}

impl<W> Hashing<W> {
    pub(super) fn new(inner: W) -> Self {
        Self { inner, digest: Sha256::new(), size_bytes: 0 }
    }

    /// The size and checksum of everything written.
    pub(super) fn end(self) -> Fetched {
        Fetched { size_bytes: self.size_bytes, sha256: hex::encode(self.digest.finalize()) }
    }
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(buffer)?;
        self.digest.update(&buffer[..count]);
        self.size_bytes += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// The size limit of an image. Talos images have a few GiB, but a host or mirror could send data
/// endlessly.
pub(super) const IMAGE_LIMIT_BYTES: u64 = 16 << 30;

fn decompress(from: &Path, to: &Path) -> io::Result<Fetched> {
    let file = BufWriter::with_capacity(256 * 1024, File::create(to)?);
    let mut writer = Hashing::new(file);
    let compressed = zstd::Decoder::new(File::open(from)?)?;
    if io::copy(&mut compressed.take(IMAGE_LIMIT_BYTES), &mut writer)? == IMAGE_LIMIT_BYTES {
        return Err(io::Error::other("the image is larger than 16 GiB"));
    }
    writer.flush()?;
    Ok(writer.end())
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.expect("work on files does not panic")
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    async fn slot(directory: &Path) -> LockedImage {
        LockedImage::lock_in(directory.join("images/1"), "one".to_owned()).await.expect("a slot")
    }

    #[tokio::test]
    async fn reuses_an_image_until_it_is_cleared() {
        let directory = tempfile::tempdir().expect("a directory");
        let first = slot(directory.path()).await;
        assert_eq!(first.cached().await, None);
        fs::write(first.partial_path(), zstd::encode_all(&b"image"[..], 3).expect("compressed"))
            .expect("a file");
        let compressed = Fetched { size_bytes: 0, sha256: String::new() };
        let image = first.finish(compressed, true).await.expect("an image");
        assert_eq!(image.size_bytes, 5);
        assert_eq!(image.sha256, hex::encode(Sha256::digest(b"image")));
        drop(first);
        let second = slot(directory.path()).await;
        assert_eq!(second.cached().await, Some(image.clone()));
        second.clear(&BTreeSet::new());
        assert_eq!(slot(directory.path()).await.cached().await, None);
    }

    #[tokio::test]
    async fn prunes_abandoned_images() {
        let directory = tempfile::tempdir().expect("a directory");
        let images = directory.path().join("images");
        let held = slot(directory.path()).await;
        let lock =
            File::options().write(true).open(held.directory.join("lock")).expect("it is there");
        let then = std::time::SystemTime::now() - 2 * MAX_UNUSED_AGE;
        lock.set_modified(then).expect("the test owns the file");
        prune(&images);
        assert!(held.directory.exists(), "it is locked");
        let place = held.directory.clone();
        drop(held);
        prune(&images);
        assert!(!place.exists());
        let fresh = slot(directory.path()).await.directory;
        prune(&images);
        assert!(fresh.exists());
    }

    #[tokio::test]
    async fn busy_error_names_the_lock_holder() {
        let directory = tempfile::tempdir().expect("a directory");
        let first = slot(directory.path()).await;
        let place = directory.path().join("images/1");
        let second = LockedImage::lock_in(place.clone(), "two".to_owned()).await;
        assert_matches!(second, Err(Error::Busy { by }) if by == "one");
        drop(first);
        assert!(LockedImage::lock_in(place, "two".to_owned()).await.is_ok());
    }

    #[tokio::test]
    async fn ignores_a_truncated_image() {
        let directory = tempfile::tempdir().expect("a directory");
        let first = slot(directory.path()).await;
        fs::write(first.partial_path(), "image").expect("a file");
        let image = Fetched { size_bytes: 5, sha256: String::new() };
        first.finish(image, false).await.expect("an image");
        fs::write(first.image(), "im").expect("a file");
        assert_eq!(first.cached().await, None);
    }

    #[tokio::test]
    async fn keeps_journal_entries_until_their_uploads_finish() {
        let directory = tempfile::tempdir().expect("a directory");
        let entry = |node: &str| JournalEntry {
            cluster: Some("AB:CD".to_owned()),
            file: VolumeKey {
                storage: "local".to_owned(),
                node: node.to_owned(),
                volume: "iso/x.iso".to_owned(),
            },
        };
        let first = slot(directory.path()).await;
        let place = first.directory.clone();
        for node in ["pve01", "pve02", "pve01"] {
            first.journal(&entry(node)).await.expect("noted");
        }
        drop(first);
        assert_eq!(read_journal(&place), [entry("pve01"), entry("pve02")].into());
        // Another artifact with the same content has finished its own uploads.
        let mut elsewhere = entry("pve02");
        elsewhere.cluster = None;
        let finished = [entry("pve01"), entry("pve03"), elsewhere].into();
        slot(directory.path()).await.clear(&finished);
        assert_eq!(read_journal(&place), [entry("pve02")].into());
        let finished = [entry("pve02")].into();
        slot(directory.path()).await.clear(&finished);
        assert!(!place.exists());
    }
}
