//! What Prometheus alerts on and what Grafana shows, for the metrics of all versions of etcd that can be installed.
//!
//! Both expect a job `etcd` whose targets have the label `cluster`.

mod alerts;
mod dashboard;

pub use alerts::alerts;
pub use dashboard::dashboard;

/// Part of its quota, in percent, from which on a database is nearly full.
pub(crate) const NEARLY_FULL_PERCENT: u64 = 80;

/// From this time on, in milliseconds, a disk delays heartbeats and writes. etcd wants 10 ms; its buckets end at 8 and 16
/// (`docs/op-guide/hardware.md`).
pub(crate) const SLOW_DISK_MS: u32 = 16;

/// How long nearly all writes to the log took, in seconds.
const DISK: &str = "histogram_quantile(0.99, sum by (cluster, instance, le) \
                    (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=\"etcd\"}[5m])))";

/// How much of its quota a database has, from 0 to 1.
const USED: &str = "max by (cluster) (etcd_mvcc_db_total_size_in_bytes{job=\"etcd\"} \
                    / etcd_server_quota_backend_bytes{job=\"etcd\"})";
