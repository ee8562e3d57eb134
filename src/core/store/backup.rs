//! Turns a snapshot into a backup. The stream is compressed and encrypted as it arrives, the store
//! confirms its checksum, and the manifest is written last.
//!
//! With a directory, the upload reads from the local file. A slow uplink or a failing bucket then
//! neither delays the local copy nor keeps the member's snapshot open.

use std::io::Read as _;

use aws_lc_rs::digest::{Context, SHA256};
use formats::backup::{BackupName, Compression, Credentials, Encryption, Manifest, Sealed};
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{
    bucket::{Bucket, part_size},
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

    /// Changes `name` to an unused one, because two backups may be taken in the same second.
    async fn free_name(&self, name: &mut BackupName) -> Result<(), Error> {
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
                return Ok(());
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
    let mut name = BackupName {
        taken_s: draft.taken_ms / 1000,
        cluster_id: draft.cluster_id.clone(),
        schedule: schedule.to_owned(),
    };
    let bucket = match places.free_name(&mut name).await {
        Err(error) if places.directory.is_none() => return Err(error),
        listed => places.bucket.map(|bucket| listed.map(|()| bucket)),
    };
    let (recipients, sealed) =
        recipients(encryption, credentials, &draft, &name.snapshot()).await?;
    let (parts, received) = mpsc::channel(1);
    let encryptor = StreamEncryptor::new(&recipients, part_size(draft.size), parts)?;
    let file = places.directory.map(|directory| directory.file(&name.snapshot())).transpose()?;
    let written = file.as_ref().map(File::reader).transpose()?;
    let (queue, queued) = mpsc::channel(if file.is_some() { MAX_QUEUED_PARTS } else { 1 });
    let compression = draft.compression;
    let sealing = spawn_blocking(move || seal(snapshot, compression, encryptor));
    let local = async {
        let stored = store(received, file, &queue).await;
        let content = sealing.await;
        // A failed write also ends the encryption, so report it first.
        let object = stored?;
        let (content, compressed_size) = content
            .map_err(|error| Error::new(ErrorKind::Other, "encrypting", error.to_string()))??;
        let manifest = Manifest {
            size: content.size,
            sha256: content.sha256,
            snapshot_sha256: content.stream_sha256,
            object_sha256: hex::encode(object.hash.finish()),
            object_size: object.size,
            compressed_size,
            sealed,
            ..draft
        };
        let text = serde_json::to_vec_pretty(&manifest).expect("a manifest serializes to JSON");
        if let Some((directory, snapshot)) = places.directory.zip(object.file) {
            snapshot.complete()?;
            let mut file = directory.file(&name.manifest())?;
            file.write(&text)?;
            file.complete()?;
        }
        let _ = queue.send(Queued::Manifest(text)).await;
        Ok::<_, Error>(manifest)
    };
    let local = async {
        let result = local.await;
        if result.is_err() {
            let _ = queue.send(Queued::Abort).await;
        }
        result
    };
    let remote = async {
        // Without an upload, the queue closes here.
        let queued = queued;
        let Some(bucket) = bucket.transpose()? else { return Ok(()) };
        upload(bucket, places.folder, &name, queued, written).await
    };
    let (manifest, uploaded) = tokio::join!(Box::pin(local), Box::pin(remote));
    match uploaded {
        Err(error) if places.directory.is_none() => Err(error),
        uploaded => Ok(Written { name, manifest: manifest?, lost: uploaded.err() }),
    }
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

/// More than an upload has parts.
const MAX_QUEUED_PARTS: usize = 1 << 16;

/// What the upload does next.
enum Queued {
    Part(Vec<u8>),
    /// The next part has this many bytes, and is in the local file.
    PartInFile(usize),
    /// The snapshot is complete and verified.
    Manifest(Vec<u8>),
    Abort,
}

/// The encrypted snapshot. Its file has no final name yet.
struct Object {
    file: Option<File>,
    size: u64,
    hash: Context,
}

/// Writes all parts to `file`, and queues them for the upload.
async fn store(
    mut parts: mpsc::Receiver<Vec<u8>>,
    file: Option<File>,
    queue: &mpsc::Sender<Queued>,
) -> Result<Object, Error> {
    let mut object = Object { file, size: 0, hash: Context::new(&SHA256) };
    while let Some(part) = parts.recv().await {
        object.size += part.len() as u64;
        object.hash.update(&part);
        if let Some(file) = &mut object.file {
            file.write(&part)?;
            // The upload reports its own failure.
            let _ = queue.send(Queued::PartInFile(part.len())).await;
        } else if queue.send(Queued::Part(part)).await.is_err() {
            return Err(Error::new(ErrorKind::Other, "uploading", "the upload has ended"));
        }
    }
    Ok(object)
}

/// Uploads the queued parts, and then the manifest. `file` is the local copy, if there is one.
async fn upload(
    bucket: &Bucket,
    folder: &str,
    name: &BackupName,
    mut queue: mpsc::Receiver<Queued>,
    mut file: Option<std::fs::File>,
) -> Result<(), Error> {
    let mut upload = bucket.upload(format!("{folder}{}", name.snapshot()));
    let mut read = |size| {
        let mut part = vec![0; size];
        let read = file.as_mut().map_or(Ok(()), |file| file.read_exact(&mut part));
        read.map(|()| part).map_err(|error| {
            Error::new(ErrorKind::Other, "reading the local copy", error.to_string())
        })
    };
    let manifest = async {
        loop {
            match queue.recv().await {
                Some(Queued::Part(part)) => upload.part(part).await?,
                Some(Queued::PartInFile(size)) => upload.part(read(size)?).await?,
                Some(Queued::Manifest(text)) => return Ok(Some(text)),
                Some(Queued::Abort) | None => return Ok(None),
            }
        }
    };
    let manifest = Box::pin(manifest).await;
    drop(queue);
    let Ok(Some(text)) = manifest else {
        upload.abort().await;
        return manifest.map(drop);
    };
    upload.complete().await?;
    // No other run writes this name, so an existing manifest is from an attempt whose response was
    // lost.
    bucket.create(&format!("{folder}{}", name.manifest()), text).await.map(drop)
}

#[cfg(test)]
mod tests;
