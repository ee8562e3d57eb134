//! Applies deltas to a snapshot file.
//!
//! etcd stores each change under its revision, so a replay appends the records that the member
//! itself wrote (`storeTxnWrite` in `kvstore_txn.go`). The same input always gives the same bytes.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufRead, Read},
    path::Path,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use prost::Message;

use super::{
    bolt::{Appender, Database, WithoutChecksum},
    line::{FORMAT, Line},
    mvcc::{KEYS, LEASES, compacted_revision, record_key, revision_of},
};

/// The TTL of a lease that ended before its delta was saved.
const UNKNOWN_TTL_S: i64 = 60;

/// Far more than any request that etcd can replicate.
const MAX_LINE_BYTES: u64 = 256 << 20;

/// `mvccpb.KeyValue`. A deletion has only the key.
#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(int64, tag = "2")]
    create_revision: i64,
    #[prost(int64, tag = "3")]
    mod_revision: i64,
    #[prost(int64, tag = "4")]
    version: i64,
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
    #[prost(int64, tag = "6")]
    lease: i64,
}

/// `leasepb.Lease`, without a checkpoint.
#[derive(Clone, PartialEq, Message)]
struct Lease {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(int64, tag = "2")]
    ttl_s: i64,
}

/// Why deltas cannot be applied. It never quotes their content.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The snapshot or the stream of deltas failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A delta is not in the expected format.
    #[error("a delta is malformed or incomplete after revision {0}")]
    Malformed(i64),
    /// A later version wrote a delta.
    #[error("a delta has format {0}, which only a later provider version can read")]
    NewerFormat(u32),
    /// The deltas have a gap, or end early.
    #[error("the deltas do not contain revision {0}")]
    Missing(i64),
    /// Two inputs disagree.
    #[error("at revision {0}, the deltas continue a different history of the cluster")]
    OtherHistory(i64),
    /// A replay cannot undo changes.
    #[error("the snapshot already has revision {0}, which is past the target")]
    PastTarget(i64),
}

/// The resulting snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replayed {
    /// Size of the database in bytes.
    pub size: u64,
    /// SHA-256 of the database in hex.
    pub sha256: String,
}

/// Brings the snapshot at `path` to revision `target` with `deltas`, which are concatenated in
/// order. After an error, the file has no valid checksum or is unchanged. Blocks.
pub fn replay(path: &Path, deltas: impl BufRead, target: i64) -> Result<Replayed, ReplayError> {
    let (size, sha256) = replay_reporting(path, deltas, target, |_| {})?.append_checksum()?;
    Ok(Replayed { size, sha256 })
}

/// Like [`replay`], and reports the revision after each delta.
pub(super) fn replay_reporting(
    path: &Path,
    mut deltas: impl BufRead,
    target: i64,
    report: impl Fn(i64),
) -> Result<WithoutChecksum, ReplayError> {
    let mut replay = Replay::open(path, target)?;
    let mut timeline = None;
    while let Some(line) = replay.read(&mut deltas)? {
        let Line::Begin { format, timeline: own, from, to } = line else {
            return Err(ReplayError::Malformed(replay.revision));
        };
        if format > FORMAT {
            return Err(ReplayError::NewerFormat(format));
        }
        if *timeline.get_or_insert_with(|| own.clone()) != own {
            return Err(ReplayError::OtherHistory(from));
        }
        replay.apply(&mut deltas, from, to)?;
        report(replay.revision);
    }
    replay.finish()
}

struct Replay {
    database: Database,
    keys: Appender,
    leases: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The IDs of the leases that the snapshot lacks.
    granted: BTreeSet<i64>,
    /// The keys that are attached to a lease in `granted`, with its ID.
    attached: BTreeMap<Vec<u8>, i64>,
    target: i64,
    revision: i64,
    /// The position of the last change within `revision`.
    index: i64,
    /// The last record, if it is a put at `revision`. Compaction removes any other kind.
    last_put: Option<Vec<u8>>,
}

impl Replay {
    fn open(path: &Path, target: i64) -> Result<Self, ReplayError> {
        let database = Database::open(path)?;
        let keys = database.appender(KEYS)?;
        // Compaction can remove the newest records (`restore` in `kvstore.go`).
        let newest = keys.last().map_or(0, |(key, _)| revision_of(key));
        let revision = newest.max(compacted_revision(&database)?);
        if revision > target {
            return Err(ReplayError::PastTarget(revision));
        }
        // The record with which a restore raises the revision is empty.
        let last_put = keys.last().filter(|(key, record)| {
            revision_of(key) == revision
                && key.len() == record_key(0, 0, false).len()
                && !record.is_empty()
        });
        Ok(Self {
            last_put: last_put.map(|(_, record)| record.to_vec()),
            leases: database.read(LEASES)?,
            granted: BTreeSet::new(),
            attached: BTreeMap::new(),
            database,
            keys,
            target,
            revision,
            index: 0,
        })
    }

