//! Reads deltas, and checks that they continue a database without a gap.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, Read},
    ops::ControlFlow,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use prost::Message;

use super::{
    bolt::Database,
    line::{FORMAT, Line},
    mvcc::{KEYS, KeyValue, compacted_revision, is_put, revision_of},
};

/// Far more than any request that etcd can replicate.
const MAX_LINE_BYTES: u64 = 256 << 20;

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

/// A change that follows the database.
pub(super) struct Next {
    pub(super) revision: i64,
    /// Its position within the revision.
    pub(super) index: i64,
    pub(super) pair: KeyValue,
    /// The TTL of its lease, if the delta has it.
    pub(super) ttl_s: Option<i64>,
}

/// The end of a history, which deltas can extend.
pub(super) struct Chain {
    pub(super) revision: i64,
    /// The position of the last change within `revision`.
    index: i64,
    /// The last record, if it is a put at `revision`. Compaction removes any other kind.
    last_put: Option<Vec<u8>>,
}

impl Chain {
    /// The end of a history whose last change is unknown.
    pub(super) fn at(revision: i64) -> Self {
        Self { revision, index: 0, last_put: None }
    }

    pub(super) fn of(database: &Database) -> io::Result<Self> {
        // Compaction can remove the newest records (`restore` in `kvstore.go`).
        let mut chain = Self::at(compacted_revision(database)?);
        database.visit_backwards(KEYS, |key, record| {
            chain.revision = chain.revision.max(revision_of(key));
            // The record with which a restore raises the revision is empty.
            if revision_of(key) == chain.revision && is_put(key) && !record.is_empty() {
                chain.last_put = Some(record.to_vec());
            }
            ControlFlow::Break(())
        })?;
        Ok(chain)
    }

    /// Passes each change up to revision `target` to `apply`. The deltas are concatenated in order,
    /// and `report` receives the revision after each.
    pub(super) fn follow(
        mut self,
        mut deltas: impl BufRead,
        target: i64,
        apply: &mut dyn FnMut(Next) -> io::Result<()>,
        report: impl Fn(i64),
    ) -> Result<(), ReplayError> {
        if self.revision > target {
            return Err(ReplayError::PastTarget(self.revision));
        }
        let mut timeline = None;
        while let Some(line) = self.read(&mut deltas)? {
            let Line::Begin { format, timeline: own, from, to } = line else {
                return Err(ReplayError::Malformed(self.revision));
            };
            if format > FORMAT {
                return Err(ReplayError::NewerFormat(format));
            }
            if *timeline.get_or_insert_with(|| own.clone()) != own {
                return Err(ReplayError::OtherHistory(from));
            }
            self.follow_one(&mut deltas, (from, to), target, apply)?;
            report(self.revision);
        }
        if self.revision < target {
            return Err(ReplayError::Missing(self.revision + 1));
        }
        Ok(())
    }

    fn read(&self, deltas: &mut impl BufRead) -> Result<Option<Line>, ReplayError> {
        let mut line = Vec::new();
        if Read::take(deltas, MAX_LINE_BYTES).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        let line = serde_json::from_slice(&line);
        line.map(Some).map_err(|_| ReplayError::Malformed(self.revision))
    }

    /// Reads the rest of one delta.
    fn follow_one(
        &mut self,
        deltas: &mut impl BufRead,
        (from, to): (i64, i64),
        target: i64,
        apply: &mut dyn FnMut(Next) -> io::Result<()>,
    ) -> Result<(), ReplayError> {
        let start = self.revision;
        if from > start {
            return Err(ReplayError::Missing(start + 1));
        }
        // A delta of the same history repeats the last change that the database has.
        let mut unconfirmed = if from < to && start <= to { self.last_put.clone() } else { None };
        let mut ttl_by_lease = BTreeMap::new();
        loop {
            let malformed = ReplayError::Malformed(self.revision);
            let (revision, pair) = match self.read(deltas)? {
                Some(Line::End) => break,
                Some(Line::Lease { id, ttl_s }) => {
                    ttl_by_lease.extend(ttl_s.map(|ttl_s| (id, ttl_s)));
                    continue;
                }
                line => line.and_then(change).ok_or(malformed)?,
            };
            if revision == start {
                unconfirmed.take_if(|record| *record == pair.encode_to_vec());
            } else if start < revision && revision <= target {
                self.advance(revision, &pair)?;
                let ttl_s = ttl_by_lease.get(&pair.lease).copied();
                apply(Next { revision, index: self.index, pair, ttl_s })?;
            }
        }
        if unconfirmed.is_some() {
            return Err(ReplayError::OtherHistory(start));
        }
        Ok(())
    }

    fn advance(&mut self, revision: i64, pair: &KeyValue) -> Result<(), ReplayError> {
        self.index = match revision.checked_sub(self.revision) {
            Some(0) => self.index + 1,
            Some(1) => 0,
            _ => return Err(ReplayError::Missing(self.revision.saturating_add(1))),
        };
        self.revision = revision;
        self.last_put = (!pair.is_deletion()).then(|| pair.encode_to_vec());
        Ok(())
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
