//! Notices that uploads are slow, so that hosts download the archives instead.
//!
//! Three hosts need 110 MB of archives, which take 45 s over an uplink of 20 Mbit/s. Hosts usually
//! reach the release pages or the mirror much faster, but must not contact them without need. So an
//! upload is measured while it runs. Once one is slow, hosts try the download first, until that
//! fails on one of them.

use std::{sync::Mutex, time::Duration};

use formats::mutex::lock_ignoring_poison;
use tokio::time::sleep;

/// The buffers of the connection fill at once, which says nothing about the link.
const WARM_UP: Duration = Duration::from_millis(250);
const SAMPLE: Duration = Duration::from_secs(1);
/// An upload is slow if it needs more than this many further samples.
const SLOW_SAMPLES: u32 = 5;
/// A download may take as long as the upload would, and at least this long.
const MIN_DOWNLOAD_LIMIT: Duration = Duration::from_secs(30);

/// What this process has learned about its link to the hosts.
#[derive(Debug, Default)]
pub(crate) struct SlowLink(Mutex<Verdict>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Verdict {
    #[default]
    NotSlow,
    /// Hosts download, each archive for at most this long.
    Slow(Duration),
    DownloadFailed,
}

impl SlowLink {
    pub(crate) fn verdict(&self) -> Verdict {
        *lock_ignoring_poison(&self.0)
    }

    pub(crate) fn record_failed_download(&self) {
        *lock_ignoring_poison(&self.0) = Verdict::DownloadFailed;
    }

    /// Completes when an upload turns out to be slow, and returns the limit for its download.
    pub(crate) async fn detect(&self, size_bytes: u64, sent_bytes: impl Fn() -> u64) -> Duration {
        sleep(WARM_UP).await;
        loop {
            let before = sent_bytes();
            sleep(SAMPLE).await;
            let now = sent_bytes();
            // Without progress, the host is waiting for another installation of the archive.
            let samples = size_bytes.saturating_sub(now).checked_div(now - before).unwrap_or(0);
            let samples = u32::try_from(samples).unwrap_or(u32::MAX);
            let mut verdict = lock_ignoring_poison(&self.0);
            if *verdict == Verdict::NotSlow && samples > SLOW_SAMPLES {
                *verdict = Verdict::Slow(MIN_DOWNLOAD_LIMIT.max(SAMPLE * samples));
            }
            if let Verdict::Slow(limit) = *verdict {
                return limit;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, timeout};

    use super::*;

    /// The limit for the download of 20 MB, of which the buffers take 2 MB.
    async fn limit(link: &SlowLink, bytes_per_ms: u64) -> Option<Duration> {
        let started = Instant::now();
        let elapsed_ms = || u64::try_from(started.elapsed().as_millis()).expect("a minute");
        let detection = link.detect(20_000_000, || 2_000_000 + bytes_per_ms * elapsed_ms());
        timeout(Duration::from_mins(1), detection).await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_upload_that_progresses_slowly_gives_way_to_a_download() {
        let link = SlowLink::default();
        assert_eq!(limit(&link, 10_000).await, None);
        assert_eq!(limit(&link, 0).await, None);
        assert_eq!(link.verdict(), Verdict::NotSlow);
        assert_eq!(limit(&link, 100).await, Some(Duration::from_secs(178)));
        link.record_failed_download();
        assert_eq!(limit(&link, 100).await, None);
    }
}
