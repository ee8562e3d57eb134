//! Where archives come from, and the one HTTP client that fetches them.

use std::{path::PathBuf, time::Duration};

use backon::{ExponentialBuilder, Retryable as _};
use reqwest::{Method, StatusCode, Url};

use super::{Error, Release};
use formats::{
    endpoint::{Endpoint, has_scheme},
    text::trim_value,
};
use store::web::{self as http, End};

/// Where archives come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// The projects' own release pages.
    Upstream,
    /// A web server with the layout of [`Release::mirror_path`]. The URL has no trailing slash.
    Mirror(String),
    /// A directory on the controller with the same layout.
    Directory(PathBuf),
}

impl Source {
    /// Reads the `mirror` attribute: a URL, or else a directory.
    pub(crate) fn parse(mirror: &str) -> Self {
        if Endpoint::split(trim_value(mirror)).is_some() {
            Self::Mirror(trim_value(mirror).trim_end_matches('/').to_owned())
        } else {
            Self::Directory(PathBuf::from(mirror.trim_prefix("file://")))
        }
    }

    /// Rejects a source whose archives and checksums an attacker could replace in transit.
    pub(super) fn check_transport(&self, release: &Release) -> Result<(), Error> {
        match self {
            Self::Mirror(base) if has_scheme(base, "http") => {
                Err(Error::Unverified { file: release.file_name(), place: self.url(release) })
            }
            _ => Ok(()),
        }
    }

    /// Whether hosts may be told of it unasked: it has no credentials, and is the same server for
    /// them as for the controller.
    pub(super) fn suits_hosts(&self) -> bool {
        let base = match self {
            Self::Upstream => return true,
            Self::Directory(_) => return false,
            Self::Mirror(base) => base,
        };
        let Ok(url) = Url::parse(base) else { return false };
        let is_local = Endpoint::split(url.as_str()).is_none_or(Endpoint::is_local);
        let has_login = !url.username().is_empty() || url.password().is_some();
        // Some repositories take a token in the path, which differs from a name only by its
        // characters.
        let is_named = url.path().chars().all(|c| c.is_ascii_lowercase() || "/-_.".contains(c));
        !is_local && !has_login && url.query().is_none() && is_named
    }

    pub(super) fn url(&self, release: &Release) -> String {
        match self {
            Self::Mirror(base) => format!("{base}/{}", release.mirror_path()),
            _ => format!("{}/{}", release.upstream_folder(), release.file_name()),
        }
    }

    pub(super) fn checksum_url(&self, release: &Release) -> String {
        match self {
            Self::Mirror(base) => format!("{base}/{}", release.mirror_checksum_path()),
            _ => format!("{}/{}", release.upstream_folder(), release.checksum_file_name()),
        }
    }
}

/// Tolerates a slow mirror, but not a stalled one.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn client() -> Result<reqwest::Client, http::Error> {
    http::client(STALL_TIMEOUT, None)
}

/// Four attempts, far enough apart for a mirror to restart or recover from overload.
const BACKOFF: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(Duration::from_millis(250)).with_max_times(3);

/// Connection failures and timeouts are not retried, because waiting for them has already taken
/// long enough.
pub(super) async fn with_retries<T, F>(attempt: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let is_transient = |error: &Error| match error {
        Error::Fetch { source, .. } => !source.is_connect() && !source.is_timeout(),
        Error::Status { status, .. } => matches!(status, 408 | 429 | 500 | 502..=504),
        _ => false,
    };
    let attempts = attempt.retry(BACKOFF).when(is_transient);
    attempts.notify(|error, _| tracing::warn!(%error, "retrying the download")).await
}

/// Checks that `url` exists.
pub(super) async fn head(client: &reqwest::Client, url: &str) -> Result<(), Error> {
    with_retries(|| send_request(client, Method::HEAD, url)).await.map(drop)
}

/// Far larger than any release's checksum file.
const MAX_TEXT_MIB: usize = 1;

/// The text at `url`.
pub(super) async fn text(client: &reqwest::Client, url: &str) -> Result<String, Error> {
    with_retries(|| async {
        let response = send_request(client, Method::GET, url).await?;
        match http::beginning(response, MAX_TEXT_MIB << 20).await {
            (text, End::Whole) => Ok(planner::text::decode(text)),
            (_, End::Cut) => {
                Err(Error::TooLarge { place: url.to_owned(), limit_mib: MAX_TEXT_MIB })
            }
            (_, End::Broken(error)) => Err(failed(url, error)),
        }
    })
    .await
}

pub(super) fn failed(url: &str, source: reqwest::Error) -> Error {
    Error::Fetch { place: url.to_owned(), source }
}

/// Sends one request, and returns the response with its body unread.
pub(super) async fn send_request(
    client: &reqwest::Client,
    method: Method,
    url: &str,
) -> Result<reqwest::Response, Error> {
    let request = client.request(method, url);
    let response = request.send().await.map_err(|error| failed(url, error))?;
    match response.status() {
        status if status.is_success() => Ok(response),
        StatusCode::NOT_FOUND => Err(Error::NoSuchRelease { place: url.to_owned() }),
        status => Err(Error::Status { place: url.to_owned(), status: status.as_u16() }),
    }
}
