//! A client for the Image Factory API, based on image-factory v1.0.3 (`internal/frontend/http`).
//! Later versions only extend that API.

use std::{
    fmt::Write as _,
    io::{self, Write as _},
    path::Path,
    time::Duration,
};

use backon::{ExponentialBuilder, Retryable as _};
use host::Secret;
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use runtime::progress::Progress;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use talos_planner::FactoryUrl;
use tokio::{fs::File, io::AsyncWriteExt};

use super::cache::{Fetched, Hashing};
use store::web as http;

/// The connection settings of a factory.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) url: FactoryUrl,
    /// Sent only to this factory.
    pub(crate) credentials: Option<Credentials>,
    /// PEM certificates to trust in addition to the system's.
    pub(crate) ca: Option<String>,
}

#[derive(Clone, Debug)]
pub(crate) enum Credentials {
    /// HTTP Basic.
    Basic {
        user: String,
        password: Secret,
    },
    Token(Secret),
}

/// A failed request to a factory.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The HTTP client cannot be created.
    #[error(transparent)]
    Client(#[from] http::Error),
    /// The factory is unreachable, or the connection was lost.
    #[error("the request to {url} failed")]
    Send { url: String, source: reqwest::Error },
    /// The factory returned an error status.
    #[error("{url} returned {status}: {message}")]
    Status {
        url: String,
        status: StatusCode,
        /// The start of the response body.
        message: String,
    },
    #[error("invalid response from {url}: {reason}")]
    InvalidResponse { url: String, reason: String },
    /// The body length differs from `Content-Length`.
    #[error("{url} returned {got} of {expected} bytes")]
    Truncated { url: String, got: u64, expected: u64 },
    #[error("writing {path} failed")]
    Write { path: String, source: io::Error },
}

impl Error {
    /// Whether a retry may succeed. A factory reports outages as 500 or 503.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Self::Send { source, .. } => !source.is_builder(),
            Self::Status { status, .. } => registry::is_transient(*status),
            Self::Truncated { .. } => true,
            Self::Client(_) | Self::InvalidResponse { .. } | Self::Write { .. } => false,
        }
    }

    /// Whether a healthy factory rejected the request, which points to the configuration.
    pub(crate) fn is_configuration_error(&self) -> bool {
        match self {
            Self::Status { status, .. } => {
                status.is_client_error() && !is_auth_failure(*status) && !self.is_transient()
            }
            _ => false,
        }
    }

    /// What the user should do next.
    pub(crate) fn hint(&self) -> String {
        let hint = match self {
            Self::Client(_) => "check that ca_file in the provider's factory block is a PEM file.",
            Self::Send { .. } => {
                "check that this machine can reach the factory, or select another one with \
                 factory_url or with url in the provider's factory block."
            }
            Self::Status { status, .. } if is_auth_failure(*status) => {
                "the factory requires authentication: set username and password or token in the \
                 provider's factory block."
            }
            Self::Status { status, .. } if status.is_server_error() => {
                "the factory had an internal error. Run apply again later."
            }
            Self::Status { .. } => {
                "check that the factory offers this version, platform and these extensions."
            }
            Self::InvalidResponse { .. } => "check that the URL points to an Image Factory.",
            Self::Truncated { .. } => "run apply again to retry the download.",
            Self::Write { .. } => {
                "check the free disk space, or set XDG_CACHE_HOME to another directory."
            }
        };
        hint.to_owned()
    }
}

fn is_auth_failure(status: StatusCode) -> bool {
    matches!(
        status,
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::PAYMENT_REQUIRED
    )
}

/// What to do with a downloaded image.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Keep<'a> {
    /// Write it to this file, replacing any existing content. The size and checksum are those of
    /// the file.
    File(&'a Path),
    /// Discard it after hashing.
    Nothing {
        /// Whether to decompress it with zstd before hashing.
        is_compressed: bool,
    },
}

