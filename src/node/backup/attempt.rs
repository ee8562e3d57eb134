//! The time limit and the result that cluster backups and CA backups share.

use std::time::Duration;

/// How long a backup may take beside what its size needs.
pub(super) const BASE: Duration = Duration::from_mins(2);

pub(super) struct Done {
    pub(super) text: String,
    pub(super) taken_ms: i64,
    pub(super) place: String,
    /// This host took it, or found that it is still current.
    pub(super) is_ours: bool,
    /// SHA-256 of what is saved only when it changes; else empty.
    pub(super) content: String,
    /// What went wrong and cost no backup, in sentences.
    pub(super) warnings: Vec<String>,
}
