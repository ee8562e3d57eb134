//! How backups go, for Prometheus: what the collector for text files of its `node_exporter` reads.

use std::fmt::Write as _;

use formats::backup::{Job, Record, metrics_file};

use crate::{
    failure::Failed,
    files::{atomic, record::root_ids, root::Root},
};

/// One figure of a schedule; its name says the unit.
struct Gauge {
    name: &'static str,
    help: &'static str,
    value: i64,
}

fn gauges(job: &Job, record: &Record) -> Vec<Gauge> {
    let gauge = |name, help, value| Gauge { name, help, value };
    let mut gauges = vec![
        gauge(
            "etcd_backup_failures",
            "Backups in a row that failed on this host.",
            record.failures.into(),
        ),
        gauge(
            "etcd_backup_timestamp_seconds",
            "When the newest backup was taken that this host knows of.",
            record.verified_ms / 1000,
        ),
    ];
    if let Some(days) = job.rehearsal_days {
        gauges.extend([
            gauge(
                "etcd_backup_rehearsal_interval_seconds",
                "How often this host restores a backup to see that it can be.",
                i64::from(days) * 86_400,
            ),
            gauge(
                "etcd_backup_rehearsal_timestamp_seconds",
                "When a backup was last restored to see that it can be.",
                record.rehearsed_ms / 1000,
            ),
        ]);
    }
    gauges
}

/// The text format of Prometheus. Names hold nothing that would end a label.
fn text(job: &Job, record: &Record) -> String {
    let mut text = String::new();
    for Gauge { name, help, value } in gauges(job, record) {
        let _ = writeln!(
            text,
            "# HELP {name} {help}\n# TYPE {name} gauge\n{name}{{cluster=\"{}\",schedule=\"{}\"}} {value}",
            job.cluster, job.name
        );
    }
    text
}

/// Writes the figures of a schedule where any user on the host can read them.
pub(super) fn write(root: &Root, job: &Job, record: &Record) -> Result<(), Failed> {
    let path = root.at(&metrics_file(&job.name));
    if let Some(directory) = path.parent() {
        let made = std::fs::create_dir_all(directory);
        made.map_err(|error| Failed::io("making", directory, &error))?;
    }
    atomic::write(&path, text(job, record).as_bytes(), root_ids(), 0o644)
}
