//! A snapshot becomes a backup: encrypted while it comes, confirmed by the store, and described last.

use std::io::Write;

use aws_lc_rs::digest::{Context, SHA256};
use formats::backup::{BackupName, Credentials, Encryption, Manifest, Sealed};
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{
    bucket::Bucket,
    checked::{Checked, Content},
    directory::{Directory, File},
    error::{Error, Kind},
    kms::Kms,
    sealed::{Sealer, new_identity},
    upload::{Upload, part_size},
};

/// Where the copies of a backup go. At least one of them is given.
#[derive(Clone, Copy, Debug)]
pub struct Places<'a> {
    /// A bucket.
    pub bucket: Option<&'a Bucket>,
    /// Folder of the cluster in the bucket; ends with a slash.
    pub folder: &'a str,
    /// Folder of the cluster on a disk.
    pub directory: Option<&'a Directory>,
}

impl Places<'_> {
    /// Where a backup lies: in the bucket, if copies go to one.
    pub fn path(&self, name: &BackupName) -> String {
        match (self.bucket, self.directory) {
            (Some(bucket), _) => {
                format!("s3://{}/{}{}", bucket.name(), self.folder, name.snapshot())
            }
            (None, Some(directory)) => directory.path(&name.snapshot()).display().to_string(),
            (None, None) => String::new(),
        }
    }

    /// A name that no backup has: a person may take two in one second.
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
pub struct Written {
    /// Its name.
    pub name: BackupName,
    /// What stands beside it.
    pub manifest: Manifest,
    /// Why the bucket has no copy, although the directory has one.
    pub lost: Option<Error>,
}

/// Writes the snapshot that comes in pieces, with the checksum of etcd at its end. `draft` says all that is known of it
/// before; its size is what is expected. `credentials` are for KMS.
///
/// # Errors
/// What failed. Then no place has a backup of this name.
pub async fn back_up(
    places: Places<'_>,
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
    let (recipients, sealed) = recipients(encryption, credentials, &draft, &name).await?;
    let (parts, received) = mpsc::channel(1);
    let encryptor = Sealer::new(&recipients, part_size(draft.size), parts)?;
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
    let sealing = spawn_blocking(move || seal(snapshot, encryptor));
    let taken = copies.take(received).await;
    let content = sealing.await;
    // A write that failed ends the encryption too, and is the reason.
    let content = taken.and_then(|()| {
        content
            .unwrap_or_else(|error| Err(Error::new(Kind::Other, "encrypting", error.to_string())))
    });
    let content = match content {
        Ok(content) => content,
        Err(failed) => {
            copies.abort().await;
            return Err(failed);
        }
    };
    copies.complete().await?;
    let manifest = Manifest {
        size: content.size,
        sha256: content.sha256,
        snapshot_sha256: content.stream_sha256,
        object_sha256: hex::encode(copies.hash.finish()),
        object_size: copies.size,
        sealed,
        ..draft
    };
    let text = serde_json::to_vec_pretty(&manifest).expect("texts and numbers are JSON");
    if let Some(directory) = places.directory {
        let mut file = directory.file(&name.manifest())?;
        file.write(&text)?;
        file.complete()?;
    }
    if let (Some(bucket), None) = (places.bucket, &copies.lost) {
        // No other run writes one of this name: what is there came from a try whose answer was lost.
        bucket
            .create(&format!("{}{}", places.folder, name.manifest()), text)
            .await?;
    }
    Ok(Written {
        name,
        manifest,
        lost: copies.lost,
    })
}

/// The recipients of the file, and what the manifest says about it.
async fn recipients(
    encryption: &Encryption,
    credentials: Option<&Credentials>,
    draft: &Manifest,
    name: &BackupName,
) -> Result<(Vec<String>, Sealed), Error> {
    let settings = match encryption {
        Encryption::Recipients(recipients) => {
            return Ok((recipients.clone(), Sealed::Recipients(recipients.clone())));
        }
        Encryption::Kms(settings) => settings,
    };
    let context = [
        ("cluster", draft.cluster.clone()),
        ("cluster_id", draft.cluster_id.clone()),
        ("object", name.snapshot()),
    ];
    let context = context.map(|(name, value)| (name.to_owned(), value)).into();
    let (identity, recipient) = new_identity();
    let kms = Kms::open(settings, credentials).await?;
    let guarded = kms.guard(&settings.key_id, &identity, &context).await?;
    let sealed = Sealed::Kms {
        key_id: guarded.key_id,
        identity: guarded.secret,
        context,
    };
    Ok((vec![recipient], sealed))
}

/// Encrypts what comes, and checks it meanwhile. A file that holds something else than its checksum says gets no end.
fn seal(mut snapshot: mpsc::Receiver<Vec<u8>>, mut sealer: Sealer) -> Result<Content, Error> {
    let failed = |error: std::io::Error| Error::new(Kind::Other, "encrypting", error.to_string());
    let mut content = Checked::default();
    while let Some(piece) = snapshot.blocking_recv() {
        content.take(&piece);
        sealer.write_all(&piece).map_err(failed)?;
    }
    let content = content
        .finish()
        .map_err(|why| Error::new(Kind::Damaged, "reading the snapshot", why))?;
    sealer.finish().map_err(failed)?;
    Ok(content)
}

/// Files under way, which have no name yet.
struct Copies {
    upload: Option<Upload>,
    file: Option<File>,
    size: u64,
    hash: Context,
    /// Why the bucket gets none.
    lost: Option<Error>,
}

impl Copies {
    /// Takes all parts to where they go. A bucket that fails costs only its own copy where there is another.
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
                self.give_up().await;
                if self.file.is_none() {
                    return Err(error);
                }
                self.lost = Some(error);
            }
        }
        Ok(())
    }

    /// Gives the files their names. The copy on the disk comes first, and stays whatever the store says.
    async fn complete(&mut self) -> Result<(), Error> {
        let has_file = self.file.is_some();
        let kept = self.file.take().map_or(Ok(()), File::complete);
        if kept.is_err() {
            self.give_up().await;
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

    async fn give_up(&mut self) {
        if let Some(upload) = self.upload.take() {
            upload.abort().await;
        }
    }

    async fn abort(mut self) {
        self.give_up().await;
    }
}

#[cfg(test)]
mod tests;
