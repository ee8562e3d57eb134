//! Backoff and limits for polls and retries.

use std::{
    hash::{BuildHasher, Hasher, RandomState},
    time::Duration,
};

/// Delays and attempt limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pace {
    /// The first delay.
    pub first: Duration,
    /// The maximum delay. Each delay is 1.5 times the previous one.
    pub max: Duration,
    /// The maximum number of attempts after transient errors.
    pub attempts: u32,
    /// How often Proxmox may report a newly started task as unknown before the task counts as lost.
    pub unknown_task_polls: u32,
    /// How often a storage is polled for a newly written file.
    pub read_back_polls: u32,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            first: Duration::from_millis(200),
            max: Duration::from_secs(3),
            attempts: 5,
            unknown_task_polls: 12,
            read_back_polls: 25,
        }
    }
}

impl Pace {
    pub(crate) fn delays(self) -> Delays {
        Delays { next: self.first, max: self.max }
    }
}

/// Grows from `first` to `most`.
#[derive(Debug)]
pub(crate) struct Delays {
    next: Duration,
    max: Duration,
}

impl Delays {
    /// Sleeps for the next delay, shortened by up to a quarter so that concurrent callers do not
    /// retry together.
    pub(crate) async fn wait(&mut self) {
        let quarter = self.next / 4;
        let share = RandomState::new().build_hasher().finish() % 1024;
        let jitter = quarter * u32::try_from(share).unwrap_or(0) / 1024;
        tokio::time::sleep(self.next.saturating_sub(jitter)).await;
        self.next = (self.next * 3 / 2).min(self.max);
    }
}
