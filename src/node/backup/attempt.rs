//! The time limit and the result that cluster backups and CA backups share.

use crate::failure::Failed;

pub(super) struct CompletedBackup {
    pub(super) text: String,
    pub(super) taken_ms: i64,
    pub(super) place: String,
    /// Whether this host took the backup or confirmed that it is current.
    pub(super) is_ours: bool,
    /// SHA-256 of the CA archive; empty for a cluster backup.
    pub(super) content: String,
    /// Failures that did not prevent the backup.
    pub(super) warnings: Vec<Warning>,
}

/// The part of the run that failed, and the text of the warning.
pub(super) type Warning = (Part, String);

/// A part of a run that can fail although the backup succeeds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    PreviousBackup,
    Quorum,
    Divergence,
    LocalCopy,
    Deltas,
    Users,
    Pruning,
    Ping,
}

impl Part {
    pub(super) const ALL: [Self; 8] = [
        Self::PreviousBackup,
        Self::Quorum,
        Self::Divergence,
        Self::LocalCopy,
        Self::Deltas,
        Self::Users,
        Self::Pruning,
        Self::Ping,
    ];

    /// Its name in the record and the metrics.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::PreviousBackup => "previous_backup",
            Self::Quorum => "quorum",
            Self::Divergence => "divergence",
            Self::LocalCopy => "local_copy",
            Self::Deltas => "deltas",
            Self::Users => "users",
            Self::Pruning => "pruning",
            Self::Ping => "ping",
        }
    }
}

/// The warning for a local copy that cannot be written.
pub(super) fn local_copy_skipped_warning(failed: &Failed) -> Warning {
    let why = failed.with_hint();
    (
        Part::LocalCopy,
        format!("The local copy was skipped, so the backup is only in the bucket: {why}"),
    )
}
