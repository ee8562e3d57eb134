//! The newest recovery point that a host knows.

use serde::{Deserialize, Serialize};

use crate::name::Name;

/// The format of [`Progress`] that this version writes.
pub const PROGRESS_FORMAT: u32 = 1;

/// Written by the helper after each attempt to save a delta.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub format: u32,
    /// The job's fingerprint at the last successful run.
    pub fingerprint: String,
    /// The newest recovery point known to this host, in Unix milliseconds; 0 if there is none.
    pub at_ms: i64,
    /// The revision at that point.
    pub revision: i64,
    /// The error of the last run, if it failed.
    pub error: String,
}

/// The schedule's [`Progress`]. It is separate from its record, which another unit writes.
pub fn progress_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/backups/{schedule}.deltas.json")
}
