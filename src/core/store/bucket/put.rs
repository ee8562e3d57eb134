//! Writes small objects in one request, without the headers that the store rejects.

use std::time::Duration;

use aws_sdk_s3::primitives::ByteStream;

use super::{Bucket, checksum::Checksum};
use crate::error::{Error, ErrorKind};

/// The delays before a write is repeated that conflicted with a concurrent one.
const CONFLICT_DELAYS_MS: [u64; 4] = [100, 300, 1000, 3000];

/// The result of a conditional write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Created {
    /// The object was created.
    New,
    /// The object already existed and was not changed.
    Exists,
}

impl Bucket {
    /// Writes a small object unless it exists. A store without conditional writes replaces it.
    /// After an error, the object may or may not have been written.
    pub async fn create(&self, path: &str, content: Vec<u8>) -> Result<Created, Error> {
        let written = match self.put(path, &content, true).await {
            Err(error) if error.is_rejection() => self.put(path, &content, false).await,
            written => written,
        };
        match written {
            Ok(()) => Ok(Created::New),
            Err(error) if error.kind == ErrorKind::Exists => Ok(Created::Exists),
            // Google Cloud Storage ignores the condition, and denies the replacement to a key that
            // cannot delete.
            Err(error) if error.kind == ErrorKind::Denied => match self.list(path).await {
                Ok(found) if found.iter().any(|object| object.path.is_empty()) => {
                    Ok(Created::Exists)
                }
                _ => Err(error),
            },
            Err(error) => Err(error),
        }
    }

    /// Writes a small object, replacing any existing one. After an error, the object may or may not
    /// have been written.
    pub async fn replace(&self, path: &str, content: Vec<u8>) -> Result<(), Error> {
        self.put(path, &content, false).await
    }

    async fn put(&self, path: &str, content: &[u8], is_new: bool) -> Result<(), Error> {
        let mut checksum = Checksum::Sha256;
        let mut delays = CONFLICT_DELAYS_MS.into_iter();
        loop {
            let Err(error) = Box::pin(self.put_once(path, content, is_new, checksum)).await else {
                return Ok(());
            };
            if error.is_rejection() && checksum == Checksum::Sha256 {
                checksum = Checksum::Md5;
            } else if error.is_conflict()
                && let Some(delay) = delays.next()
            {
                tokio::time::sleep(Duration::from_millis(delay)).await;
            } else {
                return Err(error);
            }
        }
    }

    async fn put_once(
        &self,
        path: &str,
        content: &[u8],
        is_new: bool,
        checksum: Checksum,
    ) -> Result<(), Error> {
        let (sha256, md5) = checksum.headers(content);
        let call = self.client.put_object().bucket(&self.name).key(path);
        let answer = call
            .set_checksum_sha256(sha256.clone())
            .set_content_md5(md5)
            .set_if_none_match(is_new.then(|| "*".to_owned()))
            .set_server_side_encryption(self.encryption.clone())
            .set_ssekms_key_id(self.encryption_key_id.clone())
            .body(ByteStream::from(content.to_vec()))
            .send()
            .await
            .map_err(|error| self.failed("writing", path, &error))?;
        self.compare(path, sha256.as_deref(), answer.checksum_sha256())
    }

    /// Fails if the store confirmed another checksum than the one that was sent.
    pub(super) fn compare(
        &self,
        path: &str,
        sent: Option<&str>,
        confirmed: Option<&str>,
    ) -> Result<(), Error> {
        if sent.zip(confirmed).is_none_or(|(one, other)| one == other) {
            return Ok(());
        }
        let why = "the store's checksum does not match the uploaded data";
        Err(Error::new(ErrorKind::Damaged, self.doing("writing", path), why))
    }
}
