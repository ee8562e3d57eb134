//! SHA-256 of files and bytes, in lowercase hex.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::Path,
    sync::LazyLock,
};

use aws_lc_rs::digest::{Context, SHA256, digest};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// An incremental hash.
pub(crate) struct Hasher(Context);

impl Hasher {
    pub(crate) fn new() -> Self {
        Self(Context::new(&SHA256))
    }

    pub(crate) fn update(&mut self, chunk: &[u8]) {
        self.0.update(chunk);
    }

    pub(crate) fn finish(self) -> String {
        hex::encode(self.0.finish())
    }
}

pub(crate) fn bytes(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

pub(crate) fn file(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut hasher = Hasher::new();
    let mut buffer = vec![0; 256 * 1024];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hasher.finish()),
            count => hasher.update(&buffer[..count]),
        }
    }
}

/// A file's inode and change time. While these stay the same, so does its content: the kernel sets
/// the change time (`st_ctim`, inode(7)), and no system call can forge it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Identity {
    device: u64,
    inode: u64,
    size_bytes: u64,
    /// Unix seconds and nanoseconds.
    changed: (i64, i64),
}

impl Identity {
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        let found = fs::metadata(path)?;
        Ok(Self {
            device: found.dev(),
            inode: found.ino(),
            size_bytes: found.size(),
            changed: (found.ctime(), found.ctime_nsec()),
        })
    }
}

static CACHE: LazyLock<Mutex<HashMap<Identity, String>>> = LazyLock::new(Mutex::default);

/// Caches a binary's hash, which was computed by this process or read from the ledger.
pub(crate) fn remember(identity: Identity, sha256: String) {
    CACHE.lock().insert(identity, sha256);
}

/// The hash of a binary, cached by [`Identity`]. Several members on a host run the same binary, and
/// hashing it for each would dominate the time of a plan.
pub(crate) fn binary(path: &Path) -> io::Result<String> {
    let identity = Identity::of(path)?;
    if let Some(known) = CACHE.lock().get(&identity) {
        return Ok(known.clone());
    }
    let sha256 = file(path)?;
    remember(identity, sha256.clone());
    Ok(sha256)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    #[test]
    fn a_changed_binary_is_hashed_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("program");
        fs::write(&path, "abc").expect("a file");
        assert_eq!(binary(&path).expect("a hash"), ABC);
        assert_eq!(bytes(b"abc"), ABC);
        fs::write(&path, "abcd").expect("a file");
        assert_ne!(binary(&path).expect("a hash"), ABC);
    }
    #[test]
    fn a_cached_hash_applies_only_to_the_same_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("program");
        fs::write(&path, "xyz").expect("a file");
        let identity = Identity::of(&path).expect("its identity");
        remember(identity, "as recorded".to_owned());
        assert_eq!(binary(&path).expect("a hash"), "as recorded");
        // Replace it with a different file of the same name and size.
        fs::write(directory.path().join("other"), "abc").expect("a file");
        fs::rename(directory.path().join("other"), &path).expect("its place");
        assert_eq!(binary(&path).expect("a hash"), ABC);
    }
}
