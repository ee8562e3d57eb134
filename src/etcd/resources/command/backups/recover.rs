//! The `recover` command, which needs only the bucket.

use std::{error::Error, io::BufReader, path::Path};

use futures::{StreamExt as _, stream};
use model::{Attr, Number};
use planner::{
    backup::{
        Catalogue, ClusterIdentity, Lineage, RestoreConfig, RestoreSource, RestoreTestResult,
        S3Download, S3Place, folder,
    },
    etcd_status::{BackupListing, RecoveryWindow, StoredBackup, Timestamp},
    name::Name,
};
use runtime::progress::Progress;
use store::{Bucket, Checked, ChunkReader, database};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::mpsc,
};

use crate::{
    clock::now_ms,
    command::{CommandResult, arguments::RecoverArguments},
    restore::{self, Backup, Subject, point_in_time},
};

type Failure = Box<dyn Error>;

pub(in crate::command) fn run(arguments: &RecoverArguments) -> CommandResult {
    let name = Name::parse(&arguments.cluster)?;
    let config = config(arguments)?;
    let mut diagnostics = point_in_time::check(&config);
    let settings = config.source.s3.or_default().place.checked(&mut diagnostics);
    if let Some(diagnostic) = diagnostics.0.iter().find(|diagnostic| diagnostic.is_error()) {
        return Err(format!("{}: {}", diagnostic.summary, diagnostic.detail()).into());
    }
    let text = tokio::runtime::Runtime::new()?.block_on(Box::pin(async {
        if let Some(output) = &arguments.output {
            let found = restore::find(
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
        let catalogue = bucket.catalogue(&settings.prefix, &name).await?;
        let folder = folder(&settings.prefix, &name);
        let listed = catalogue.backups().iter().take(arguments.limit);
        let reads = stream::iter(listed).map(|(name, _)| bucket.revision_at_least(&folder, name));
        let revisions = reads.buffered(point_in_time::CONCURRENT_CHECKS).collect().await;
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

/// Formats an error so that it names the command's flags instead of attributes.
fn explain(error: &restore::Error) -> String {
    match error {
        restore::Error::NoIdentity(name) => {
            format!("{name} is encrypted with age: pass --key-file")
        }
        restore::Error::NoPassphrase(name) => {
            format!("{name} is encrypted with a passphrase: pass --passphrase-file")
        }
        restore::Error::WrongPassphrase(name) => format!("the passphrase does not decrypt {name}"),
        restore::Error::Identity(why) => format!("--key-file is invalid: {why}"),
        other => other.to_string(),
    }
}

/// The arguments as a `restore` block.
fn config(arguments: &RecoverArguments) -> Result<RestoreConfig, Failure> {
    let file = |path: &Option<String>| -> Result<Attr<String>, Failure> {
        let Some(path) = path else {
            return Ok(Attr::Null);
        };
        let bytes = input::read(path, input::TEXT_FILE_BYTES)
            .map_err(|error| format!("reading {path} failed: {error}"))?;
        Ok(Attr::from(planner::text::line(&planner::text::decode(bytes))))
    };
    let place = S3Place {
        bucket: arguments.bucket.clone().into(),
        prefix: arguments.prefix.clone().into(),
        region: arguments.region.clone().into(),
        endpoint: arguments.endpoint.clone().into(),
        path_style: arguments.path_style.into(),
        ca_certificate: file(&arguments.ca_file)?,
    };
    Ok(RestoreConfig {
        from: arguments.from.clone().into(),
        to_time: arguments.to_time.clone().into(),
        to_revision: arguments.to_revision.map(Number::from).into(),
        source: RestoreSource {
            identity: file(&arguments.key_file)?,
            passphrase: file(&arguments.passphrase_file)?,
            s3: S3Download { place, ..S3Download::default() }.into(),
            kms_credentials: Attr::Null,
        },
        kms_endpoint: arguments.kms_endpoint.clone().into(),
        kms_region: arguments.kms_region.clone().into(),
        ..RestoreConfig::default()
    })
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
    let mut file = tokio::fs::File::from_std(file);
    let mut content = Checked::default();
    let progress = Progress::bytes("downloading the snapshot");
    let mut done = 0;
    each_piece(backup, async |piece| {
        done += piece.len() as u64;
        progress.at(done, Some(backup.size()));
        content.take(&piece);
        Ok(file.write_all(&piece).await?)
    })
    .await?;
    file.flush().await?;
    drop(progress);
    let found = content.finish()?.sha256;
    let expected = backup.sha256();
    if !expected.is_empty() && found != expected {
        return Err("the snapshot's checksum does not match its manifest".into());
    }
    if !backup.replay.deltas.is_empty() {
        let (sender, pieces) = mpsc::channel(4);
        let place = path.to_path_buf();
        let revision = backup.replay.revision;
        let replay = tokio::task::spawn_blocking(move || {
            let progress = Progress::revisions("replaying the deltas");
            let deltas = BufReader::new(ChunkReader::new(pieces));
            database::recover(&place, deltas, revision, |reached| {
                progress.at(reached.unsigned_abs(), Some(revision.unsigned_abs()));
            })
        });
        for delta in &backup.replay.deltas {
            if sender.is_closed() {
                break;
            }
            // The replay reports why it has stopped reading.
            each_piece(delta, async |piece| sender.send(Ok(piece)).await.or(Ok(()))).await?;
        }
        drop(sender);
        replay.await??;
    }
    database::Database::open(&path)?.prepare_for_manual_use(disables_auth)?;
    std::fs::File::open(&path)?.sync_all()?;
    Ok(path.persist_noclobber(output)?)
}

async fn each_piece(
    backup: &Backup,
    mut take: impl AsyncFnMut(Vec<u8>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (mut content, feeding) = backup.read().await?;
    loop {
        let mut piece = Vec::with_capacity(256 << 10);
        if content.read_buf(&mut piece).await? == 0 {
            return Ok(feeding
                .await?
                .map_err(|why| format!("{} cannot be read: {why}", backup.name))?);
        }
        take(piece).await?;
    }
}
