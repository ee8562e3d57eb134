//! The status of a backup schedule on one host.

use serde::{Deserialize, Serialize};

/// The record format that this version writes.
pub const FORMAT: u32 = 1;

/// Written by the helper after each run. Timestamps are in Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub format: u32,
    /// When the newest backup known to this host was taken, by any host; 0 if there is none.
    pub verified_ms: i64,
    /// The location of that backup.
    pub object: String,
    /// [`Job::fingerprint`](super::Job::fingerprint) at the last successful run.
    #[serde(default)]
    pub fingerprint: String,
    /// Failures in that run that did not prevent the backup.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The parts of that run that the warnings concern, as the metrics name them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_parts: Vec<String>,
    /// How many backups of the latest size fit in the local directory, including the existing ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<u64>,
    /// The number of consecutive failed runs.
    pub failures: u32,
    /// The error of the last failed run.
    pub error: String,
    /// The location of the marker which records that a recovery has superseded this cluster. This
    /// host uploads no backups because of it. Empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub superseded_by: String,
    /// When a restore test last succeeded on this host; 0 if never.
    #[serde(default)]
    pub rehearsed_ms: i64,
    /// The error of the last restore test, if it failed.
    #[serde(default)]
    pub rehearsal_error: String,
    /// SHA-256 of the CA archive, which is backed up only when it changes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub content: String,
}
