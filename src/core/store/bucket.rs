//! A bucket in Amazon S3 or S3-compatible storage.

mod checksum;
mod delete;
mod list;
mod put;
#[cfg(test)]
pub(crate) mod tests;
mod upload;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use std::{io, time::Duration};

use aws_config::{BehaviorVersion, Region, SdkConfig, timeout::TimeoutConfig};
use aws_sdk_s3::{
    Client,
    config::{ProvideCredentials as _, RequestChecksumCalculation, ResponseChecksumValidation},
    presigning::PresigningConfig,
    primitives::ByteStream,
    types::ServerSideEncryption,
};
use aws_smithy_runtime_api::client::http::SharedHttpClient;
use formats::{
    backup::{Credentials, S3},
    endpoint::Endpoint,
};
use tokio::sync::mpsc;

use crate::{
    download::Link,
    error::{Error, ErrorKind},
    http,
};
pub use delete::Deleted;
pub use put::Created;
pub(crate) use upload::{Upload, part_size};

/// How long a [`Link`] is valid. A download that has started may take longer.
const LINK_LIFETIME: Duration = Duration::from_mins(5);

/// The most objects in a listing. A delta every minute adds about half a million in a year.
const MAX_LISTED: usize = 5_000_000;

/// A client for one bucket.
#[derive(Clone, Debug)]
pub struct Bucket {
    client: Client,
    name: String,
    ca_pem: Option<String>,
    encryption: Option<ServerSideEncryption>,
    /// The KMS key for `encryption`.
    encryption_key_id: Option<String>,
    is_always_multipart: bool,
    /// The store refused to complete an upload whose parts had SHA-256 checksums.
    needs_md5: Arc<AtomicBool>,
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

/// Whether the SDK's default chain finds credentials. Their permissions are not checked.
///
/// # Errors
/// It finds none, or the CA certificates are invalid.
pub async fn find_default_credentials(region: &str, ca_pem: Option<&str>) -> Result<(), Error> {
    let settings = settings(http::client(ca_pem, None)?, region, None).await;
    let why = match settings.credentials_provider() {
        Some(provider) => match provider.provide_credentials().await {
            Ok(_) => return Ok(()),
            Err(error) => formats::error::chain(&error),
        },
        None => "no source of credentials is configured".to_owned(),
    };
    Err(Error::new(ErrorKind::NoCredentials, "loading AWS credentials", why))
}

impl Bucket {
    /// Runs `write` again if its upload showed that the store needs `Content-MD5`. The upload
    /// cannot retry by itself, because it has already consumed the parts of its stream.
    pub async fn with_md5_fallback<F: Future>(
        bucket: Option<&Self>,
        write: impl Fn() -> F,
    ) -> F::Output {
        let needs_md5 = || bucket.is_some_and(|bucket| bucket.needs_md5.load(Ordering::Relaxed));
        let was_known = needs_md5();
        let result = Box::pin(write()).await;
        if needs_md5() == was_known { result } else { Box::pin(write()).await }
    }

    /// Creates the client without sending any request. Fails if the CA certificates are invalid.
    pub async fn open(s3: &S3, credentials: Option<&Credentials>) -> Result<Self, Error> {
        let http = http::client(s3.ca_pem.as_deref(), s3.proxy.as_ref())?;
        let settings = settings(http, &s3.region, credentials).await;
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
            ca_pem: s3.ca_pem.clone(),
            encryption: s3.server_side_encryption.as_deref().map(ServerSideEncryption::from),
            encryption_key_id: s3.sse_kms_key_id.clone(),
            is_always_multipart: false,
            needs_md5: Arc::default(),
        })
    }

    /// The bucket's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sets whether small backups use a multipart upload too. That verifies the permissions and the
    /// features that large ones need.
    #[must_use]
    pub fn always_multipart(self, is_always_multipart: bool) -> Self {
        Self { is_always_multipart, ..self }
    }

    /// Starts the upload of an object of any size.
    pub(crate) fn upload(&self, path: String) -> Upload {
        Upload::new(self.clone(), path)
    }

    /// The error for a listing with more than `limit` entries.
    fn too_many(&self, entries: &str, folder: &str, limit: usize) -> Error {
        let why = format!(
            "it has more {entries} than the limit of {limit}. Delete old backups, or use another \
             prefix"
        );
        Error::new(ErrorKind::Other, self.doing("listing", folder), why)
    }

    /// Reads an object. Fails if it is larger than `max_bytes`.
    pub async fn read(&self, path: &str, max_bytes: u64) -> Result<Vec<u8>, Error> {
        let (mut body, size) = self.stream(path).await?;
        let broken = |why: String| Error::new(ErrorKind::Damaged, self.doing("reading", path), why);
        if size > max_bytes {
            return Err(broken(format!(
                "its size of {size} bytes exceeds the limit of {max_bytes} bytes"
            )));
        }
        let mut read = Vec::new();
        while let Some(chunk) = body.next().await {
            read.extend_from_slice(&chunk.map_err(|error| broken(error.to_string()))?);
            // A response need not state its length.
            if read.len() as u64 > max_bytes {
                return Err(broken(format!("its size exceeds the limit of {max_bytes} bytes")));
            }
        }
        Ok(read)
    }

    /// Reads at least the first `min_bytes` of an object, or all of a shorter one, and returns its
    /// total size too.
    pub async fn head(&self, path: &str, min_bytes: usize) -> Result<(Vec<u8>, u64), Error> {
        let (mut body, size) = self.stream(path).await?;
        let broken =
            |why: String| Error::new(ErrorKind::Unreachable, self.doing("reading", path), why);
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

    /// Lets another machine read one object for a few minutes. Returns `None` if the request cannot
    /// be signed, or if the store is on the loopback interface, as behind a tunnel.
    pub async fn link(&self, path: &str) -> Option<Link> {
        let lifetime = PresigningConfig::expires_in(LINK_LIFETIME).ok()?;
        let call = self.client.get_object().bucket(&self.name).key(path);
        let request = Box::pin(call.presigned(lifetime)).await.ok()?;
        let is_local = Endpoint::split(request.uri())?.is_local();
        (!is_local).then(|| Link { url: request.uri().to_owned(), ca_pem: self.ca_pem.clone() })
    }

    /// An object's body and its size in bytes.
    async fn stream(&self, path: &str) -> Result<(ByteStream, u64), Error> {
        let answer = self.client.get_object().bucket(&self.name).key(path).send().await;
        let answer = answer.map_err(|error| match self.failed("reading", path, &error) {
            denied if denied.has_code(&["AccessDenied"]) => {
                denied.with_note("Reading needs s3:GetObject, which a key for uploads may lack")
            }
            other => other,
        })?;
        let size = u64::try_from(answer.content_length().unwrap_or_default());
        Ok((answer.body, size.unwrap_or_default()))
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