/// The sink of a download.
enum Output {
    File { file: File, path: String, digest: Sha256, size_bytes: u64 },
    Plain(Hashing<io::Sink>),
    Compressed(Box<zstd::stream::write::Decoder<'static, Hashing<io::Sink>>>),
}

impl Output {
    async fn open(to: Keep<'_>) -> Result<Self, Error> {
        let hashing = || Hashing::new(io::sink());
        match to {
            Keep::File(path) => {
                let file = File::create(path).await;
                let path = path.display().to_string();
                Ok(Self::File {
                    file: file.map_err(|source| Error::Write { path: path.clone(), source })?,
                    path,
                    digest: Sha256::new(),
                    size_bytes: 0,
                })
            }
            Keep::Nothing { is_compressed: false } => Ok(Self::Plain(hashing())),
            Keep::Nothing { is_compressed: true } => {
                let decoder = zstd::stream::write::Decoder::new(hashing());
                Ok(Self::Compressed(Box::new(decoder.expect("a decoder needs memory only"))))
            }
        }
    }

    async fn write(&mut self, chunk: &[u8], url: &str) -> Result<(), Error> {
        match self {
            Self::File { file, path, digest, size_bytes } => {
                digest.update(chunk);
                *size_bytes += chunk.len() as u64;
                file.write_all(chunk)
                    .await
                    .map_err(|source| Error::Write { path: path.clone(), source })
            }
            Self::Plain(hashing) => {
                hashing.write_all(chunk).expect("nothing is written");
                Ok(())
            }
            Self::Compressed(decoder) => {
                decoder.write_all(chunk).map_err(|error| Error::InvalidResponse {
                    url: url.to_owned(),
                    reason: format!("the image is not valid zstd data: {error}"),
                })
            }
        }
    }

