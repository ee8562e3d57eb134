//! Compares the keys of a backup with those of the cluster.

use std::collections::BTreeSet;

use super::batches::{max_put_bytes, put_bytes};
use crate::{digest::sha256, etcd_cluster::spec::RequestLimits, key::Stored};

/// A key as the cluster has it now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    /// 0 if the key is absent.
    pub mod_revision: i64,
    pub has_lease: bool,
    pub value_sha256: String,
}

/// What happens to a key, in the order in which that is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Recreate,
    Overwrite,
    /// It has another value, and `--overwrite` is not set.
    Changed,
    /// It returned after the accident, and was deleted again.
    DeletedLater,
    /// It had a lease, or has one now.
    Leased,
    /// Its conditional put would exceed `max-request-bytes`.
    TooLarge,
    Unchanged,
}

impl Verdict {
    pub const ALL: [Self; 7] = [
        Self::Recreate,
        Self::Overwrite,
        Self::Changed,
        Self::DeletedLater,
        Self::Leased,
        Self::TooLarge,
        Self::Unchanged,
    ];

    pub fn is_put(self) -> bool {
        matches!(self, Self::Recreate | Self::Overwrite)
    }
}

/// A key of the backup.
pub struct Entry {
    pub key: Vec<u8>,
    /// Its value in the backup.
    pub value: Vec<u8>,
    /// The revision that a put must find. 0 if the key is absent.
    pub mod_revision: i64,
    pub verdict: Verdict,
}

/// All keys that the backup has below the prefix, sorted.
pub struct Difference {
    pub entries: Vec<Entry>,
}

impl Difference {
    pub fn of(
        keys: impl Iterator<Item = ((Vec<u8>, Stored), Current)>,
        overwrites: bool,
        limits: RequestLimits,
    ) -> Self {
        let entries = keys.map(|((key, past), current)| {
            let exists = current.mod_revision != 0;
            let verdict = if exists && current.value_sha256 == sha256(&past.value) {
                Verdict::Unchanged
            } else if past.has_lease || current.has_lease {
                Verdict::Leased
            } else if exists && !overwrites {
                Verdict::Changed
            } else if put_bytes(&key, &past.value) > max_put_bytes(limits) {
                Verdict::TooLarge
            } else if exists {
                Verdict::Overwrite
            } else {
                Verdict::Recreate
            };
            Entry { key, value: past.value, mod_revision: current.mod_revision, verdict }
        });
        Self { entries: entries.collect() }
    }

    /// Withholds the keys that were deleted again after the deletion that is reverted.
    pub fn skip(&mut self, deleted_later: &BTreeSet<Vec<u8>>) {
        for entry in self.entries.iter_mut().filter(|entry| deleted_later.contains(&entry.key)) {
            if entry.verdict != Verdict::Unchanged {
                entry.verdict = Verdict::DeletedLater;
            }
        }
    }

    pub fn with(&self, verdict: Verdict) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| entry.verdict == verdict).collect()
    }

    /// The keys to write.
    pub fn puts(&self) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| entry.verdict.is_put()).collect()
    }
}
