//! Logs the progress of long transfers at level info.

use std::sync::atomic::{AtomicU64, Ordering};

/// Logs every 10 percent, or every 100 MB if the size is unknown.
#[derive(Debug)]
pub(crate) struct Progress {
    what: String,
    reported: AtomicU64,
}

/// The bytes between two log lines if the size is unknown.
const LOG_INTERVAL_BYTES: u64 = 100_000_000;

impl Progress {
    pub(crate) fn new(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            reported: AtomicU64::new(0),
        }
    }

    /// Reports that `done` of `all` bytes are transferred.
    pub(crate) fn at(&self, done: u64, all: Option<u64>) {
        let reached = match all {
            Some(all) if all > 0 => done.saturating_mul(10) / all,
            _ => done / LOG_INTERVAL_BYTES,
        };
        if self.reported.fetch_max(reached, Ordering::Relaxed) >= reached {
            return;
        }
        let what = &self.what;
        match all {
            Some(all) if all > 0 => {
                let percent = reached * 10;
                tracing::info!(
                    what,
                    percent,
                    done_bytes = done,
                    size_bytes = all,
                    "transfer progress"
                );
            }
            _ => tracing::info!(what, done_bytes = done, "transfer progress"),
        }
    }
}
