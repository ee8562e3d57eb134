//! How long each call to a host takes.

use std::time::Duration;

use planner::host::rendered_file::sha256;
use tokio::time::Instant;

/// The latencies of one host. They do not use the world's random source, so calls to other hosts
/// cannot change them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Latency {
    calls: u64,
    /// When the latest call arrived, and how long it took.
    latest: Option<(Instant, Duration)>,
}

impl Latency {
    /// The latency of a call that arrives now.
    ///
    /// Calls that arrive at the same simulated instant take equally long. Their order depends on
    /// real threads, because the provider reads archives from disk, and must not change the outcome
    /// of a run.
    pub(crate) fn next(&mut self, seed: u64, host: &str) -> Duration {
        self.calls += 1;
        let now = Instant::now();
        if let Some((arrived, latency)) = self.latest
            && arrived == now
        {
            return latency;
        }
        let drawn = sha256(format!("{seed} {host} {}", self.calls).as_bytes());
        let drawn = u64::from_str_radix(&drawn[..4], 16).unwrap_or_default();
        let latency = Duration::from_millis(30 + drawn % 700);
        self.latest = Some((now, latency));
        latency
    }
}
