//! Multipart uploads whose checksum and size are verified with the store.

use std::{sync::atomic::Ordering, time::Duration};

use aws_sdk_s3::{
    Config,
    config::{Builder, StalledStreamProtectionConfig, timeout::TimeoutConfig},
    primitives::ByteStream,
    types::{ChecksumAlgorithm, CompletedMultipartUpload, CompletedPart},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use tokio::task::JoinSet;

use super::{
    Bucket,
    checksum::{Checksum, SignedAs, sha256},
};
use crate::error::{Error, ErrorKind};

/// The minimum size of every part except the last (S3 multipart upload limits).
const PART_SIZE: usize = 5 << 20;

/// The maximum number of parts, with a margin below S3's limit of 10,000.
const MAX_PARTS: u64 = 9000;

/// The number of concurrent part uploads. Each part stays in memory until it is uploaded.
const CONCURRENT_PARTS: usize = 3;

/// The timeouts for assembling the parts of `size` bytes. Some stores copy them, for which this
/// allows 20 MB/s. They do so either before they send the response's headers, or before its body.
fn join_timeouts(size: u64) -> Builder {
    let limit = Duration::from_mins(1) + Duration::from_secs(size / 20_000_000);
    let body = StalledStreamProtectionConfig::enabled().grace_period(limit);
    Config::builder()
        .timeout_config(TimeoutConfig::builder().read_timeout(limit).build())
        .stalled_stream_protection(body.build())
}

/// Size of the parts for an object of about `size` bytes.
pub(crate) fn part_size(size: u64) -> usize {
    usize::try_from(size / MAX_PARTS).unwrap_or(usize::MAX).max(PART_SIZE)
}

/// An upload in progress. The object is invisible until [`Upload::complete`], and never replaces
/// another.
#[derive(Debug)]
pub(crate) struct Upload {
    bucket: Bucket,
    path: String,
    /// The first part, held back in case it is the only one.
    first: Option<Vec<u8>>,
    /// The multipart upload ID, which is requested when the second part arrives.
    id: Option<String>,
    checksum: Checksum,
    sending: JoinSet<Result<CompletedPart, Error>>,
    sent: Vec<CompletedPart>,
    size: u64,
}

impl Upload {
    pub(super) fn new(bucket: Bucket, path: String) -> Self {
        let checksum =
            if bucket.needs_md5.load(Ordering::Relaxed) { Checksum::Md5 } else { Checksum::Sha256 };
        Self {
            bucket,
            path,
            first: None,
            id: None,
            checksum,
            sending: JoinSet::new(),
            sent: Vec::new(),
            size: 0,
        }
    }

    /// Queues the next part, waiting if too many are in flight.
    pub(crate) async fn part(&mut self, part: Vec<u8>) -> Result<(), Error> {
        self.size += part.len() as u64;
        if let Some(first) = self.first.take() {
            Box::pin(self.start(first)).await?;
        } else if self.id.is_none() {
            self.first = Some(part);
            return Ok(());
        }
        // A stream can end exactly at the end of a part.
        if !part.is_empty() {
            while self.sending.len() >= CONCURRENT_PARTS {
                self.await_part().await?;
            }
            self.send(part);
        }
        Ok(())
    }

    /// Starts the multipart upload. Its first part shows which checksum the store accepts.
    async fn start(&mut self, first: Vec<u8>) -> Result<(), Error> {
        let Err(error) = self.start_once(first.clone()).await else {
            return Ok(());
        };
        // A store that rejects a header may close the connection while the body is being sent.
        let was_disconnected = self.id.is_some() && error.kind == ErrorKind::Unreachable;
        if !error.is_rejection() && !was_disconnected {
            return Err(error);
        }
        tracing::debug!(%error, "repeating a multipart upload with Content-MD5");
        self.discard().await;
        self.checksum = Checksum::Md5;
        self.start_once(first).await
    }

    async fn start_once(&mut self, first: Vec<u8>) -> Result<(), Error> {
        let algorithm = (self.checksum == Checksum::Sha256).then_some(ChecksumAlgorithm::Sha256);
        let call = self.bucket.client.create_multipart_upload();
        let call = call.bucket(&self.bucket.name).key(&self.path);
        let call = call.set_server_side_encryption(self.bucket.encryption.clone());
        let call = call.set_ssekms_key_id(self.bucket.encryption_key_id.clone());
        let answer = call.set_checksum_algorithm(algorithm).send().await;
        let answer = answer.map_err(|error| self.failed(&error))?;
        self.id = Some(answer.upload_id.unwrap_or_default());
        self.send(first);
        self.await_part().await
    }

    fn send(&mut self, part: Vec<u8>) {
        let number = i32::try_from(self.sent.len() + self.sending.len() + 1).unwrap_or(i32::MAX);
        let bucket = self.bucket.clone();
        let path = self.path.clone();
        let id = self.id.clone();
        let checksum = self.checksum;
        self.sending.spawn(async move {
            let (sha256, md5) = checksum.headers(&part);
            let call = bucket.client.upload_part().bucket(&bucket.name).key(&path);
            let call = call.set_upload_id(id).part_number(number);
            let call = call.set_checksum_sha256(sha256.clone());
            let call = call.set_content_md5(md5).body(ByteStream::from(part));
            let call = call.customize().interceptor(SignedAs::of(sha256.as_deref()));
            let answer = Box::pin(call.send()).await;
            let answer = answer.map_err(|error| bucket.failed("writing", &path, &error))?;
            let done = CompletedPart::builder().part_number(number);
            let done = done.set_checksum_sha256(sha256).set_e_tag(answer.e_tag);
            Ok(done.build())
        });
    }

    /// Waits for one part to finish uploading.
    async fn await_part(&mut self) -> Result<(), Error> {
        match self.sending.join_next().await {
            Some(Ok(sent)) => self.sent.push(sent?),
            Some(Err(error)) => {
                let doing = self.bucket.doing("writing", &self.path);
                return Err(Error::new(ErrorKind::Other, doing, error.to_string()));
            }
            None => {}
        }
        Ok(())
    }

    /// Completes the object, verifies its checksum, and returns its size in bytes.
    pub(crate) async fn complete(mut self) -> Result<u64, Error> {
        let done = Box::pin(self.finish()).await;
        if done.is_err() {
            self.discard().await;
        }
        match done {
            // The name was unused, so an existing object may be from an attempt whose response was
            // lost.
            Err(error) if error.kind == ErrorKind::Exists => {
                // Google Cloud Storage is reported to answer a composite checksum with 412 too.
                if !self.sent.is_empty()
                    && self.checksum == Checksum::Sha256
                    && self.stored_size().await?.is_none()
                {
                    self.bucket.needs_md5.store(true, Ordering::Relaxed);
                }
            }
            done => done?,
        }
        self.check_size().await?;
        Ok(self.size)
    }

    async fn finish(&mut self) -> Result<(), Error> {
        if self.id.is_none() {
            let only = self.first.take().unwrap_or_default();
            if !self.bucket.is_always_multipart {
                return self.bucket.create(&self.path, only).await.map(drop);
            }
            Box::pin(self.start(only)).await?;
        }
        while !self.sending.is_empty() {
            self.await_part().await?;
        }
        self.sent.sort_by_key(CompletedPart::part_number);
        match Box::pin(self.join(true)).await {
            Err(error) if error.is_rejection() => Box::pin(self.join(false)).await,
            joined => joined,
        }
    }

    async fn join(&self, is_new: bool) -> Result<(), Error> {
        let parts = CompletedMultipartUpload::builder().set_parts(Some(self.sent.clone()));
        let call = self.bucket.client.complete_multipart_upload();
        let call = call.bucket(&self.bucket.name).key(&self.path);
        let call = call.set_upload_id(self.id.clone());
        let call = call.set_if_none_match(is_new.then(|| "*".to_owned()));
        let call = call.multipart_upload(parts.build()).customize();
        let call = call.config_override(join_timeouts(self.size));
        let answer = Box::pin(call.send()).await;
        let answer = answer.map_err(|error| self.failed(&error))?;
        // The checksum of a multipart object is the checksum of its parts' checksums (S3,
        // "Composite checksums").
        let digest = |part: &CompletedPart| BASE64_STANDARD.decode(part.checksum_sha256()?).ok();
        let digests: Option<Vec<Vec<u8>>> = self.sent.iter().map(digest).collect();
        let sent = digests.map(|digests| sha256(&digests.concat()));
        let confirmed = answer.checksum_sha256();
        let confirmed = confirmed.and_then(|text| text.split('-').next());
        self.bucket.compare(&self.path, sent.as_deref(), confirmed)
    }

    /// The size of the stored object. It is read from a listing, because a writer of backups has no
    /// read permission.
    async fn stored_size(&self) -> Result<Option<u64>, Error> {
        let listed = self.bucket.list(&self.path).await?;
        Ok(listed.iter().find(|file| file.path.is_empty()).map(|file| file.size))
    }

    async fn check_size(&self) -> Result<(), Error> {
        let size = self.stored_size().await?;
        if size == Some(self.size) {
            return Ok(());
        }
        let has = size.map_or_else(|| "none".to_owned(), |size| size.to_string());
        let why = format!("{} bytes were uploaded, but the store has {has}", self.size);
        Err(Error::new(ErrorKind::Damaged, self.bucket.doing("writing", &self.path), why))
    }

    /// Aborts the upload. If the store is unreachable, the parts stay invisible until its lifecycle
    /// rule for incomplete uploads removes them.
    pub(crate) async fn abort(mut self) {
        self.discard().await;
    }

    async fn discard(&mut self) {
        self.sending.shutdown().await;
        if let Some(id) = self.id.take() {
            let call = self.bucket.client.abort_multipart_upload().bucket(&self.bucket.name);
            if let Err(error) = Box::pin(call.key(&self.path).upload_id(id).send()).await {
                let failed = self.failed(&error);
                tracing::warn!(%failed, "could not abort a multipart upload");
            }
        }
    }

    fn failed<E>(
        &self,
        error: &aws_sdk_s3::error::SdkError<E, aws_smithy_runtime_api::http::Response>,
    ) -> Error
    where
        E: std::error::Error + aws_sdk_s3::error::ProvideErrorMetadata + 'static,
    {
        self.bucket.failed("writing", &self.path, error)
    }
}
