//! How the backups of a schedule went on one host.

use serde::{Deserialize, Serialize};

/// Format of records that this build writes.
pub const FORMAT: u32 = 1;

/// Written by the helper after each run. All instants are in milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// [`FORMAT`].
    pub format: u32,
    /// When the newest backup that this host knows of was taken, by any host; 0 for none.
    pub verified_ms: i64,
    /// Where it lies.
    pub object: String,
    /// [`Job::fingerprint`](super::Job::fingerprint) at the last run that went well.
    #[serde(default)]
    pub fingerprint: String,
    /// What went wrong in that run and cost no backup, in sentences.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Runs that failed since the last one that went well.
    pub failures: u32,
    /// Why the last one failed.
    pub error: String,
    /// When a backup was last restored here to see that it can be; 0 for never.
    #[serde(default)]
    pub rehearsed_ms: i64,
    /// Why the last one could not be.
    #[serde(default)]
    pub rehearsal_error: String,
    /// SHA-256 of what is saved only when it changes: the keys of a CA.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub content: String,
}
