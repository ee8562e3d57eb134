//! A bucket in Amazon S3 or S3-compatible storage.

use std::{io, time::Duration};

use aws_config::{BehaviorVersion, Region, SdkConfig, timeout::TimeoutConfig};
use aws_sdk_s3::{
    Client,
    config::{RequestChecksumCalculation, ResponseChecksumValidation},
    primitives::{ByteStream, DateTime},
    types::{Delete, ObjectIdentifier},
};
use aws_smithy_runtime_api::client::http::SharedHttpClient;
use base64::{Engine, prelude::BASE64_STANDARD};
use formats::backup::{Credentials, Listed, S3};
use tokio::sync::mpsc;

use crate::{
    error::{Error, Kind},
    http,
    upload::{Upload, sha256},
};

/// The maximum number of objects in one `DeleteObjects` request.
const BATCH: usize = 1000;

/// The result of a conditional write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Created {
    /// The object was created.
    New,
    /// The object already existed and was not changed.
    Exists,
}

/// A client for one bucket.
#[derive(Clone, Debug)]
pub struct Bucket {
    pub(crate) client: Client,
    pub(crate) name: String,
}

/// The configuration that all AWS clients share. Without `credentials`, the SDK's default
/// credential chain is used.
pub(crate) async fn settings(
    http: SharedHttpClient,
    region: &str,
    credentials: Option<&Credentials>,
) -> SdkConfig {
    let timeouts = TimeoutConfig::builder()
        .connect_timeout(Duration::from_secs(10))
        .read_timeout(Duration::from_mins(1))
        .build();
    let loader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http)
        .region(Region::new(region.to_owned()))
        .timeout_config(timeouts);
    let loader = match credentials {
        Some(given) => loader.credentials_provider(aws_sdk_s3::config::Credentials::new(
            &given.access_key_id,
            &given.secret_access_key,
            None,
            None,
            "configuration",
        )),
        None => loader,
    };
    loader.load().await
}

impl Bucket {
    /// Creates the client without sending any request. Fails if the CA certificates are invalid.
    pub async fn open(s3: &S3, credentials: Option<&Credentials>) -> Result<Self, Error> {
        let settings = settings(http::client(s3.ca_pem.as_deref())?, &s3.region, credentials).await;
        let mut config = aws_sdk_s3::config::Builder::from(&settings)
            .force_path_style(s3.path_style)
            // Each upload sets its own checksum. Many S3-compatible services reject the ones that
            // the SDK adds by default.
            .request_checksum_calculation(RequestChecksumCalculation::WhenRequired)
            .response_checksum_validation(ResponseChecksumValidation::WhenRequired);
        if let Some(url) = &s3.endpoint {
            config = config.endpoint_url(url);
        }
        Ok(Self {
            client: Client::from_conf(config.build()),
            name: s3.bucket.clone(),
        })
    }

    /// The bucket's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Writes a small object unless it exists. After an error, the object may or may not have been
    /// written.
    pub async fn create(&self, path: &str, content: Vec<u8>) -> Result<Created, Error> {
        match self.put(path, content.clone(), true).await {
            Ok(_) => Ok(Created::New),
            Err(Error {
                kind: Kind::Exists, ..
            }) => Ok(Created::Exists),
            // This store does not support conditional writes.
            Err(Error {
                kind: Kind::Unsupported,
                ..
            }) => self.put(path, content, false).await.map(|_| Created::New),
            Err(failed) => Err(failed),
        }
    }

    /// Writes a small object, replacing any existing one. After an error, the object may or may not
    /// have been written.
    pub async fn replace(&self, path: &str, content: Vec<u8>) -> Result<(), Error> {
        self.put(path, content, false).await.map(drop)
    }

    /// Writes an object in one request, and returns the checksum that the store confirmed and the
    /// one that was sent. A bucket with Object Lock requires a checksum.
    pub(crate) async fn put(
        &self,
        path: &str,
        content: Vec<u8>,
        is_new: bool,
    ) -> Result<(Option<String>, String), Error> {
        let checksum = BASE64_STANDARD.encode(sha256(&content));
        let call = self.client.put_object().bucket(&self.name).key(path);
        let call = call
            .checksum_sha256(&checksum)
            .body(ByteStream::from(content));
        let call = call.set_if_none_match(is_new.then(|| "*".to_owned()));
        let answer = call
            .send()
            .await
            .map_err(|error| self.failed("writing", path, &error))?;
        Ok((answer.checksum_sha256, checksum))
    }

    /// Starts the upload of an object of any size.
    pub(crate) fn upload(&self, path: String) -> Upload {
        Upload::new(self.clone(), path)
    }

