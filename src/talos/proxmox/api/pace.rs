//! Backoff and limits for polls and retries.

use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};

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
    /// The delays between the attempts of one request.
    pub(crate) fn retries(self) -> impl Iterator<Item = Duration> + Send + Sync + Unpin {
        let mut delays = self.delays();
        (1..self.attempts).map(move |_| delays.next_delay())
    }

    pub(crate) fn delays(self) -> Delays {
        let divided_by = |divisor: u32| {
            ExponentialBuilder::new()
                .with_min_delay(self.first / divisor)
                .with_max_delay(self.max / divisor)
                .with_factor(1.5)
                .without_max_times()
        };
        Delays { fixed: divided_by(2).build(), jittered: divided_by(4).with_jitter().build() }
    }
}

/// Endless delays that grow from [`Pace::first`] to [`Pace::max`]. Each is shortened by up to a
/// quarter, so that concurrent callers do not retry together.
///
/// backon's jitter always adds up to 100%, so it is applied to only one part of the delay.
#[derive(Debug)]
pub(crate) struct Delays {
    /// Half of the delay.
    fixed: ExponentialBackoff,
    /// Between a quarter and half of the delay.
    jittered: ExponentialBackoff,
}

impl Delays {
    /// Sleeps for the next delay.
    pub(crate) async fn wait(&mut self) {
        tokio::time::sleep(self.next_delay()).await;
    }

    fn next_delay(&mut self) -> Duration {
        self.fixed.next().unwrap_or_default() + self.jittered.next().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_to_their_limit() {
        let pace =
            Pace { first: Duration::from_secs(4), max: Duration::from_secs(10), ..Pace::default() };
        let mut delays = pace.delays();
        for seconds in [4, 6, 9, 10, 10, 10] {
            let longest = Duration::from_secs(seconds);
            let delay = delays.next_delay();
            assert!((longest * 3 / 4..=longest).contains(&delay), "{seconds}: {delay:?}");
        }
    }
}
