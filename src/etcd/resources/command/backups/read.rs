//! How a command finds, decrypts and downloads a backup on the controller.

use std::{fs::File, io::BufReader};

use model::Attr;
use planner::backup::{RestoreConfig, RestoreSource, S3, S3Download, S3Place};
use runtime::progress::Progress;
use store::{Checked, ChunkReader, database::ReplayError};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::mpsc,
};

use crate::{
    command::{
        Failure,
        arguments::{KeyArguments, PlaceArguments},
    },
    restore::{self, Backup, point_in_time},
};

/// Formats an error so that it names the command's flags instead of attributes.
pub(in crate::command) fn explain(error: &restore::Error) -> String {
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

fn file(path: Option<&String>) -> Result<Option<String>, Failure> {
    let Some(path) = path else {
        return Ok(None);
    };
    let bytes = input::read(path, input::TEXT_FILE_BYTES)
        .map_err(|error| format!("reading {path} failed: {error}"))?;
    Ok(Some(planner::text::line(&planner::text::decode(bytes)).to_owned()))
}

/// The flags as a `restore` block without a target. Unset flags get the values of `defaults`.
pub(in crate::command) fn block(
    bucket: &str,
    place: &PlaceArguments,
    keys: &KeyArguments,
    defaults: Option<&S3>,
) -> Result<RestoreConfig, Failure> {
    let place = S3Place {
        bucket: bucket.into(),
        prefix: place.prefix.clone().or_else(|| Some(defaults?.prefix.clone())).into(),
        region: place.region.clone().or_else(|| Some(defaults?.region.clone())).into(),
        endpoint: place.endpoint.clone().or_else(|| defaults?.endpoint.clone()).into(),
        path_style: place.path_style.or_else(|| Some(defaults?.path_style)).into(),
        ca_certificate: file(place.ca_file.as_ref())?.or_else(|| defaults?.ca_pem.clone()).into(),
    };
    Ok(RestoreConfig {
        source: RestoreSource {
            identity: file(keys.key_file.as_ref())?.into(),
            passphrase: file(keys.passphrase_file.as_ref())?.into(),
            s3: S3Download { place, ..S3Download::default() }.into(),
            kms_credentials: Attr::Null,
        },
        kms_endpoint: keys.kms_endpoint.clone().into(),
        kms_region: keys.kms_region.clone().into(),
        ..RestoreConfig::default()
    })
}

/// Validates the target and the bucket of a block, and returns the latter.
pub(in crate::command) fn check(block: &RestoreConfig) -> Result<S3, Failure> {
    let mut diagnostics = point_in_time::check(block);
    let settings = block.source.s3.or_default().place.checked(&mut diagnostics);
    if let Some(diagnostic) = diagnostics.0.iter().find(|diagnostic| diagnostic.is_error()) {
        return Err(format!("{}: {}", diagnostic.summary, diagnostic.detail()).into());
    }
    Ok(settings)
}

/// Writes the decrypted snapshot to a file, and verifies it.
pub(in crate::command) async fn download(backup: &Backup, file: File) -> Result<File, Failure> {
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
    let found = content.finish()?.sha256;
    let expected = backup.sha256();
    if !expected.is_empty() && found != expected {
        return Err("the snapshot's checksum does not match its manifest".into());
    }
    Ok(file.into_std().await)
}

/// Runs `read` on its own thread, with the decrypted deltas in order.
pub(in crate::command) async fn with_deltas<T: Send + 'static>(
    deltas: &[Backup],
    read: impl FnOnce(BufReader<ChunkReader>) -> Result<T, ReplayError> + Send + 'static,
) -> Result<T, Failure> {
    let (sender, pieces) = mpsc::channel(4);
    let reading =
        tokio::task::spawn_blocking(move || read(BufReader::new(ChunkReader::new(pieces))));
    // `read` reports why it has stopped reading.
    let forward = |piece| async { sender.send(Ok(piece)).await.is_ok() };
    let sent = point_in_time::read_in_order(deltas, forward).await;
    sent.map_err(|(delta, why)| format!("{} cannot be read: {why}", delta.name))?;
    drop(sender);
    Ok(reading.await??)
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
