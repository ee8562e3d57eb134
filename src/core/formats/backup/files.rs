//! The paths of a backup schedule's files on a host.

use crate::name::Name;

/// Root-owned directories that all schedules share, with their modes.
pub const DIRECTORIES: [(&str, u32); 2] =
    [("/etc/etcd-node/secrets", 0o700), ("/var/log/etcd-backups", 0o755)];

/// The schedule's [`Job`](super::Job).
pub fn job_file(schedule: &Name) -> String {
    format!("/etc/etcd-node/backup-{schedule}.json")
}

/// The schedule's [`Secrets`](super::Secrets).
pub fn secrets_file(schedule: &Name) -> String {
    format!("/etc/etcd-node/secrets/backup-{schedule}.json")
}

/// The schedule's [`Record`](super::Record), which the helper writes.
pub fn record_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/backups/{schedule}.json")
}

/// The schedule's Prometheus metrics, which the helper writes.
pub fn metrics_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/metrics/backup-{schedule}.prom")
}

/// The schedule's log, which the helper writes.
pub fn log_file(schedule: &Name) -> String {
    format!("/var/log/etcd-backups/{schedule}.log")
}
