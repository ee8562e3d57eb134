//! The `recover` command, which needs only the bucket.

use std::path::Path;

use futures::{StreamExt as _, stream};
use model::Number;
use planner::{
    backup::{Catalogue, ClusterIdentity, Lineage, RestoreConfig, RestoreTestResult, folder},
    etcd_status::{BackupListing, RecoveryWindow, StoredBackup, Timestamp},
    name::Name,
};
use runtime::progress::Progress;
use store::{Bucket, database};

use super::read::{self, explain};
use crate::{
    clock::now_ms,
    command::{CommandResult, Failure, arguments::RecoverArguments},
    restore::{self, Backup, Subject, point_in_time},
};

pub(in crate::command) fn run(arguments: &RecoverArguments) -> CommandResult {
    let name = Name::parse(&arguments.cluster)?;
    let config = RestoreConfig {
        from: arguments.from.clone().into(),
        to_time: arguments.to_time.clone().into(),
        to_revision: arguments.to_revision.map(Number::from).into(),
        ..read::block(&arguments.bucket, &arguments.place, &arguments.keys, None)?
    };
    let settings = read::check(&config)?;
    let text = tokio::runtime::Runtime::new()?.block_on(Box::pin(async {
        if let Some(output) = &arguments.output {
            let found = restore::find_to_read(
                &config,
                Subject { name: &name, lineage: Lineage::default() },
                &arguments.from,
            )
            .await
            .map_err(|error| explain(&error))?;
            write(&found, Path::new(output), arguments.disable_auth)
                .await
                .map_err(|error| format!("{output} was not written: {error}"))?;
            return Ok(host::sanitize(
                format!("Wrote {output} from {}. {}", found.name, found.replay.remarks.join(" "))
                    .trim(),
            ) + "\n");
        }
        let bucket = Bucket::open(&settings, None).await?;
        let catalogue =
            bucket.catalogue(&settings.prefix, &name, Some(arguments.windows.period)).await?;
        let folder = folder(&settings.prefix, &name);
        let listed = catalogue.backups().iter().take(arguments.limit);
        let reads = stream::iter(listed).map(|(name, _)| bucket.revision_at_least(&folder, name));
        let revisions = reads.buffered(point_in_time::READ_AHEAD).collect().await;
        let listings = [BackupListing {
            cluster: name.to_string(),
            location: Some(format!("s3://{}/{folder}", settings.bucket)),
            ..list(&catalogue, revisions)
        }];
        Ok::<_, Failure>(if arguments.json {
            serde_json::to_string_pretty(&listings)? + "\n"
        } else {
            presentation::backups::listings(&listings, true, Timestamp(now_ms()))
        })
    }))?;
    Ok(text.into())
}

/// Lists as many of the latest backups as there are `revisions`.
fn list(catalogue: &Catalogue, revisions: Vec<Option<i64>>) -> BackupListing {
    let backups = catalogue.backups();
    let tests = catalogue.restore_tests();
    let latest =
        backups.iter().zip(revisions).map(|((name, size), revision_at_least)| StoredBackup {
            revision_at_least,
            path: name.snapshot(),
            schedule: name.schedule.clone(),
            taken_at: Timestamp(name.taken_s * 1000),
            size_bytes: *size,
            passed_restore_test: tests.get(name).map(|test| *test != RestoreTestResult::Failed),
        });
    let windows = catalogue.windows().into_iter().rev().map(|window| RecoveryWindow {
        cluster_id: ClusterIdentity::parse(&window.cluster_id).id.to_owned(),
        from_time: Timestamp(window.first.at_s * 1000),
        to_time: Timestamp(window.last.at_s * 1000),
        from_revision: window.first_revision,
        to_revision: window.last.to,
    });
    BackupListing {
        count: backups.len() as u64,
        total_bytes: backups.iter().map(|(_, size)| size).sum(),
        backups: latest.collect(),
        recovery_windows: windows.collect(),
        recovery_windows_since: catalogue.deltas_since_s.map(|at_s| Timestamp(at_s * 1000)),
        ..BackupListing::default()
    }
}

/// Writes the snapshot to `output`. The file is private, appears only when it is complete, and
/// never replaces an existing file.
async fn write(backup: &Backup, output: &Path, disables_auth: bool) -> Result<(), Failure> {
    if output.symlink_metadata().is_ok() {
        return Err("it exists already".into());
    }
    let (file, path) =
        tempfile::NamedTempFile::new_in(output.parent().unwrap_or(output))?.into_parts();
    read::download(backup, file).await?;
    if !backup.replay.deltas.is_empty() {
        let place = path.to_path_buf();
        let revision = backup.replay.revision;
        let progress = Progress::revisions("replaying the deltas");
        read::with_deltas(&backup.replay.deltas, move |deltas| {
            database::recover(&place, deltas, revision, |reached| {
                progress.at(reached.unsigned_abs(), Some(revision.unsigned_abs()));
            })
        })
        .await?;
    }
    database::Database::open(&path)?.prepare_for_manual_use(disables_auth)?;
    std::fs::File::open(&path)?.sync_all()?;
    Ok(path.persist_noclobber(output)?)
}