    /// Lists all objects under the prefix `folder`, with the prefix removed.
    pub async fn list(&self, folder: &str) -> Result<Vec<Listed>, Error> {
        let mut files = Vec::new();
        let call = self
            .client
            .list_objects_v2()
            .bucket(&self.name)
            .prefix(folder);
        let mut pages = call.into_paginator().send();
        while let Some(page) = pages.next().await {
            let page = page.map_err(|error| self.failed("listing", folder, &error))?;
            files.extend(page.contents().iter().filter_map(|object| {
                Some(Listed {
                    path: object.key()?.strip_prefix(folder)?.to_owned(),
                    size: u64::try_from(object.size().unwrap_or_default()).unwrap_or_default(),
                    written_s: object.last_modified().map_or(0, DateTime::secs),
                })
            }));
        }
        Ok(files)
    }

    /// Reads an object. Fails if it is larger than `max_bytes`.
    pub async fn read(&self, path: &str, max_bytes: u64) -> Result<Vec<u8>, Error> {
        let (mut body, size) = self.stream(path).await?;
        let broken = |why: String| Error::new(Kind::Damaged, self.doing("reading", path), why);
        if size > max_bytes {
            return Err(broken(format!("it is too large ({size} bytes)")));
        }
        let mut read = Vec::new();
        while let Some(chunk) = body.next().await {
            read.extend_from_slice(&chunk.map_err(|error| broken(error.to_string()))?);
        }
        Ok(read)
    }

    /// Reads at least the first `min_bytes` of an object, or all of a shorter one, and returns its
    /// total size too.
    pub async fn head(&self, path: &str, min_bytes: usize) -> Result<(Vec<u8>, u64), Error> {
        let (mut body, size) = self.stream(path).await?;
        let broken = |why: String| Error::new(Kind::Unreachable, self.doing("reading", path), why);
        let mut head = Vec::new();
        while head.len() < min_bytes
            && let Some(chunk) = body.next().await
        {
            head.extend_from_slice(&chunk.map_err(|error| broken(error.to_string()))?);
        }
        Ok((head, size))
    }

    /// Streams an object in chunks, for a blocking reader.
    pub async fn pieces(&self, path: &str) -> Result<mpsc::Receiver<io::Result<Vec<u8>>>, Error> {
        let (mut body, _) = self.stream(path).await?;
        let (sender, pieces) = mpsc::channel(4);
        tokio::spawn(async move {
            while let Some(chunk) = body.next().await {
                let chunk = chunk.map(|chunk| chunk.to_vec()).map_err(io::Error::other);
                let is_last = chunk.is_err();
                if sender.send(chunk).await.is_err() || is_last {
                    return;
                }
            }
        });
        Ok(pieces)
    }

    /// An object's body and its size in bytes.
    async fn stream(&self, path: &str) -> Result<(ByteStream, u64), Error> {
        let answer = self
            .client
            .get_object()
            .bucket(&self.name)
            .key(path)
            .send()
            .await;
        let answer = answer.map_err(|error| self.failed("reading", path, &error))?;
        let size = u64::try_from(answer.content_length().unwrap_or_default());
        Ok((answer.body, size.unwrap_or_default()))
    }

    /// Deletes objects, ignoring missing ones. Returns the first failure.
    pub async fn delete(&self, paths: &[String]) -> Result<(), Error> {
        for batch in paths.chunks(BATCH) {
            let objects = batch
                .iter()
                .map(|path| ObjectIdentifier::builder().key(path).build());
            let objects: Result<Vec<_>, _> = objects.collect();
            let delete = Delete::builder()
                .set_objects(objects.ok())
                .quiet(true)
                .build();
            let delete =
                delete.map_err(|error| Error::new(Kind::Other, "deleting", error.to_string()))?;
            let call = self
                .client
                .delete_objects()
                .bucket(&self.name)
                .delete(delete);
            let answer = call
                .send()
                .await
                .map_err(|error| self.failed("deleting", &batch[0], &error))?;
            if let Some(first) = answer.errors().first() {
                let (code, path) = (
                    first.code().unwrap_or_default(),
                    first.key().unwrap_or_default(),
                );
                let why = first.message().unwrap_or(code);
                return Err(Error::new(
                    crate::error::kind(code, 0),
                    self.doing("deleting", path),
                    why,
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn doing(&self, doing: &str, path: &str) -> String {
        format!("{doing} s3://{}/{path}", self.name)
    }

    pub(crate) fn failed<E>(
        &self,
        doing: &str,
        path: &str,
        error: &aws_sdk_s3::error::SdkError<E, aws_smithy_runtime_api::http::Response>,
    ) -> Error
    where
        E: std::error::Error + aws_sdk_s3::error::ProvideErrorMetadata + 'static,
    {
        Error::of(self.doing(doing, path), error)
    }
}