    fn read(&self, deltas: &mut impl BufRead) -> Result<Option<Line>, ReplayError> {
        let mut line = Vec::new();
        if Read::take(deltas, MAX_LINE_BYTES).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        let line = serde_json::from_slice(&line);
        line.map(Some).map_err(|_| ReplayError::Malformed(self.revision))
    }

    /// Applies the rest of one delta.
    fn apply(&mut self, deltas: &mut impl BufRead, from: i64, to: i64) -> Result<(), ReplayError> {
        let start = self.revision;
        if from > start {
            return Err(ReplayError::Missing(start + 1));
        }
        // A delta of the same history repeats the last change that the database has.
        let mut unconfirmed = if from < to && start <= to { self.last_put.clone() } else { None };
        let mut ttls = BTreeMap::new();
        loop {
            let malformed = ReplayError::Malformed(self.revision);
            let (revision, pair) = match self.read(deltas)? {
                Some(Line::End) => break,
                Some(Line::Lease { id, ttl_s }) => {
                    ttls.extend(ttl_s.map(|ttl_s| (id, ttl_s)));
                    continue;
                }
                line => line.and_then(change).ok_or(malformed)?,
            };
            if revision == start {
                unconfirmed.take_if(|record| *record == pair.encode_to_vec());
            } else if start < revision && revision <= self.target {
                self.append(revision, &pair)?;
                self.attach(pair.key, pair.lease, ttls.get(&pair.lease).copied());
            }
        }
        if unconfirmed.is_some() {
            return Err(ReplayError::OtherHistory(start));
        }
        Ok(())
    }

    fn append(&mut self, revision: i64, pair: &KeyValue) -> Result<(), ReplayError> {
        self.index = match revision - self.revision {
            0 => self.index + 1,
            1 => 0,
            _ => return Err(ReplayError::Missing(self.revision + 1)),
        };
        self.revision = revision;
        let is_deletion = pair.mod_revision == 0;
        let record = pair.encode_to_vec();
        self.last_put = (!is_deletion).then(|| record.clone());
        let key = record_key(revision, self.index, is_deletion);
        Ok(self.keys.push(&mut self.database, key, record)?)
    }

    /// Records the lease of a changed key, which is 0 for a deletion. A key whose lease does not
    /// exist would never expire.
    fn attach(&mut self, key: Vec<u8>, id: i64, ttl_s: Option<i64>) {
        let name = id.to_be_bytes().to_vec();
        if id != 0 && (ttl_s.is_some() || !self.leases.contains_key(&name)) {
            let ttl_s = ttl_s.unwrap_or(UNKNOWN_TTL_S);
            if self.leases.insert(name, Lease { id, ttl_s }.encode_to_vec()).is_none() {
                self.granted.insert(id);
            }
        }
        if self.granted.contains(&id) {
            self.attached.insert(key, id);
        } else {
            self.attached.remove(&key);
        }
    }

    fn finish(mut self) -> Result<WithoutChecksum, ReplayError> {
        if self.revision < self.target {
            return Err(ReplayError::Missing(self.revision + 1));
        }
        // A new leader spreads the expiries of its leases (`Promote` in `lessor.go`), so leases
        // that have ended would delay the expiry of the others.
        let in_use = self.attached.into_values().collect();
        for id in self.granted.difference(&in_use) {
            self.leases.remove(id.to_be_bytes().as_slice());
        }
        let leases = Appender::of(&mut self.database, self.leases)?;
        Ok(self.database.commit([(KEYS, self.keys), (LEASES, leases)])?)
    }
}

/// The revision and the record of a put or a deletion.
fn change(line: Line) -> Option<(i64, KeyValue)> {
    match line {
        Line::Delete { revision, key } => {
            let key = key.into_bytes()?;
            Some((revision, KeyValue { key, ..KeyValue::default() }))
        }
        Line::Put { revision, key, created, version, lease, value } => {
            let pair = KeyValue {
                key: key.into_bytes()?,
                create_revision: created,
                mod_revision: revision,
                version,
                value: BASE64_STANDARD.decode(value).ok()?,
                lease,
            };
            Some((revision, pair))
        }
        Line::Begin { .. } | Line::Lease { .. } | Line::End => None,
    }
}
