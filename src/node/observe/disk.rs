//! The current latency of a member's disk.
//!
//! etcd's histogram counts every sync since the member started, so a long healthy period hides a
//! disk that has turned slow. The difference between two samples does not.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::{
    client::{connect, get},
    files::root::Root,
    proto::EtcdQuery,
};

/// Together, the probes last longer than two syncs of one second each.
const PROBES: u32 = 5;
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// The 90th percentile of the WAL fsync latency during the call, as the upper bound of its bucket.
/// An old member, or one with a separate metrics port, serves no metrics here.
pub(super) async fn recent_fsync_ms(root: &Root, query: &EtcdQuery) -> Option<u32> {
    let before = get(root, query, "metrics").await.ok()?;
    let mut client = connect(root, query).await.ok()?.maintenance_client();
    for _ in 0..PROBES {
        // Listing the alarms is a raft entry, so an idle member syncs too.
        let list = client.alarm(etcd_client::AlarmAction::Get, etcd_client::AlarmType::None, None);
        let _ = tokio::join!(timeout(PROBE_INTERVAL, list), sleep(PROBE_INTERVAL));
    }
    p90_between_ms(&before, &get(root, query, "metrics").await.ok()?)
}

/// The upper bound of each bucket in seconds, and its cumulative count.
fn buckets(metrics: &str) -> impl Iterator<Item = (f64, f64)> {
    metrics.lines().filter_map(|line| {
        let bucket = line.strip_prefix("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"")?;
        let (limit, count) = bucket.split_once("\"} ")?;
        Some((limit.parse().ok()?, count.parse().ok()?))
    })
}

fn p90_between_ms(before: &str, after: &str) -> Option<u32> {
    let recent = buckets(before).zip(buckets(after));
    let recent: Vec<_> = recent.map(|((_, old), (limit, new))| (limit, new - old)).collect();
    // Rounding down ignores one outlier among few syncs.
    let rank = (recent.last()?.1 * 0.9).floor().max(1.0);
    let (limit, _) = recent.iter().find(|(_, count)| *count >= rank)?;
    // The last bucket has no bound.
    let limit = Duration::try_from_secs_f64(*limit).unwrap_or(Duration::from_mins(1));
    u32::try_from(limit.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(counts: [u32; 4]) -> String {
        let lines = ["0.001", "0.016", "2.048", "+Inf"].iter().zip(counts).map(|(limit, count)| {
            format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{limit}\"}} {count}\n")
        });
        lines.collect::<Vec<_>>().concat()
    }

    #[test]
    fn only_the_syncs_between_the_samples_count() {
        let after = |counts| p90_between_ms(&sample([8000, 8000, 9000, 9000]), &sample(counts));
        assert_eq!(after([8000, 8000, 9002, 9002]), Some(2048), "slow after a healthy period");
        assert_eq!(after([8005, 8005, 9005, 9005]), Some(1), "fast after a slow period");
        assert_eq!(after([8004, 8004, 9005, 9005]), Some(1), "one outlier");
        assert_eq!(after([8000, 8000, 9000, 9001]), Some(60_000), "beyond the last bound");
        assert_eq!(after([8000, 8000, 9000, 9000]), None, "no sync");
        assert_eq!(after([3, 3, 3, 3]), None, "a restart");
        assert_eq!(p90_between_ms("other 1\n", "other 2\n"), None);
    }
}
