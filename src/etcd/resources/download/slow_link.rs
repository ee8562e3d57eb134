//! Notices that uploads are slow, so that hosts download the archives instead.
//!
//! Three hosts need 110 MB of archives, which take 45 s over an uplink of 20 Mbit/s. Hosts usually
//! reach the release pages or the mirror much faster, but must not contact them without need. So an
//! upload is measured while it runs. Once one is slow, hosts try the download first, until that
//! fails on one of them, or is slower.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;

/// The buffers of the connection fill at once, which says nothing about the link.
const WARM_UP: Duration = Duration::from_millis(250);
/// An upload is slow if its remainder needs more than this many seconds.
const SLOW_S: u64 = 5;
/// Once one upload is slow, another continues only if it needs at most this many seconds.
const NEARLY_DONE_S: u64 = 1;
/// The shortest time limit of a download.
const MIN_DOWNLOAD_LIMIT_S: u64 = 30;

/// What this process has learned about its link to the hosts.
#[derive(Debug, Default)]
pub(crate) struct SlowLink(Mutex<Verdict>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Verdict {
    #[default]
    NotSlow,
    Slow {
        bytes_per_s: u64,
    },
    DownloadFailed,
}

impl SlowLink {
    /// For how many seconds a host should try to download an archive, if it should. That is longer
    /// than the upload would take, because the slow link may be the hosts' own, which all their
    /// downloads share.
    pub(crate) fn download_limit_s(&self, size_bytes: u64) -> Option<u32> {
        let Verdict::Slow { bytes_per_s } = *self.0.lock() else { return None };
        let limit_s = MIN_DOWNLOAD_LIMIT_S.max(4 * size_bytes / bytes_per_s);
        Some(limit_s.try_into().unwrap_or(u32::MAX))
    }

    /// A download that took longer than the upload would have counts as failed.
    pub(crate) fn record_download(&self, size_bytes: u64, elapsed: Duration) {
        let mut verdict = self.0.lock();
        if let Verdict::Slow { bytes_per_s } = *verdict
            && elapsed.as_secs() > size_bytes / bytes_per_s
        {
            *verdict = Verdict::DownloadFailed;
        }
    }

    pub(crate) fn record_failed_download(&self) {
        *self.0.lock() = Verdict::DownloadFailed;
    }

    /// Completes when this upload turns out to be slow, unless a download has failed.
    pub(crate) async fn detect(&self, size_bytes: u64, sent_bytes: impl Fn() -> u64) {
        sleep(WARM_UP).await;
        let buffered = sent_bytes();
        for elapsed_s in 1.. {
            sleep(Duration::from_secs(1)).await;
            let sent = sent_bytes();
            let bytes_per_s = (sent - buffered) / elapsed_s;
            // Without progress, the host is waiting for another installation of the archive.
            let remaining_s = size_bytes.saturating_sub(sent).checked_div(bytes_per_s);
            let mut verdict = self.0.lock();
            let limit_s = if *verdict == Verdict::NotSlow { SLOW_S } else { NEARLY_DONE_S };
            if remaining_s > Some(limit_s) && *verdict != Verdict::DownloadFailed {
                *verdict = Verdict::Slow { bytes_per_s };
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, timeout};

    use super::*;

    /// Whether an upload of 20 MB is given up. The buffers take 2 MB of it.
    async fn is_slow(link: &SlowLink, bytes_per_ms: u64) -> bool {
        let started = Instant::now();
        let elapsed_ms = || u64::try_from(started.elapsed().as_millis()).expect("a minute");
        let detection = link.detect(20_000_000, || 2_000_000 + bytes_per_ms * elapsed_ms());
        timeout(Duration::from_mins(1), detection).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_upload_that_progresses_slowly_gives_way_to_a_download() {
        let link = SlowLink::default();
        assert!(!is_slow(&link, 10_000).await && !is_slow(&link, 0).await);
        assert_eq!(link.download_limit_s(10_000_000), None);

        assert!(is_slow(&link, 100).await);
        assert_eq!(link.download_limit_s(10_000_000), Some(400));
        assert!(!is_slow(&link, 10_000).await, "another host's fast upload continues");
        assert!(is_slow(&link, 3_000).await && !is_slow(&SlowLink::default(), 3_000).await);

        link.record_failed_download();
        assert!(!is_slow(&link, 100).await);
        assert_eq!(link.download_limit_s(10_000_000), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_download_that_is_slower_than_the_upload_is_not_repeated() {
        let link = SlowLink::default();
        assert!(is_slow(&link, 100).await);
        link.record_download(10_000_000, Duration::from_secs(90));
        assert!(link.download_limit_s(10_000_000).is_some());
        link.record_download(10_000_000, Duration::from_secs(110));
        assert_eq!(link.download_limit_s(10_000_000), None);
    }
}
