//! Multipart uploads whose checksum and size are verified with the store.

use aws_lc_rs::digest::{SHA256, digest};
use aws_sdk_s3::{
    primitives::ByteStream,
    types::{ChecksumAlgorithm, CompletedMultipartUpload, CompletedPart},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use tokio::task::JoinSet;

use crate::{
    bucket::Bucket,
    error::{Error, Kind},
};

/// The minimum size of every part except the last (S3 multipart upload limits).
const PART_SIZE: usize = 5 << 20;

/// The maximum number of parts, with a margin below S3's limit of 10,000.
const MAX_PARTS: u64 = 9000;

/// The number of concurrent part uploads. Each part stays in memory until it is uploaded.
const CONCURRENT_PARTS: usize = 3;

/// Size of the parts for an object of about `size` bytes.
pub(crate) fn part_size(size: u64) -> usize {
    usize::try_from(size / MAX_PARTS)
        .unwrap_or(usize::MAX)
        .max(PART_SIZE)
}

type Sent = Result<(usize, CompletedPart), Error>;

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
    sending: JoinSet<Sent>,
    sent: Vec<(usize, CompletedPart)>,
    /// SHA-256 of each part.
    digests: Vec<[u8; 32]>,
    size: u64,
}

pub(crate) fn sha256(bytes: &[u8]) -> [u8; 32] {
    digest(&SHA256, bytes)
        .as_ref()
        .try_into()
        .expect("SHA-256 has 32 bytes")
}

impl Upload {
    pub(crate) fn new(bucket: Bucket, path: String) -> Self {
        Self {
            bucket,
            path,
            first: None,
            id: None,
            sending: JoinSet::new(),
            sent: Vec::new(),
            digests: Vec::new(),
            size: 0,
        }
    }

    /// Queues the next part, waiting if too many are in flight.
    pub(crate) async fn part(&mut self, part: Vec<u8>) -> Result<(), Error> {
        self.size += part.len() as u64;
        if self.digests.is_empty() && self.first.is_none() {
            self.first = Some(part);
            return Ok(());
        }
        if self.id.is_none() {
            let call = self.bucket.client.create_multipart_upload();
            let call = call.bucket(&self.bucket.name).key(&self.path);
            let answer = call
                .checksum_algorithm(ChecksumAlgorithm::Sha256)
                .send()
                .await;
            let answer = answer.map_err(|error| self.failed(&error))?;
            self.id = answer.upload_id;
        }
        if let Some(first) = self.first.take() {
            self.send(first).await?;
        }
        self.send(part).await
    }

    async fn send(&mut self, part: Vec<u8>) -> Result<(), Error> {
        while self.sending.len() >= CONCURRENT_PARTS {
            self.await_part().await?;
        }
        let digest = sha256(&part);
        self.digests.push(digest);
        let (bucket, path, number) = (self.bucket.clone(), self.path.clone(), self.digests.len());
        let id = self.id.clone().unwrap_or_default();
        self.sending.spawn(async move {
            let checksum = BASE64_STANDARD.encode(digest);
            let number_of_part = i32::try_from(number).unwrap_or(i32::MAX);
            let call = bucket
                .client
                .upload_part()
                .bucket(&bucket.name)
                .key(&path)
                .upload_id(id);
            let call = call.part_number(number_of_part).checksum_sha256(&checksum);
            let answer = call.body(ByteStream::from(part)).send().await;
            let answer = answer.map_err(|error| bucket.failed("writing", &path, &error))?;
            let done = CompletedPart::builder()
                .part_number(number_of_part)
                .checksum_sha256(checksum);
            Ok((number, done.set_e_tag(answer.e_tag).build()))
        });
        Ok(())
    }

    /// Waits for one part to finish uploading.
    async fn await_part(&mut self) -> Result<(), Error> {
        match self.sending.join_next().await {
            Some(Ok(sent)) => self.sent.push(sent?),
            Some(Err(error)) => {
                let doing = self.bucket.doing("writing", &self.path);
                return Err(Error::new(Kind::Other, doing, error.to_string()));
            }
            None => {}
        }
        Ok(())
    }

    /// Completes the object, verifies its checksum, and returns its size in bytes.
    pub(crate) async fn complete(mut self) -> Result<u64, Error> {
        let done = match self.first.take() {
            Some(only) => self.put(only).await,
            None if self.id.is_none() => self.put(Vec::new()).await,
            None => self.join().await,
        };
        match done {
            Ok((Some(confirmed), expected)) if confirmed != expected => {
                let why = "the store's checksum does not match the uploaded data";
                let doing = self.bucket.doing("writing", &self.path);
                return Err(Error::new(Kind::Damaged, doing, why));
            }
            // The name was unused, so an existing object may be from an attempt whose response was
            // lost.
            Ok(_)
            | Err(Error {
                kind: Kind::Exists, ..
            }) => {}
            Err(failed) => {
                self.abort().await;
                return Err(failed);
            }
        }
        self.check_size().await?;
        Ok(self.size)
    }

    async fn put(&self, part: Vec<u8>) -> Result<(Option<String>, String), Error> {
        match self.bucket.put(&self.path, part.clone(), true).await {
            Err(Error {
                kind: Kind::Unsupported,
                ..
            }) => self.bucket.put(&self.path, part, false).await,
            done => done,
        }
    }

    async fn join(&mut self) -> Result<(Option<String>, String), Error> {
        while !self.sending.is_empty() {
            self.await_part().await?;
        }
        self.sent.sort_by_key(|(number, _)| *number);
        let parts = self.sent.iter().map(|(_, part)| part.clone()).collect();
        let parts = CompletedMultipartUpload::builder()
            .set_parts(Some(parts))
            .build();
        let call = self.bucket.client.complete_multipart_upload();
        let call = call.bucket(&self.bucket.name).key(&self.path);
        let call = call.set_upload_id(self.id.clone()).multipart_upload(parts);
        let done = call
            .clone()
            .if_none_match("*")
            .send()
            .await
            .map_err(|error| self.failed(&error));
        let answer = match done {
            Err(Error {
                kind: Kind::Unsupported,
                ..
            }) => call.send().await.map_err(|error| self.failed(&error))?,
            done => done?,
        };
        // The checksum of a multipart object is the checksum of its parts' checksums (S3,
        // "Composite checksums").
        let expected = BASE64_STANDARD.encode(sha256(&self.digests.concat()));
        let confirmed = answer.checksum_sha256;
        let confirmed = confirmed.map(|text| text.split('-').next().unwrap_or_default().to_owned());
        Ok((confirmed, expected))
    }

    /// Verifies the size through a listing, because a writer of backups has no read permission.
    async fn check_size(&self) -> Result<(), Error> {
        let listed = self.bucket.list(&self.path).await?;
        let size = listed
            .iter()
            .find(|file| file.path.is_empty())
            .map(|file| file.size);
        if size == Some(self.size) {
            return Ok(());
        }
        let has = size.map_or_else(|| "none".to_owned(), |size| size.to_string());
        let why = format!("{} bytes were uploaded, but the store has {has}", self.size);
        Err(Error::new(
            Kind::Damaged,
            self.bucket.doing("writing", &self.path),
            why,
        ))
    }

    /// Aborts the upload. If the store is unreachable, the parts stay invisible until its lifecycle
    /// rule for incomplete uploads removes them.
    pub(crate) async fn abort(mut self) {
        self.sending.shutdown().await;
        if let Some(id) = self.id.take() {
            let call = self
                .bucket
                .client
                .abort_multipart_upload()
                .bucket(&self.bucket.name);
            if let Err(error) = call.key(&self.path).upload_id(id).send().await {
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
