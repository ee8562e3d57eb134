//! Whether a member stores keys of the v2 API, which it keeps after that API is disabled.
//!
//! They are below `/1` in the v2 store, which etcd saves as JSON in each raft snapshot. Later
//! writes are only in the write-ahead log. etcdutl has such a check, but is not installed before an
//! apply.

use std::{
    fs,
    io::Read as _,
    path::{Path, PathBuf},
};

use formats::etcd::member::DATABASE;
use memchr::memmem;

/// A snapshot or a segment of the log is far smaller.
const MAX_FILE_BYTES: u64 = 4 << 30;

const CHUNK_BYTES: usize = 1 << 20;

/// Longer than anything that is searched for.
const OVERLAP_BYTES: usize = 32;

/// Reads the files that the process with this directory in `/proc` has open: etcd keeps the
/// segments since its last snapshot locked. A key in them may have been deleted since.
pub(super) fn are_stored(process: &Path) -> bool {
    let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    let mut files = descriptors.filter_map(|entry| fs::read_link(entry.path()).ok());
    files.any(|path| match path.parent() {
        Some(directory) if path.ends_with(DATABASE) => {
            newest_snapshot(directory).is_some_and(|path| contains(&path, has_node))
        }
        _ => path.extension().is_some_and(|end| end == "wal") && contains(&path, has_write),
    })
}

fn newest_snapshot(directory: &Path) -> Option<PathBuf> {
    let paths = fs::read_dir(directory).ok()?.flatten().map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|end| end == "snap")).max()
}

fn has_node(bytes: &[u8]) -> bool {
    memmem::find(bytes, br#"{"Path":"/1/"#).is_some()
}

/// Finds fields 2 and 3 of `etcdserverpb.Request`, the method and the path. The path's length takes
/// one or two bytes.
fn has_write(bytes: &[u8]) -> bool {
    [b"\x12\x03PUT\x1a".as_slice(), b"\x12\x04POST\x1a"].iter().any(|method| {
        memmem::find_iter(bytes, method).any(|at| match &bytes[at + method.len()..] {
            [..0x80, path @ ..] | [_, _, path @ ..] => path.starts_with(b"/1/"),
            _ => false,
        })
    })
}

fn contains(path: &Path, is_found: fn(&[u8]) -> bool) -> bool {
    let Ok(mut file) = input::open(path, MAX_FILE_BYTES) else { return false };
    let mut bytes = Vec::new();
    while (&mut file).take(CHUNK_BYTES as u64).read_to_end(&mut bytes).is_ok_and(|read| read > 0) {
        if is_found(&bytes) {
            return true;
        }
        bytes.drain(..bytes.len().saturating_sub(OVERLAP_BYTES));
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_own_entries_below_0_are_no_keys() {
        assert!(!has_write(b"\x12\x03PUT\x1a\x0a/0/version\x22\x053.5.0"));
        assert!(has_write(b"\x12\x03PUT\x1a\x0a/1/flannel\x22\x01x"));
        assert!(has_write(b"\x12\x04POST\x1a\x81\x01/1/a-long-path"));
        assert!(!has_node(br#""1":{"Path":"/1","Children":{}},"0":{"Path":"/0/members""#));
        assert!(has_node(br#""1":{"Path":"/1","Children":{"a":{"Path":"/1/a""#));
    }

    #[test]
    fn finds_a_key_across_two_chunks() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let content = [&vec![0; CHUNK_BYTES - 4][..], br#"{"Path":"/1/a""#].concat();
        fs::write(&file, content).expect("space");
        assert!(contains(file.path(), has_node) && !contains(file.path(), has_write));
    }
}
