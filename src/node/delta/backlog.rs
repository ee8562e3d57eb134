//! Decides whether a member can afford a watch, before the watch is opened (ADR 29).
//!
//! A member decodes all changes since the start of a watch at once (`syncWatchers` in
//! `watchable_store.go`), and its API does not report their size. All members store the same
//! records, so they are measured in the file of any one.

use std::{io, ops::ControlFlow, path::Path};

use formats::etcd::member::DATABASE;
use store::database::{
    Database,
    mvcc::{KEYS, compacted_revision, revision_of},
};

use super::capture::Gap;
use crate::files::bounded;

/// The member's heap grows by about four times the backlog: it decodes the records, encodes the
/// response, and collects its garbage late. This keeps that below 256 MiB, which `cargo lab bench
/// deltas` measures.
const MAX_BYTES: u64 = 48 << 20;

/// The bytes that are counted for each change in addition to its record, because the member builds
/// an event for each.
const EVENT_BYTES: u64 = 200;

/// The least space that a change takes in the file: its header in the page, its revision, and a key
/// of one byte.
const MIN_STORED_BYTES: u64 = 36;

/// What is known about the changes that a watch would read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backlog {
    /// The member can send them.
    Small,
    /// A snapshot must replace them.
    Gap(Gap),
    /// The file lacks some of them yet, or changed while it was read.
    Unknown,
}

impl Backlog {
    /// Estimates the backlog from the size of the whole database, which is its upper bound.
    pub(crate) fn from_database_size(used_bytes: u64) -> Self {
        let most = (used_bytes / MIN_STORED_BYTES).saturating_mul(MIN_STORED_BYTES + EVENT_BYTES);
        if (1..=MAX_BYTES).contains(&most) { Self::Small } else { Self::Unknown }
    }

    /// Measures the changes since revision `from` in the data directory of a member that has
    /// reached `to`. It takes no lock, reads at most about the limit, and blocks.
    pub fn measure(data_directory: &Path, from: i64, to: i64) -> io::Result<Self> {
        let database = Database::new(bounded::open(&data_directory.join(DATABASE))?)?;
        let compacted = compacted_revision(&database)?;
        if compacted > from {
            return Ok(Self::Gap(Gap::Compacted(compacted)));
        }
        // The member may reuse pages meanwhile. Consecutive revisions show that none was missed.
        let mut oldest = None;
        let mut bytes = 0;
        database.visit_backwards(KEYS, |key, record| {
            let revision = revision_of(key);
            let is_next =
                oldest.map_or(revision >= to, |later| (later - 1..=later).contains(&revision));
            if !is_next || revision < from || bytes > MAX_BYTES {
                return ControlFlow::Break(());
            }
            oldest = Some(revision);
            bytes += record.len() as u64 + EVENT_BYTES;
            ControlFlow::Continue(())
        })?;
        Ok(match oldest {
            _ if bytes > MAX_BYTES => {
                Self::Gap(Gap::TooManyBytes { from, limit_mib: MAX_BYTES >> 20 })
            }
            // A compaction at `from` may have removed that revision itself.
            Some(oldest) if oldest <= from + 1 => Self::Small,
            _ => Self::Unknown,
        })
    }
}
