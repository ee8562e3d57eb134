//! How etcd stores its history in a database.

use std::io;

use prost::Message;

use super::bolt::{Database, corrupt};

/// The bucket with the changes of all keys.
pub const KEYS: &[u8] = b"key";
pub(super) const LEASES: &[u8] = b"lease";
pub(super) const META: &[u8] = b"meta";
/// The key in that bucket that holds the revision up to which etcd compacts when it starts.
pub(super) const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
/// The keys in that bucket that hold the revision of the last compaction.
pub(super) const COMPACTED: [&[u8]; 2] = [b"finishedCompactRev", SCHEDULED_COMPACTION];
pub(super) const ALARMS: &[u8] = b"alarm";

/// `leasepb.Lease`, without a checkpoint.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Lease {
    #[prost(int64, tag = "1")]
    pub(super) id: i64,
    #[prost(int64, tag = "2")]
    pub(super) ttl_s: i64,
}

/// `mvccpb.KeyValue`. A deletion has only the key.
#[derive(Clone, PartialEq, Message)]
pub(super) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(int64, tag = "2")]
    pub(super) create_revision: i64,
    #[prost(int64, tag = "3")]
    pub(super) mod_revision: i64,
    #[prost(int64, tag = "4")]
    pub(super) version: i64,
    #[prost(bytes = "vec", tag = "5")]
    pub(super) value: Vec<u8>,
    #[prost(int64, tag = "6")]
    pub(super) lease: i64,
}

impl KeyValue {
    pub(super) fn is_deletion(&self) -> bool {
        self.mod_revision == 0
    }
}

/// `mvccpb.KeyValue` without its value, which is not copied.
#[derive(Clone, PartialEq, Message)]
pub(super) struct KeyOnly {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(int64, tag = "4")]
    pub(super) version: i64,
    #[prost(int64, tag = "6")]
    pub(super) lease: i64,
}

impl KeyOnly {
    pub(super) fn of(record: &[u8]) -> io::Result<Self> {
        Self::decode(record).map_err(|_| corrupt("a record cannot be decoded"))
    }
}

/// The key of a record: revision, `_`, position, and `t` for a deletion (`revision.go`).
pub(super) fn record_key(revision: i64, index: i64, is_deletion: bool) -> Vec<u8> {
    let mark: &[u8] = if is_deletion { b"t" } else { b"" };
    [&revision.to_be_bytes()[..], &b"_"[..], &index.to_be_bytes()[..], mark].concat()
}

/// Whether the key of a record is that of a put.
pub(super) fn is_put(key: &[u8]) -> bool {
    key.len() == 2 * size_of::<i64>() + 1
}

/// Whether this is the key of a put or of a deletion.
pub(super) fn is_record_key(key: &[u8]) -> bool {
    let put = if is_put(key) { key } else { key.strip_suffix(b"t").unwrap_or_default() };
    is_put(put) && put[size_of::<i64>()] == b'_'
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
