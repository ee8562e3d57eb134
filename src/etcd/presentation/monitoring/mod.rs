//! Prometheus alerting rules and a Grafana dashboard. They use metrics that every supported etcd
//! version exports.
//!
//! Both expect a scrape job named `etcd` whose targets have a `cluster` label.

mod alerts;
mod dashboard;
mod problems;

pub use alerts::alerts;
pub use dashboard::dashboard;
pub use problems::problems;

/// The 99th percentile of the WAL fsync latency, in seconds.
const FSYNC_P99: &str = "histogram_quantile(0.99, sum by (cluster, instance, le) \
                         (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=\"etcd\"}[5m])))";

/// The database size as a fraction of the backend quota.
const QUOTA_USAGE: &str = "max by (cluster) (etcd_mvcc_db_total_size_in_bytes{job=\"etcd\"} / \
                           etcd_server_quota_backend_bytes{job=\"etcd\"})";
