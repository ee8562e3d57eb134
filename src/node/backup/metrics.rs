//! Backup metrics for the textfile collector of Prometheus' `node_exporter`.

use std::fmt::Write as _;

use formats::backup::{Job, Record, delta::Progress, metrics_file};

use super::job::load_progress;
use crate::{
    failure::Failed,
    files::{atomic, record::root_ids, root::Root},
};

struct Gauge {
    name: &'static str,
    help: &'static str,
    value: i64,
}

fn gauges(job: &Job, record: &Record, progress: &Progress) -> Vec<Gauge> {
    let gauge = |name, help, value| Gauge { name, help, value };
    let mut gauges = vec![
        gauge(
            "etcd_backup_failures",
            "Number of consecutive failed backups on this host.",
            record.failures.into(),
        ),
        gauge(
            "etcd_backup_superseded",
            "Whether a later incarnation of the cluster has stopped this host's uploads.",
            (!record.superseded_by.is_empty()).into(),
        ),
        gauge(
            "etcd_backup_timestamp_seconds",
            "Time of the newest backup known to this host.",
            record.verified_ms / 1000,
        ),
    ];
    if let Some(days) = job.rehearsal_days {
        gauges.extend([
            gauge(
                "etcd_backup_rehearsal_interval_seconds",
                "Interval between restore tests on this host.",
                i64::from(days) * 86_400,
            ),
            gauge(
                "etcd_backup_rehearsal_timestamp_seconds",
                "Time of the last successful restore test.",
                record.rehearsed_ms / 1000,
            ),
        ]);
    }
    if let Some(deltas) = job.deltas {
        gauges.extend([
            gauge(
                "etcd_backup_recovery_point_interval_seconds",
                "Interval between deltas.",
                deltas.interval_s.into(),
            ),
            gauge(
                "etcd_backup_recovery_point_revision",
                "Revision of the newest recovery point known to this host.",
                progress.revision,
            ),
            gauge(
                "etcd_backup_recovery_point_timestamp_seconds",
                "Time of the newest recovery point known to this host.",
                progress.at_ms / 1000,
            ),
        ]);
    }
    gauges
}

/// Renders the Prometheus text format. Validated names need no escaping in labels.
fn text(job: &Job, record: &Record, progress: &Progress) -> String {
    let mut text = String::new();
    for Gauge { name, help, value } in gauges(job, record, progress) {
        let _ = writeln!(
            text,
            "# HELP {name} {help}\n# TYPE {name} gauge\n{name}{{cluster=\"{}\",schedule=\"{}\"}} \
             {value}",
            job.cluster, job.name
        );
    }
    text
}

/// Writes a schedule's metrics to a world-readable file.
pub(super) fn write(root: &Root, job: &Job, record: &Record) -> Result<(), Failed> {
    let path = root.at(&metrics_file(&job.name));
    if let Some(directory) = path.parent() {
        let created = std::fs::create_dir_all(directory);
        created.map_err(|error| Failed::io("creating", directory, &error))?;
    }
    let text = text(job, record, &load_progress(root, &job.name));
    atomic::write(&path, text.as_bytes(), root_ids(), 0o644)
}
