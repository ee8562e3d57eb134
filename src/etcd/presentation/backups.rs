//! The text output of `backup` and `backups`.

use std::fmt::Write as _;

use planner::{
    etcd_status::{BackupListing, BackupRun, StoredBackup, Timestamp},
    units::{ago, size},
};

use crate::{
    grid::{Style, grid},
    tables::Cell,
};

pub(crate) fn table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let rows = std::iter::once(header.map(str::to_owned)).chain(rows);
    let rows: Vec<Vec<Cell>> = rows.map(|row| row.map(Cell::from).into()).collect();
    grid(&rows, Style::Plain)
}

fn or_dash(text: Option<&String>) -> String {
    text.map_or("-", String::as_str).to_owned()
}

/// Adds the messages below the tables, each as its severity, cluster and text.
fn with_messages<'a>(
    mut text: String,
    messages: impl Iterator<Item = (&'a str, &'a String, &'a String)>,
) -> String {
    for (index, (severity, cluster, message)) in messages.enumerate() {
        let gap = if index == 0 { "\n" } else { "" };
        let _ = writeln!(text, "{gap}{severity}: {cluster}: {message}");
    }
    text
}

/// One row for each schedule, followed by the warnings and errors.
pub fn runs(runs: &[BackupRun]) -> String {
    let rows = runs.iter().map(|run| {
        [
            run.cluster.clone(),
            or_dash(run.schedule.as_ref()),
            or_dash(run.host.as_ref()),
            run.location.as_deref().unwrap_or("failed").to_owned(),
        ]
    });
    let messages = runs.iter().flat_map(|run| {
        let warnings = run.warnings.iter().map(|text| ("warning", &run.cluster, text));
        warnings.chain(run.error.iter().map(|text| ("error", &run.cluster, text)))
    });
    with_messages(table(["CLUSTER", "SCHEDULE", "HOST", "BACKUP"], rows), messages)
}

/// One row for each location, followed by its backups if `is_detailed`, and by the errors.
pub fn listings(listings: &[BackupListing], is_detailed: bool, now: Timestamp) -> String {
    let rows = listings.iter().map(|listing| {
        let latest = listing.backups.first();
        let known = |text: String| {
            if listing.error.is_some() { "?".to_owned() } else { text }
        };
        [
            listing.cluster.clone(),
            known(or_dash(latest.map(|backup| ago(backup.taken_at.0, now.0)).as_ref())),
            known(or_dash(latest.map(|backup| size(backup.size_bytes)).as_ref())),
            known(listing.count.to_string()),
            known(size(listing.total_bytes)),
            location(listing),
        ]
    });
    let mut text = table(["CLUSTER", "LATEST", "SIZE", "BACKUPS", "TOTAL", "LOCATION"], rows);
    for listing in listings {
        if !is_detailed || listing.backups.is_empty() {
            continue;
        }
        let backups = if listing.backups.iter().any(|backup| backup.revision_at_least.is_some()) {
            let header = ["TAKEN", "REVISION", "SIZE", "RESTORE TEST", "PATH"];
            table(header, listing.backups.iter().map(row_with_revision))
        } else {
            table(["TAKEN", "SIZE", "RESTORE TEST", "PATH"], listing.backups.iter().map(row))
        };
        let _ = write!(text, "\n{}\n{backups}", location(listing));
        if let older @ 1.. = listing.count.saturating_sub(listing.backups.len() as u64) {
            let _ = writeln!(text, "and {older} older (see --limit)");
        }
        if !listing.recovery_windows.is_empty() {
            let rows = listing.recovery_windows.iter().map(|window| {
                let revisions = format!("{} to {}", window.from_revision, window.to_revision);
                [
                    window.from_time.to_string(),
                    window.to_time.to_string(),
                    revisions,
                    window.cluster_id.clone(),
                ]
            });
            let _ = write!(
                text,
                "\n{}",
                table(["RECOVERABLE FROM", "TO", "REVISIONS", "CLUSTER ID"], rows)
            );
        }
        if let Some(since) = listing.recovery_windows_since {
            let _ = writeln!(text, "The deltas before {since} are not listed (see --windows).");
        }
    }
    let errors = listings
        .iter()
        .filter_map(|listing| Some(("error", &listing.cluster, listing.error.as_ref()?)));
    with_messages(text, errors)
}

fn location(listing: &BackupListing) -> String {
    match (&listing.location, &listing.host) {
        (None, _) => "no backup schedule".to_owned(),
        (Some(location), None) => location.clone(),
        (Some(location), Some(host)) => format!("{location} on {host}"),
    }
}

fn row(backup: &StoredBackup) -> [String; 4] {
    let test = match backup.passed_restore_test {
        None => "-",
        Some(true) => "passed",
        Some(false) => "failed",
    };
    [backup.taken_at.to_string(), size(backup.size_bytes), test.to_owned(), backup.path.clone()]
}

fn row_with_revision(backup: &StoredBackup) -> [String; 5] {
    let [taken, size, test, path] = row(backup);
    let revision = backup.revision_at_least.map(|revision| format!("{revision} or later"));
    [taken, or_dash(revision.as_ref()), size, test, path]
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_location_that_cannot_be_listed_does_not_look_empty() {
        let listed = BackupListing {
            cluster: "k8s".to_owned(),
            location: Some("s3://acme/k8s/".to_owned()),
            count: 3,
            total_bytes: 6 << 20,
            backups: vec![StoredBackup {
                revision_at_least: None,
                path: "2026/12/20261221T093000Z-0123456789abcdef-k8s.db.age".to_owned(),
                schedule: "k8s".to_owned(),
                taken_at: Timestamp(1_797_845_400_000),
                size_bytes: 2 << 20,
                passed_restore_test: Some(true),
            }],
            recovery_windows: vec![planner::etcd_status::RecoveryWindow {
                cluster_id: "0123456789abcdef".to_owned(),
                from_time: Timestamp(1_797_845_401_000),
                to_time: Timestamp(1_797_845_641_000),
                from_revision: 12,
                to_revision: 480,
            }],
            ..BackupListing::default()
        };
        let failed = BackupListing {
            cluster: "k8s".to_owned(),
            location: Some("/srv/backups/k8s/".to_owned()),
            host: Some("10.0.1.10".to_owned()),
            error: Some("10.0.1.10 is unreachable".to_owned()),
            ..BackupListing::default()
        };
        let text = listings(&[listed, failed], true, Timestamp(1_797_845_700_000));
        expect![[r"
            CLUSTER  LATEST     SIZE   BACKUPS  TOTAL  LOCATION
            k8s      5 min ago  2 MiB  3        6 MiB  s3://acme/k8s/
            k8s      ?          ?      ?        ?      /srv/backups/k8s/ on 10.0.1.10

            s3://acme/k8s/
            TAKEN                 SIZE   RESTORE TEST  PATH
            2026-12-21T09:30:00Z  2 MiB  passed        2026/12/20261221T093000Z-0123456789abcdef-k8s.db.age
            and 2 older (see --limit)

            RECOVERABLE FROM      TO                    REVISIONS  CLUSTER ID
            2026-12-21T09:30:01Z  2026-12-21T09:34:01Z  12 to 480  0123456789abcdef

            error: k8s: 10.0.1.10 is unreachable
        "]]
        .assert_eq(&text);
    }
}
