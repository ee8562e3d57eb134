//! Where the files of a schedule lie on a host.

use crate::name::Name;

/// Directories of root's that schedules share, with their modes.
pub const DIRECTORIES: [(&str, u32); 2] = [
    ("/etc/etcd-node/secrets", 0o700),
    ("/var/log/etcd-backups", 0o755),
];

/// What to do.
pub fn job_file(schedule: &Name) -> String {
    format!("/etc/etcd-node/backup-{schedule}.json")
}

/// What to log in with.
pub fn secrets_file(schedule: &Name) -> String {
    format!("/etc/etcd-node/secrets/backup-{schedule}.json")
}

/// How it went; written by the helper.
pub fn record_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/backups/{schedule}.json")
}

/// The same for Prometheus; written by the helper.
pub fn metrics_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/metrics/backup-{schedule}.prom")
}

/// What was done, for people; written by the helper.
pub fn log_file(schedule: &Name) -> String {
    format!("/var/log/etcd-backups/{schedule}.log")
}
