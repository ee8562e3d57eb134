//! The reports of the `backup` and `backups` commands.

use std::time::Duration;

use formats::duration;
use serde::Serialize;

use super::timestamp::Timestamp;

/// How long before the newest backup a listing of the recovery windows starts by default. A year of
/// deltas takes 600 requests.
pub const WINDOWS_PERIOD: &str = "336h";

/// Parses such a period.
pub fn windows_period(text: &str) -> Result<Duration, String> {
    let invalid = || format!("{text:?} is not a duration, such as 720h.");
    duration::milliseconds(text).map(Duration::from_millis).ok_or_else(invalid)
}

/// The result of `backup` for one schedule, or for a cluster that has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BackupRun {
    pub cluster: String,
    pub schedule: Option<String>,
    /// The host that took the backup.
    pub host: Option<String>,
    /// The backup's URL, or its path on that host.
    pub location: Option<String>,
    /// Problems that did not prevent the backup.
    pub warnings: Vec<String>,
    /// Why there is no backup.
    pub error: Option<String>,
}

/// The backups of one cluster in a bucket, or in a directory on one host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BackupListing {
    pub cluster: String,
    /// The cluster's folder. `None` if it has no backup schedule.
    pub location: Option<String>,
    /// The host of a directory.
    pub host: Option<String>,
    /// The number of all backups there.
    pub count: u64,
    pub total_bytes: u64,
    /// The latest of them, newest first.
    pub backups: Vec<StoredBackup>,
    /// Newest first. The space between two of them is a gap.
    pub recovery_windows: Vec<RecoveryWindow>,
    /// Set if there are earlier deltas, which the windows omit.
    pub recovery_windows_since: Option<Timestamp>,
    /// Why they could not be listed.
    pub error: Option<String>,
}

/// A complete backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoredBackup {
    /// Relative to the cluster's folder.
    pub path: String,
    pub schedule: String,
    pub taken_at: Timestamp,
    /// The size of the encrypted file.
    pub size_bytes: u64,
    /// `None` if it was not tested.
    pub passed_restore_test: Option<bool>,
    /// It contains this revision or a later one. Only `recover` reads the manifests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision_at_least: Option<i64>,
}

/// A span in which every revision can be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveryWindow {
    /// It can be an earlier cluster with the same name.
    pub cluster_id: String,
    pub from_time: Timestamp,
    pub to_time: Timestamp,
    pub from_revision: i64,
    pub to_revision: i64,
}
