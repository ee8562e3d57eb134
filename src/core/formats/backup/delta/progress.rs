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
    /// The number of consecutive runs whose snapshot did not start a chain.
    #[serde(default)]
    pub failed_starts: u32,
    /// When the last of those runs ended, in Unix milliseconds.
    #[serde(default)]
    pub failed_start_ms: i64,
}

impl Progress {
    /// Whether a gap may trigger a snapshot. After each failure the pause grows: 1, 4, 16 and then
    /// 30 minutes, the default interval between snapshots.
    pub fn may_take_snapshot(&self, now_ms: i64) -> bool {
        let pause_min = match self.failed_starts {
            0 => 0,
            1 => 1,
            2 => 4,
            3 => 16,
            _ => 30,
        };
        // A clock that was set back ends the pause.
        !(0..pause_min * 60_000).contains(&now_ms.saturating_sub(self.failed_start_ms))
    }
}

/// The schedule's [`Progress`]. It is separate from its record, which another unit writes.
pub fn progress_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/backups/{schedule}.deltas.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_that_do_not_help_become_as_rare_as_scheduled_ones() {
        let (mut progress, mut minutes) = (Progress::default(), Vec::new());
        for minute in 0..90 {
            if progress.may_take_snapshot(minute * 60_000) {
                progress.failed_starts += 1;
                progress.failed_start_ms = minute * 60_000;
                minutes.push(minute);
            }
        }
        assert_eq!(minutes, [0, 1, 5, 21, 51, 81]);
        assert!(progress.may_take_snapshot(0));
    }
}
