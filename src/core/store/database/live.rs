//! Reads the history of the keys from the file of a running member (ADR 55).
//!
//! A watch or a range request would make the member decode all that it sends, while it blocks
//! writes. Reading the file costs it nothing, but takes no lock, so the member may reuse a page
//! that the reader has yet to visit.
//!
//! The records are ordered by revision. A write replaces only the last pages, so the reader starts
//! there, and has passed them within microseconds. The others change only in a compaction, which
//! etcd records before it starts. For example, a scan during which revision 9000 is compacted fails
//! with [`LiveError::Changed`], and so does one that meets revision 9003 right after 9005.

use std::{collections::HashSet, fs::File, io, ops::ControlFlow};

use formats::etcd::key::{Change, Stored};
use prost::Message as _;

use super::{
    bolt::Database,
    chain::Chain,
    mvcc::{
        COMPACTED, KEYS, KeyOnly, KeyValue, META, compacted_revision, is_put, is_record_key,
        revision_of,
    },
};

/// Why a scan has no result.
#[derive(Debug, thiserror::Error)]
pub enum LiveError {
    /// It helps to wait.
    #[error("the member is compacting its history")]
    Compacting,
    /// It helps to scan again.
    #[error("the member changed its database while it was read")]
    Changed,
    /// The file is unreadable or corrupt, or a page was reused.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A member's database, as of its last commit.
pub struct Live {
    file: File,
    database: Database,
    /// The oldest revision that can be read. All later changes are complete.
    pub compacted: i64,
    /// The newest revision.
    pub revision: i64,
}

/// One put or deletion.
pub(super) struct Record<'a> {
    pub(super) revision: i64,
    pub(super) key: Vec<u8>,
    pub(super) is_put: bool,
    /// Whether the key's previous record, if it has one, is a deletion.
    pub(super) is_first: bool,
    pub(super) encoded: &'a [u8],
}

/// Selects a part of the history.
#[derive(Clone, Debug, Default)]
pub struct HistoryQuery {
    /// The keys that start with any of these.
    pub prefixes: Vec<Vec<u8>>,
    /// The changes after this revision, or after the compacted one if that is later.
    pub after: i64,
    /// Later puts are omitted.
    pub puts_until: i64,
    /// Whether deletions are included.
    pub with_deletions: bool,
    /// Whether the put of each key that existed at `after` is included, unless that is compacted.
    pub with_state: bool,
    /// Whether puts have their values.
    pub with_values: bool,
    /// Only the newest changes of this many revisions.
    pub max_revisions: Option<u64>,
}

impl Live {
    /// Fails while a compaction is in progress.
    pub fn new(file: File) -> Result<Self, LiveError> {
        let database = Database::new(file.try_clone()?)?;
        let meta = database.read(META)?;
        let [finished, scheduled] =
            COMPACTED.map(|name| meta.get(name).map(|key| revision_of(key)));
        if scheduled > finished {
            return Err(LiveError::Compacting);
        }
        let (compacted, revision) =
            (compacted_revision(&database)?, Chain::of(&database)?.revision);
        Ok(Self { file, database, compacted, revision })
    }

    /// The same file as of its newest commit, unless it has been compacted since.
    pub(super) fn reopen(&self) -> Result<Self, LiveError> {
        let newest = Self::new(self.file.try_clone()?)?;
        if newest.compacted == self.compacted { Ok(newest) } else { Err(LiveError::Changed) }
    }

    /// Visits the records, newest first. After an error, what was visited must be discarded.
    pub(super) fn visit(
        &self,
        mut visit: impl FnMut(Record<'_>) -> ControlFlow<()>,
    ) -> Result<(), LiveError> {
        let mut later = vec![u8::MAX];
        // The newest revision of which no record has been seen.
        let mut expected = self.revision;
        let mut outcome = None;
        let walked = self.database.visit_backwards(KEYS, |position, encoded| {
            let revision = revision_of(position);
            let is_next = revision >= expected || expected <= self.compacted;
            let is_in_order = is_record_key(position) && position < later.as_slice() && is_next;
            let Some(pair) = KeyOnly::of(encoded).ok().filter(|_| is_in_order) else {
                outcome = Some(Err(LiveError::Changed));
                return ControlFlow::Break(());
            };
            position.clone_into(&mut later);
            expected = revision.saturating_sub(1);
            // The record with which a restore raises the revision has no key.
            if pair.key.is_empty() {
                return ControlFlow::Continue(());
            }
            let (is_put, is_first) = (is_put(position), pair.version == 1);
            let flow = visit(Record { revision, key: pair.key, is_put, is_first, encoded });
            if flow.is_break() {
                outcome = Some(Ok(()));
            }
            flow
        });
        self.reopen()?;
        walked?;
        outcome.unwrap_or(if expected > self.compacted { Err(LiveError::Changed) } else { Ok(()) })
    }

    /// Sends the selected changes, newest first. Returns the newest revision that
    /// `max_revisions` has omitted. Blocks.
    pub fn history(
        &self,
        query: &HistoryQuery,
        mut send: impl FnMut(Change) -> ControlFlow<()>,
    ) -> Result<Option<i64>, LiveError> {
        let after = query.after.max(self.compacted);
        let has_state = query.with_state && query.after >= self.compacted;
        // The keys whose state is known, and that may have older records.
        let mut known = HashSet::new();
        let (mut revisions, mut last_sent, mut omitted) = (0, None, None);
        let mut is_decodable = true;
        self.visit(|record| {
            let Record { revision, is_put, .. } = record;
            if revision <= after && !has_state {
                return ControlFlow::Break(());
            }
            if !query.prefixes.iter().any(|prefix| record.key.starts_with(prefix)) {
                return ControlFlow::Continue(());
            }
            let is_selected = if revision > after {
                if is_put { revision <= query.puts_until } else { query.with_deletions }
            } else if self.is_oldest(&record) {
                !known.remove(&record.key) && is_put
            } else {
                known.insert(record.key.clone()) && is_put
            };
            if !is_selected {
                return ControlFlow::Continue(());
            }
            revisions += u64::from(last_sent.replace(revision) != Some(revision));
            if query.max_revisions.is_some_and(|limit| revisions > limit) {
                omitted = Some(revision);
                return ControlFlow::Break(());
            }
            let Ok(pair) = KeyValue::decode(record.encoded) else {
                is_decodable = false;
                return ControlFlow::Break(());
            };
            let value = if query.with_values { pair.value } else { Vec::new() };
            let stored = is_put.then_some(Stored { value, has_lease: pair.lease != 0 });
            send(Change { revision, key: record.key, stored })
        })?;
        if is_decodable { Ok(omitted) } else { Err(LiveError::Changed) }
    }

    /// Whether no older put of the key can be its newest record so far. A scan may then forget the
    /// key, so its memory depends on the keys that have changed since the last compaction.
    pub(super) fn is_oldest(&self, record: &Record<'_>) -> bool {
        record.is_put && (record.is_first || record.revision <= self.compacted)
    }
}

#[cfg(test)]
pub(super) mod tests;
