//! The controller's archive cache, keyed by hash. An entry is locked across processes during its
//! download.

use std::{
    fs::File,
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use reqwest::Method;
use runtime::progress::Progress;
use sha2::{Digest, Sha256};

use super::{Archive, Error, ExpectedChecksum, source};

/// Several times the size of the largest release.
const MAX_ARCHIVE_MIB: usize = 256;

/// The file name prefix of incomplete downloads.
const PARTIAL_PREFIX: &str = ".tmp";

/// SHA-256 of a file, lower-case hex.
pub(super) fn sha256(path: &Path) -> io::Result<String> {
    let mut file = input::open(path, (MAX_ARCHIVE_MIB as u64) << 20)?;
    let mut hasher = Sha256::new();
    let mut buffer = vec![0; 256 * 1024];
    loop {
        let count = file.read(&mut buffer)?;
        if count == 0 {
            return Ok(hex::encode(hasher.finalize()));
        }
        hasher.update(&buffer[..count]);
    }
}

/// The cache entry of one archive, locked by one process at a time.
#[derive(Debug)]
pub(super) struct LockedArchive {
    path: PathBuf,
    // Closing the file releases the lock, even if this process is killed.
    _lock: File,
}

impl LockedArchive {
    /// Waits for other processes that fetch the same archive.
    pub(super) async fn lock(directory: &Path, sha256: &str, name: &str) -> Result<Self, Error> {
        let directory = directory.join(sha256);
        let path = directory.join(name);
        tokio::task::spawn_blocking(move || {
            let failed = |source| Error::File { path: directory.clone(), source };
            std::fs::create_dir_all(&directory).map_err(failed)?;
            let lock = File::create(directory.join("lock")).map_err(failed)?;
            lock.lock().map_err(failed)?;
            // Leftovers of killed downloads.
            for entry in std::fs::read_dir(&directory).map_err(failed)?.flatten() {
                if entry.file_name().to_string_lossy().starts_with(PARTIAL_PREFIX) {
                    std::fs::remove_file(entry.path()).map_err(failed)?;
                }
            }
            Ok(Self { path, _lock: lock })
        })
        .await
        .expect("taking a lock does not panic")
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Downloads `url` into the cache entry. The file is kept only if it has the expected hash.
    pub(super) async fn fill(
        &self,
        client: &reqwest::Client,
        url: &str,
        desired: &ExpectedChecksum,
    ) -> Result<Archive, Error> {
        source::with_retries(|| self.try_fill(client, url, desired)).await
    }

    async fn try_fill(
        &self,
        client: &reqwest::Client,
        url: &str,
        desired: &ExpectedChecksum,
    ) -> Result<Archive, Error> {
        let failed = |source| Error::File { path: self.path.clone(), source };
        let mut response = source::send_request(client, Method::GET, url).await?;
        let directory = self.path.parent().expect("a slot has a parent directory");
        let mut file = tempfile::Builder::new()
            .prefix(PARTIAL_PREFIX)
            .tempfile_in(directory)
            .map_err(failed)?;
        let mut hasher = Sha256::new();
        let cut = |error| source::failed(url, error);
        let name = url.rsplit('/').next().unwrap_or_default();
        let progress = Progress::bytes(format!("downloading {name}"));
        let mut length = 0;
        let total = response.content_length();
        while let Some(chunk) = response.chunk().await.map_err(cut)? {
            length += chunk.len();
            if length > MAX_ARCHIVE_MIB << 20 {
                return Err(Error::TooLarge { place: url.to_owned(), limit_mib: MAX_ARCHIVE_MIB });
            }
            progress.at(length as u64, total);
            hasher.update(&chunk);
            file.write_all(&chunk).map_err(failed)?;
        }
        let found = hex::encode(hasher.finalize());
        if found != desired.sha256 {
            return Err(Error::Checksum {
                place: url.to_owned(),
                found,
                desired: desired.sha256.clone(),
                origin: desired.origin,
            });
        }
        file.persist(&self.path).map_err(|error| failed(error.error))?;
        Ok(Archive { path: self.path.clone(), sha256: found })
    }
}
