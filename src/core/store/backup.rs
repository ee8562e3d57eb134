//! Turns a snapshot into a backup. The stream is compressed and encrypted as it arrives, the store
//! confirms its checksum, and the manifest is written last.

use aws_lc_rs::digest::{Context, SHA256};
use formats::backup::{BackupName, Compression, Credentials, Encryption, Manifest, Sealed};
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{
    bucket::{Bucket, Upload, part_size},
    checked::{Checked, Content},
    compression::Compressor,
    directory::{Directory, File},
    error::{Error, ErrorKind},
    kms::Kms,
    sealed::{StreamEncryptor, new_identity},
};

/// The destinations of a backup. At least one must be set.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Destinations<'a> {
    pub bucket: Option<&'a Bucket>,
    /// The cluster's folder in the bucket, with a trailing slash.
    pub folder: &'a str,
    /// The cluster's directory on disk.
    pub directory: Option<&'a Directory>,
}

impl Destinations<'_> {
    /// The location of a backup: in the bucket if there is one, else in the directory.
    pub fn path(&self, name: &BackupName) -> String {
        match (self.bucket, self.directory) {
            (Some(bucket), _) => {
                format!("s3://{}/{}{}", bucket.name(), self.folder, name.snapshot())
            }
            (None, Some(directory)) => directory.path(&name.snapshot()).display().to_string(),
            (None, None) => String::new(),
        }
    }

    /// An unused name, because two backups may be taken in the same second.
    async fn free_name(&self, mut name: BackupName) -> Result<BackupName, Error> {
        loop {
            let snapshot = name.snapshot();
            let is_taken = match (self.bucket, self.directory) {
                (_, Some(directory)) if directory.path(&snapshot).exists() => true,
                (Some(bucket), _) => {
                    let path = format!("{}{snapshot}", self.folder);
                    !bucket.list(&path).await?.is_empty()
                }
                _ => false,
            };
            if !is_taken {
                return Ok(name);
            }
            name.taken_s += 1;
        }
    }
}

/// A backup that was written.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Written {
    pub name: BackupName,
    pub manifest: Manifest,
    /// The bucket's error, if only the directory got a copy.
    pub lost: Option<Error>,
}

/// Stores a streamed snapshot, which ends with etcd's checksum. `draft` has the manifest fields
/// that are known in advance, including the expected size and the compression. `credentials` are
/// for KMS. After an error, no destination has a backup with this name.
pub async fn back_up(
    places: Destinations<'_>,
    schedule: &str,
    encryption: &Encryption,
    credentials: Option<&Credentials>,
    draft: Manifest,
    snapshot: mpsc::Receiver<Vec<u8>>,
) -> Result<Written, Error> {
    let name = BackupName {
        taken_s: draft.taken_ms / 1000,
        cluster_id: draft.cluster_id.clone(),
        schedule: schedule.to_owned(),
    };
    let name = places.free_name(name).await?;
    let (recipients, sealed) =
        recipients(encryption, credentials, &draft, &name.snapshot()).await?;
    let (parts, received) = mpsc::channel(1);
    let encryptor = StreamEncryptor::new(&recipients, part_size(draft.size), parts)?;
    let upload = |bucket: &Bucket| bucket.upload(format!("{}{}", places.folder, name.snapshot()));
    let mut copies = Copies {
        upload: places.bucket.map(upload),
        file: match places.directory {
            Some(directory) => Some(directory.file(&name.snapshot())?),
            None => None,
        },
        size: 0,
        hash: Context::new(&SHA256),
        lost: None,
    };
    let compression = draft.compression;
    let sealing = spawn_blocking(move || seal(snapshot, compression, encryptor));
    let taken = copies.take(received).await;
    let content = sealing.await;
    // A failed write also ends the encryption, so report it first.
    let content = taken.and_then(|()| {
        content.unwrap_or_else(|error| {
            Err(Error::new(ErrorKind::Other, "encrypting", error.to_string()))
        })
    });
    let (content, compressed_size) = match content {
        Ok(content) => content,
        Err(failed) => {
            copies.abort().await;
            return Err(failed);
        }
    };
    copies.complete().await?;
    let mut manifest = Manifest {
        size: content.size,
        sha256: content.sha256,
        snapshot_sha256: content.stream_sha256,
        object_sha256: hex::encode(copies.hash.finish()),
        object_size: copies.size,
        compressed_size,
        sealed,
        ..draft
    };
    manifest.format = manifest.required_format();
    let text = serde_json::to_vec_pretty(&manifest).expect("a manifest serializes to JSON");
    if let Some(directory) = places.directory {
        let mut file = directory.file(&name.manifest())?;
        file.write(&text)?;
        file.complete()?;
    }
    if let Some(bucket) = places.bucket
        && copies.lost.is_none()
    {
        // No other run writes this name, so an existing manifest is from an attempt whose response
        // was lost.
        bucket.create(&format!("{}{}", places.folder, name.manifest()), text).await?;
    }
    Ok(Written { name, manifest, lost: copies.lost })
}