    async fn end(self) -> Result<Fetched, Error> {
        match self {
            Self::File { mut file, path, digest, size_bytes } => {
                file.flush().await.map_err(|source| Error::Write { path, source })?;
                Ok(Fetched { size_bytes, sha256: hex::encode(digest.finalize()) })
            }
            Self::Plain(hashing) => Ok(hashing.end()),
            Self::Compressed(mut decoder) => {
                decoder.flush().expect("nothing is written");
                Ok(decoder.into_inner().end())
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Factory {
    client: reqwest::Client,
    settings: Settings,
}

/// The timeout of an API request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The read timeout of an image download. The factory first builds the image, for up to 20 minutes
/// (v1.0.3, `internal/asset/builder.go`).
const BUILD_TIMEOUT: Duration = Duration::from_mins(21);
const BACKOFF: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(Duration::from_millis(250)).with_max_times(3);
/// How much of an error response is quoted.
const MAX_ERROR_BYTES: usize = 500;
/// The size limit of a JSON response. A factory's lists have some tens of kilobytes.
const MAX_RESPONSE_BYTES: usize = 8 * 1024 * 1024;

#[derive(Deserialize)]
struct Created {
    id: String,
}

/// An extension or an overlay.
#[derive(Deserialize)]
struct Named {
    name: String,
}

impl Factory {
    /// Fails if the CA certificates cannot be parsed.
    pub(crate) fn new(settings: &Settings) -> Result<Self, Error> {
        Ok(Self {
            client: http::client(BUILD_TIMEOUT, settings.ca.as_deref())?,
            settings: settings.clone(),
        })
    }

    /// Registers a schematic and returns its ID. A factory with accounts returns a different ID
    /// than the one computed locally.
    pub(crate) async fn ensure_schematic(&self, canonical: &str) -> Result<String, Error> {
        let (url, response) = self.request(Method::POST, "/schematics", Some(canonical)).await?;
        let created: Created = json(&url, response).await?;
        Ok(created.id)
    }

    /// Whether the factory has the schematic.
    pub(crate) async fn has_schematic(&self, id: &str) -> Result<bool, Error> {
        let response = self.request(Method::GET, &format!("/schematics/{id}"), None).await;
        match response {
            Ok(_) => Ok(true),
            Err(Error::Status { status, .. }) if status == StatusCode::NOT_FOUND => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The available Talos versions, in ascending order.
    pub(crate) async fn versions(&self) -> Result<Vec<String>, Error> {
        let (url, response) = self.request(Method::GET, "/versions", None).await?;
        json(&url, response).await
    }

    /// Names of the official extensions for a Talos version.
    pub(crate) async fn extensions(&self, version: &str) -> Result<Vec<String>, Error> {
        self.official_names("extensions", version).await
    }

    /// Names of the official overlays for a Talos version.
    pub(crate) async fn overlays(&self, version: &str) -> Result<Vec<String>, Error> {
        self.official_names("overlays", version).await
    }

    async fn official_names(&self, what: &str, version: &str) -> Result<Vec<String>, Error> {
        let path = format!("/version/{version}/{what}/official");
        let (url, response) = self.request(Method::GET, &path, None).await?;
        let found: Vec<Named> = json(&url, response).await?;
        Ok(found.into_iter().map(|found| found.name).collect())
    }

    /// Downloads an image, which the factory builds on the first request. An interrupted download
    /// restarts from the beginning.
    pub(crate) async fn fetch(
        &self,
        path: &str,
        to: Keep<'_>,
        progress: &Progress,
    ) -> Result<Fetched, Error> {
        (|| self.fetch_once(path, to, progress))
            .retry(BACKOFF)
            .when(Error::is_transient)
            .notify(|error, _| tracing::warn!(%error, "retrying the image download"))
            .await
    }

    async fn fetch_once(
        &self,
        path: &str,
        to: Keep<'_>,
        progress: &Progress,
    ) -> Result<Fetched, Error> {
        let (url, mut response) = self.send(Method::GET, path, None, None).await?;
        let expected = response.content_length();
        let mut output = Output::open(to).await?;
        let mut size_bytes = 0;
        while let Some(chunk) = response
            .chunk()
            .await
            .map_err(|source| Error::Send { url: url.clone(), source: source.without_url() })?
        {
            size_bytes += chunk.len() as u64;
            output.write(&chunk, &url).await?;
            progress.at(size_bytes, expected);
        }
        match expected {
            // A factory whose build was interrupted returns an empty body.
            None if size_bytes == 0 => Err(Error::Truncated { url, got: 0, expected: 0 }),
            Some(expected) if expected != size_bytes => {
                Err(Error::Truncated { url, got: size_bytes, expected })
            }
            _ => output.end().await,
        }
    }

    /// Sends an API request, and retries transient errors.
    async fn request(
        &self,
        method: Method,
        path: &str,
        body: Option<&str>,
    ) -> Result<(String, Response), Error> {
        (|| self.send(method.clone(), path, body, Some(REQUEST_TIMEOUT)))
            .retry(BACKOFF)
            .when(Error::is_transient)
            .notify(|error, _| tracing::debug!(%error, "retrying the factory request"))
            .await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&str>,
        limit: Option<Duration>,
    ) -> Result<(String, Response), Error> {
        let url = format!("{}{path}", self.settings.url.as_str());
        let mut request = self.with_credentials(self.client.request(method, &url));
        if let Some(body) = body {
            request = request.body(body.to_owned());
        }
        if let Some(limit) = limit {
            request = request.timeout(limit);
        }
        let response = request
            .send()
            .await
            .map_err(|source| Error::Send { url: url.clone(), source: source.without_url() })?;
        let status = response.status();
        if status.is_success() {
            return Ok((url, response));
        }
        // The status is enough, so an error while reading the body is ignored.
        let (message, _) = http::beginning(response, MAX_ERROR_BYTES).await;
        let message = String::from_utf8_lossy(&message).trim().to_owned();
        Err(Error::Status { url, status, message })
    }

    fn with_credentials(&self, request: RequestBuilder) -> RequestBuilder {
        match &self.settings.credentials {
            None => request,
            Some(Credentials::Basic { user, password }) => {
                request.basic_auth(user, Some(password.expose()))
            }
            Some(Credentials::Token(token)) => request.bearer_auth(token.expose()),
        }
    }
}

async fn json<T: serde::de::DeserializeOwned>(url: &str, response: Response) -> Result<T, Error> {
    let invalid = |reason: &dyn std::fmt::Display| {
        let mut text = String::new();
        let _ = write!(text, "{reason}");
        Error::InvalidResponse { url: url.to_owned(), reason: text }
    };
    let (text, end) = http::beginning(response, MAX_RESPONSE_BYTES).await;
    match end {
        http::End::Whole => {}
        http::End::Cut => return Err(invalid(&"the response is too large")),
        http::End::Broken(error) => return Err(invalid(&error.without_url())),
    }
    serde_json::from_slice(&text).map_err(|error| invalid(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_status_that_may_change_is_retried() {
        let is_retried = |code| {
            let status = StatusCode::from_u16(code).expect("a status");
            Error::Status { url: String::new(), status, message: String::new() }.is_transient()
        };
        assert_eq!([408, 429, 500, 503].map(is_retried), [true; 4]);
        assert_eq!([400, 401, 404, 501].map(is_retried), [false; 4]);
    }
}
