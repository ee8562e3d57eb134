//! Stores a delta: compressed, and encrypted like a snapshot.

use std::io;

use formats::backup::{Compression, Credentials, Encryption, Manifest, Sealed, delta::Entry};
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{
    backup::recipients,
    bucket::{Bucket, Created, part_size},
    compression::Compressor,
    error::{Error, ErrorKind},
    sealed::StreamEncryptor,
};

/// A delta that is about to be written.
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct NewDelta<'a> {
    pub bucket: &'a Bucket,
    /// The folder of the schedule's deltas, with a trailing slash.
    pub folder: &'a str,
    pub entry: &'a Entry,
    pub encryption: &'a Encryption,
    /// For KMS.
    pub credentials: Option<&'a Credentials>,
    /// The manifest, which is stored only if the delta gets a key of its own.
    pub draft: Manifest,
}

impl NewDelta<'_> {
    /// Stores what `producer` sends to `content`. The delta exists only if both succeed. The inner
    /// result is the producer's.
    pub async fn write<E>(
        self,
        content: mpsc::Receiver<Vec<u8>>,
        producer: impl Future<Output = Result<(), E>>,
    ) -> Result<Result<(), E>, Error> {
        let Self { bucket, folder, entry, .. } = self;
        let name = entry.path();
        let (recipients, sealed) =
            recipients(self.encryption, self.credentials, &self.draft, &name).await?;
        let (parts, mut received) = mpsc::channel(1);
        let encryptor = StreamEncryptor::new(&recipients, part_size(0), parts)?;
        let sealing = spawn_blocking(move || seal(content, encryptor));
        let mut upload = bucket.upload(format!("{folder}{name}"));
        let sending = async {
            while let Some(part) = received.recv().await {
                if let Err(error) = upload.part(part).await {
                    // This ends the encryption, and then the producer.
                    received.close();
                    return Err(error);
                }
            }
            let failed = |why: String| Error::new(ErrorKind::Other, "encrypting", why);
            let done = sealing.await.map_err(|error| failed(error.to_string()))?;
            done.map_err(|error| failed(error.to_string()))
        };
        let (mut sent, result) = tokio::join!(sending, producer);
        if sent.is_ok() && result.is_ok() && !matches!(sealed, Sealed::Recipients(_)) {
            let manifest = Manifest { sealed, compression: Compression::Zstd, ..self.draft };
            sent = write_manifest(bucket, &format!("{folder}{}", entry.manifest()), manifest).await;
        }
        if sent.is_ok() && result.is_ok() {
            upload.complete().await?;
        } else {
            upload.abort().await;
        }
        sent.map(|()| result)
    }
}

fn seal(mut content: mpsc::Receiver<Vec<u8>>, sealer: StreamEncryptor) -> io::Result<()> {
    let mut compressor = Compressor::new(Compression::Zstd, sealer)?;
    while let Some(chunk) = content.blocking_recv() {
        compressor.write_all(&chunk)?;
    }
    compressor.finish()?.0.finish()
}

async fn write_manifest(bucket: &Bucket, path: &str, manifest: Manifest) -> Result<(), Error> {
    let text = serde_json::to_vec_pretty(&manifest).expect("a manifest serializes to JSON");
    match bucket.create(path, text).await? {
        Created::New => Ok(()),
        // The existing manifest may hold the key of another host's delta.
        Created::Exists => {
            Err(Error::new(ErrorKind::Exists, bucket.doing("writing", path), "it already exists"))
        }
    }
}