/// The recipients to encrypt to, and the manifest's record of the encryption.
pub(crate) async fn recipients(
    encryption: &Encryption,
    credentials: Option<&Credentials>,
    draft: &Manifest,
    object: &str,
) -> Result<(Vec<String>, Sealed), Error> {
    let settings = match encryption {
        Encryption::Recipients(recipients) => {
            return Ok((recipients.clone(), Sealed::Recipients(recipients.clone())));
        }
        Encryption::Passphrase(Some(key)) => {
            let identity = key.identity.clone();
            return Ok((vec![key.recipient.clone()], Sealed::Passphrase { identity }));
        }
        Encryption::Passphrase(None) => {
            let why = "the key for the passphrase is missing. Increase secrets_version and apply";
            return Err(Error::new(ErrorKind::Other, "encrypting", why));
        }
        Encryption::Kms(settings) => settings,
    };
    let context = [
        ("cluster", draft.cluster.clone()),
        ("cluster_id", draft.cluster_id.clone()),
        ("object", object.to_owned()),
    ];
    let context = context.map(|(name, value)| (name.to_owned(), value)).into();
    let (identity, recipient) = new_identity();
    let kms = Kms::open(settings, credentials).await?;
    let guarded = kms.encrypt_secret(&settings.key_id, &identity, &context).await?;
    let sealed = Sealed::Kms { key_id: guarded.key_id, identity: guarded.secret, context };
    Ok((vec![recipient], sealed))
}

/// Encrypts the stream while verifying its checksum. On a mismatch the age file is not finalized,
/// so it cannot be decrypted. Also returns the size after compression.
fn seal(
    mut snapshot: mpsc::Receiver<Vec<u8>>,
    compression: Compression,
    sealer: StreamEncryptor,
) -> Result<(Content, Option<u64>), Error> {
    let failed =
        |error: std::io::Error| Error::new(ErrorKind::Other, "encrypting", error.to_string());
    let mut content = Checked::default();
    let mut compressor = Compressor::new(compression, sealer).map_err(failed)?;
    while let Some(chunk) = snapshot.blocking_recv() {
        content.take(&chunk);
        compressor.write_all(&chunk).map_err(failed)?;
    }
    let content = content
        .finish()
        .map_err(|why| Error::new(ErrorKind::Damaged, "reading the snapshot", why))?;
    let (sealer, compressed_size) = compressor.finish().map_err(failed)?;
    sealer.finish().map_err(failed)?;
    Ok((content, compressed_size))
}

/// The copies that are being written. They have no final name yet.
struct Copies {
    upload: Option<Upload>,
    file: Option<File>,
    size: u64,
    hash: Context,
    /// The error that made the upload fail.
    lost: Option<Error>,
}

impl Copies {
    /// Writes all parts to the destinations. A failing bucket is fatal only if there is no
    /// directory.
    async fn take(&mut self, mut parts: mpsc::Receiver<Vec<u8>>) -> Result<(), Error> {
        while let Some(part) = parts.recv().await {
            self.size += part.len() as u64;
            self.hash.update(&part);
            if let Some(file) = &mut self.file {
                file.write(&part)?;
            }
            let Some(upload) = &mut self.upload else {
                continue;
            };
            let sent = upload.part(part).await;
            if let Err(error) = sent {
                self.abort_upload().await;
                if self.file.is_none() {
                    return Err(error);
                }
                self.lost = Some(error);
            }
        }
        Ok(())
    }

    /// Finalizes the copies. The file is completed first, and is kept even if the upload fails.
    async fn complete(&mut self) -> Result<(), Error> {
        let has_file = self.file.is_some();
        let kept = self.file.take().map_or(Ok(()), File::complete);
        if kept.is_err() {
            self.abort_upload().await;
        }
        kept?;
        let Some(upload) = self.upload.take() else {
            return Ok(());
        };
        match upload.complete().await {
            Err(error) if has_file => self.lost = Some(error),
            done => _ = done?,
        }
        Ok(())
    }

    async fn abort_upload(&mut self) {
        if let Some(upload) = self.upload.take() {
            upload.abort().await;
        }
    }

    async fn abort(mut self) {
        self.abort_upload().await;
    }
}

#[cfg(test)]
mod tests;
