//! What a host stores for point-in-time recovery.

use serde::{Deserialize, Serialize};

use crate::name::Name;

/// The part of a job that enables point-in-time recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Seconds between two deltas. It divides an hour.
    pub interval_s: u32,
    /// For how long recovery points are kept.
    pub days: u32,
}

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
