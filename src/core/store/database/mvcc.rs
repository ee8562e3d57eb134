//! How etcd stores its history in a database.

use std::io;

use super::bolt::Database;

/// The bucket with the changes of all keys.
pub const KEYS: &[u8] = b"key";
pub(super) const LEASES: &[u8] = b"lease";
pub(super) const META: &[u8] = b"meta";
/// The keys in that bucket that hold the revision of the last compaction.
pub(super) const COMPACTED: [&[u8]; 2] = [b"finishedCompactRev", b"scheduledCompactRev"];

/// The key of a record: revision, `_`, position, and `t` for a deletion (`revision.go`).
pub(super) fn record_key(revision: i64, index: i64, is_deletion: bool) -> Vec<u8> {
    let mark: &[u8] = if is_deletion { b"t" } else { b"" };
    [&revision.to_be_bytes()[..], &b"_"[..], &index.to_be_bytes()[..], mark].concat()
}

/// The revision in the key of a record.
pub fn revision_of(key: &[u8]) -> i64 {
    key.first_chunk().map_or(0, |bytes| i64::from_be_bytes(*bytes))
}

/// The revision up to which records may have been removed. It is at least 1, the revision of an
/// empty database.
pub fn compacted_revision(database: &Database) -> io::Result<i64> {
    let meta = database.read(META)?;
    let known = COMPACTED.iter().filter_map(|name| meta.get(*name));
    Ok(known.map(|key| revision_of(key)).fold(1, i64::max))
}
