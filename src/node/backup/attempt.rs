//! The time limit and the result that cluster backups and CA backups share.

use std::time::Duration;

use crate::failure::Failed;

/// The time limit of a backup, before the allowance for its size.
pub(super) const BASE: Duration = Duration::from_mins(2);

pub(super) struct Done {
    pub(super) text: String,
    pub(super) taken_ms: i64,
    pub(super) place: String,
    /// Whether this host took the backup or confirmed that it is current.
    pub(super) is_ours: bool,
    /// SHA-256 of the CA archive; empty for a cluster backup.
    pub(super) content: String,
    /// Problems that did not prevent the backup.
    pub(super) warnings: Vec<String>,
}

/// The warning for a local copy that cannot be written.
pub(super) fn only_in_bucket(failed: &Failed) -> String {
    format!(
        "The local copy was skipped, so the backup is only in the bucket: {}",
        failed.with_hint()
    )
}
