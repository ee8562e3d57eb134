//! Lets one host save each delta, and the next one take over if it fails.
//!
//! There is no claim, because deltas that overlap are harmless. A slow host keeps rewriting an
//! empty heartbeat object, and the other hosts wait while that object is recent.

use std::time::Duration;

use formats::backup::{
    Deltas, Job, Listed,
    delta::{Entry, EntryKind, hour_prefix},
};
use store::Bucket;
use tokio::time::sleep;

use super::{chain, destination::store_failure};
use crate::{clock, failure::Failed};

/// How long each host waits for the one before it. All of them start within the shortest interval.
const STAGGER: Duration = Duration::from_secs(15);
const MAX_STAGGERS: u32 = 3;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// The time limit of a delta.
const MAX_WAIT_S: i64 = 600;
/// The name of a heartbeat object is this prefix followed by the node key.
const HEARTBEAT_PREFIX: &str = "capturing-";

/// Waits until this host is due. Returns the delta of this interval instead, if another host has
/// saved it.
pub(super) async fn wait_for_turn(
    bucket: &Bucket,
    job: &Job,
    settings: Deltas,
) -> Result<Option<Entry>, Failed> {
    if job.is_first_node() {
        return Ok(None);
    }
    let stagger_delay = STAGGER * job.order.min(MAX_STAGGERS);
    let now_s = || clock::now_ms() / 1000;
    let start_s =
        now_s() / i64::from(settings.interval_s.max(1)) * i64::from(settings.interval_s.max(1));
    sleep(stagger_delay).await;
    loop {
        let mut entries = chain::entries(bucket, job, &hour_prefix(start_s)).await?;
        if hour_prefix(now_s()) != hour_prefix(start_s) {
            entries.extend(chain::entries(bucket, job, &hour_prefix(now_s())).await?);
        }
        // A delta from a host whose clock is ahead says nothing about this interval.
        let is_current = |entry: &Entry| {
            entry.kind == EntryKind::Delta && (start_s..=now_s() + 1).contains(&entry.at_s)
        };
        if let Some(delta) = entries.into_iter().filter(is_current).max() {
            return Ok(Some(delta));
        }
        let busy =
            bucket.list(&(chain::folder(job) + HEARTBEAT_PREFIX)).await.map_err(store_failure)?;
        let is_recent = |host: &Listed| {
            host.path != job.node.as_str()
                && host.written_s.abs_diff(now_s()) < stagger_delay.as_secs()
        };
        // A host that keeps failing slowly must not hold up the others indefinitely.
        if !busy.iter().any(is_recent) || now_s() - start_s > MAX_WAIT_S {
            return Ok(None);
        }
        sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Keeps the other hosts waiting until the future is dropped. If a heartbeat cannot be written,
/// they only repeat the work.
pub(super) async fn send_heartbeats(bucket: &Bucket, job: &Job) -> ! {
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        let _ = bucket
            .replace(&format!("{}{HEARTBEAT_PREFIX}{}", chain::folder(job), job.node), Vec::new())
            .await;
    }
}
