//! Retries of transient download failures.

use std::time::Duration;

use tokio::time::sleep;
use tracing::warn;

use super::Error;

/// Delays between attempts, long enough for a mirror to restart or recover from overload.
const PAUSES: [Duration; 3] =
    [Duration::from_millis(250), Duration::from_millis(500), Duration::from_secs(1)];

/// The remaining retries.
#[derive(Debug)]
pub(super) struct Retries(std::slice::Iter<'static, Duration>);

impl Retries {
    /// Allows four attempts.
    pub(super) fn new() -> Self {
        Self(PAUSES.iter())
    }

    /// Waits for the next attempt.
    ///
    /// # Errors
    /// The error of the last attempt, if it is permanent or no retries remain.
    pub(super) async fn wait(&mut self, error: Error) -> Result<(), Error> {
        if !is_transient(&error) {
            return Err(error);
        }
        let Some(pause) = self.0.next() else {
            return Err(error);
        };
        warn!(%error, pause_ms = pause.as_millis(), "retrying the download");
        sleep(*pause).await;
        Ok(())
    }
}

/// Connection failures and timeouts are not retried, because waiting for them has already taken
/// long enough.
fn is_transient(error: &Error) -> bool {
    match error {
        Error::Fetch { source, .. } => !source.is_connect() && !source.is_timeout(),
        Error::Status { status, .. } => matches!(status, 408 | 429 | 500 | 502..=504),
        _ => false,
    }
}
