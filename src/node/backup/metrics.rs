//! Backup metrics for the textfile collector of Prometheus' `node_exporter`.

use formats::{
    backup::{Job, Record, metrics_file},
    metrics::Gauges,
};

use super::{attempt::Part, job::load_progress};
use crate::{
    failure::Failed,
    files::{record::write_metrics, root::Root},
};

pub(super) fn write(root: &Root, job: &Job, record: &Record) -> Result<(), Failed> {
    let labels = [("cluster", job.cluster.as_str()), ("schedule", job.name.as_str())];
    let mut gauges = Gauges::default();
    let mut add = |name, help, value| gauges.add((name, help), &labels, value);
    add(
        "etcd_backup_failures",
        "Number of consecutive failed backups on this host.",
        record.failures.into(),
    );
    add(
        "etcd_backup_superseded",
        "Whether a later incarnation of the cluster has stopped this host's uploads.",
        (!record.superseded_by.is_empty()).into(),
    );
    add(
        "etcd_backup_timestamp_seconds",
        "Time of the newest backup known to this host.",
        record.verified_ms / 1000,
    );
    if let Some(days) = job.rehearsal_days {
        add(
            "etcd_backup_rehearsal_interval_seconds",
            "Interval between restore tests on this host.",
            i64::from(days) * 86_400,
        );
        add(
            "etcd_backup_rehearsal_timestamp_seconds",
            "Time of the last successful restore test.",
            record.rehearsed_ms / 1000,
        );
    }
    if let Some(deltas) = job.deltas {
        let progress = load_progress(root, &job.name);
        add(
            "etcd_backup_recovery_point_interval_seconds",
            "Interval between deltas.",
            deltas.interval_s.into(),
        );
        add(
            "etcd_backup_recovery_point_revision",
            "Revision of the newest recovery point known to this host.",
            progress.revision,
        );
        add(
            "etcd_backup_recovery_point_timestamp_seconds",
            "Time of the newest recovery point known to this host.",
            progress.at_ms / 1000,
        );
    }
    if let Some(capacity) = record.capacity {
        add(
            "etcd_backup_directory_capacity",
            "Number of backups of the latest size that fit in the local directory, beside those \
             that the retention's tiers keep.",
            capacity.cast_signed() - job.retention.older_count().cast_signed(),
        );
        add(
            "etcd_backup_retention_seconds",
            "How long every backup is kept there.",
            i64::from(job.retention.days) * 86_400,
        );
    }
    for part in Part::ALL.map(Part::as_str) {
        gauges.add(
            ("etcd_backup_warning", "Whether this part of the last run on this host has failed."),
            &[labels[0], labels[1], ("part", part)],
            record.failed_parts.iter().any(|failed| failed == part).into(),
        );
    }
    write_metrics(root, &metrics_file(&job.name), &gauges)
}
