//! How much of a database the keys of a prefix take.

use std::ops::{AddAssign, SubAssign};

use serde::Serialize;

/// The records of some keys. Their sizes include the keys, but not the unused parts of pages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// The keys that exist.
    pub keys: u64,
    /// The size of their current versions.
    pub live_bytes: u64,
    /// The size of the earlier versions and the deletions, which a compaction removes.
    pub history_bytes: u64,
    /// The number of those records.
    pub old_revisions: u64,
}

impl Counts {
    pub fn bytes(&self) -> u64 {
        self.live_bytes.saturating_add(self.history_bytes)
    }

    fn combine(&mut self, other: Self, operation: fn(u64, u64) -> u64) {
        self.keys = operation(self.keys, other.keys);
        self.live_bytes = operation(self.live_bytes, other.live_bytes);
        self.history_bytes = operation(self.history_bytes, other.history_bytes);
        self.old_revisions = operation(self.old_revisions, other.old_revisions);
    }
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_add);
    }
}

impl SubAssign for Counts {
    fn sub_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_sub);
    }
}

/// The keys that start with `prefix`. Without a final slash, it is a single key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    pub prefix: Vec<u8>,
    pub counts: Counts,
}

/// What a scan of a database has found below a prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scan {
    /// All keys.
    pub total: Counts,
    /// The keys below the prefix.
    pub selected: Counts,
    /// The largest and the most rewritten groups one segment deeper.
    pub groups: Vec<Group>,
    /// The same for two segments.
    pub subgroups: Vec<Group>,
}
