//! The HTTP client for all registries: authentication, retries and timeouts.

use std::{collections::HashMap, fmt, sync::Arc, time::Duration};

use backon::{BackoffBuilder, ExponentialBuilder};
use bytes::Bytes;
use reqwest::{
    Method, Response, StatusCode, Url,
    header::{AUTHORIZATION, HeaderMap, WWW_AUTHENTICATE},
    redirect,
};

use crate::{
    challenge::{Challenge, challenges},
    credentials::{Credentials, Keychain},
    endpoint::{self, Endpoint, is_same_server},
    error::{Error, RequestContext},
    reference::Repository,
    response,
    token::{self, Access, Service, Tokens},
};

/// The timeout of the TCP and TLS handshakes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The redirect limit of one request.
const MAX_REDIRECTS: usize = 5;

/// The client's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Registries, as `HOST[:PORT]`, that use plain HTTP. `localhost`, `127.0.0.1` and `[::1]`
    /// always do.
    pub insecure: Vec<String>,
    /// PEM certificates to trust in addition to the system's.
    pub ca_pem: Option<Vec<u8>>,
    pub keychain: Keychain,
    /// How often a request is retried after a transient error.
    pub retries: u32,
    /// The first backoff, which doubles after each attempt.
    pub initial_backoff: Duration,
    /// The maximum backoff. A longer `Retry-After` fails the request.
    pub max_backoff: Duration,
    /// How long a connection may be idle. A registry that builds images on demand, such as an Image
    /// Factory, needs minutes.
    pub timeout: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            insecure: Vec::new(),
            ca_pem: None,
            keychain: Keychain::from_default_files(),
            retries: 4,
            initial_backoff: Duration::from_millis(500),
            max_backoff: Duration::from_mins(1),
            timeout: Duration::from_mins(3),
        }
    }
}

/// A client for any number of registries. Clones are cheap and share connections and tokens.
#[derive(Clone)]
pub struct Registries {
    inner: Arc<Inner>,
}

struct Inner {
    settings: Settings,
    /// Uses the system's proxy settings.
    proxied: reqwest::Client,
    /// Bypasses proxies, for loopback addresses.
    direct: reqwest::Client,
    tokens: Tokens,
    credentials: tokio::sync::Mutex<HashMap<Repository, Credentials>>,
}

impl fmt::Debug for Registries {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Registries")
    }
}

/// A request that can be sent repeatedly.
pub(crate) struct Call<'a> {
    pub(crate) method: Method,
    pub(crate) url: Url,
    pub(crate) repository: &'a Repository,
    pub(crate) access: Access,
    /// Another repository of the same registry for which the request needs pull access.
    pub(crate) mount_source: Option<&'a Repository>,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// The operation as a verb phrase, for error messages.
    pub(crate) what: String,
}

impl<'a> Call<'a> {
    pub(crate) fn new(
        method: Method,
        url: Url,
        repository: &'a Repository,
        access: Access,
        what: impl Into<String>,
    ) -> Self {
        Self {
            method,
            url,
            repository,
            access,
            mount_source: None,
            headers: HeaderMap::new(),
            body: Bytes::new(),
            what: what.into(),
        }
    }

    pub(crate) fn context(&self) -> RequestContext {
        RequestContext { host: self.repository.host().to_owned(), what: self.what.clone() }
    }

    fn scopes(&self) -> Vec<String> {
        let mut scopes = vec![self.access.scope(self.repository.name())];
        scopes.extend(self.mount_source.map(|source| Access::Pull.scope(source.name())));
        scopes
    }
}

impl Registries {
    /// Creates a client without connecting.
    pub fn new(settings: Settings) -> Result<Self, Error> {
        let roots = settings.ca_pem.as_ref().map(|pem| trust::roots(&String::from_utf8_lossy(pem)));
        let tls = trust::public_client(roots.transpose()?);
        let builder = || {
            dns::client_builder()
                .connect_timeout(CONNECT_TIMEOUT)
                .user_agent(concat!("terraform-provider-etcd/", env!("CARGO_PKG_VERSION")))
                .tls_backend_preconfigured(tls.clone())
                .redirect(redirect::Policy::custom(follow))
        };
        let failed = |source| Error::Client { source };
        Ok(Self {
            inner: Arc::new(Inner {
                proxied: builder().build().map_err(failed)?,
                direct: builder().no_proxy().build().map_err(failed)?,
                settings,
                tokens: Tokens::default(),
                credentials: tokio::sync::Mutex::default(),
            }),
        })
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.inner.settings
    }

    pub(crate) fn endpoint(&self, repository: &Repository) -> Result<Endpoint, Error> {
        let host = repository.host();
        endpoint::endpoint(host, &self.settings().insecure)
            .ok_or_else(|| Error::Host { host: host.to_owned() })
    }

    /// The URL `…/v2/<name>/<rest>`.
    pub(crate) fn url(&self, repository: &Repository, rest: &str) -> Result<Url, Error> {
        let endpoint = self.endpoint(repository)?;
        let path = format!("v2/{}/{rest}", repository.name());
        endpoint.base.join(&path).map_err(|_| Error::Host { host: repository.host().to_owned() })
    }

    fn client(&self, endpoint: &Endpoint) -> &reqwest::Client {
        if endpoint.is_local { &self.inner.direct } else { &self.inner.proxied }
    }

    /// Sends a request, authenticates if challenged, and retries transient errors. Returns the
    /// final response, which may have an error status.
    pub(crate) async fn send(&self, call: &Call<'_>) -> Result<Response, Error> {
        let mut failures = 0;
        let mut is_authenticated = false;
        loop {
            let result = self.send_once(call, None).await;
            let (pause, error) = match result {
                Ok(response)
                    if response.status() == StatusCode::UNAUTHORIZED && !is_authenticated =>
                {
                    match self.authenticate(call, response).await {
                        Ok(()) => {
                            is_authenticated = true;
                            continue;
                        }
                        Err(error) => (None, error),
                    }
                }
                Ok(response) if response.status() == StatusCode::UNAUTHORIZED => {
                    return Err(response::error(
                        response,
                        call.context(),
                        self.describe_credentials(call).await,
                    )
                    .await);
                }
                Ok(response) if response::is_transient(response.status()) => {
                    let pause = response::retry_after(response.headers());
                    let who = self.describe_credentials(call).await;
                    (pause, response::error(response, call.context(), who).await)
                }
                Ok(response) => return Ok(response),
                Err(error) => (None, error),
            };
            self.back_off_if_transient(&mut failures, pause, error).await?;
        }
    }

    /// Sleeps before the next attempt. Returns the error if it is permanent or no retries are left.
    pub(crate) async fn back_off_if_transient(
        &self,
        failures: &mut u32,
        requested: Option<Duration>,
        error: Error,
    ) -> Result<(), Error> {
        if error.is_transient() {
            self.back_off(failures, requested, error).await
        } else {
            Err(error)
        }
    }

    /// Like [`Self::back_off_if_transient`], but retries any error.
    pub(crate) async fn back_off(
        &self,
        failures: &mut u32,
        requested: Option<Duration>,
        error: Error,
    ) -> Result<(), Error> {
        let settings = self.settings();
        let requested = match &error {
            Error::RateLimited { retry_after, .. } => *retry_after,
            _ => requested,
        };
        let is_too_long = requested.is_some_and(|pause| pause > settings.max_backoff);
        if *failures >= settings.retries || is_too_long {
            return Err(error);
        }
        let pause = requested.unwrap_or_else(|| pause(settings, *failures));
        *failures += 1;
        tracing::warn!(
            host = host_of(&error),
            attempt = *failures,
            pause_ms = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX),
            error = %error,
            "retrying the registry request"
        );
        tokio::time::sleep(pause).await;
        Ok(())
    }

    /// Sends a request once, with cached authorization if there is any. `body` replaces the call's
    /// body.
    pub(crate) async fn send_once(
        &self,
        call: &Call<'_>,
        body: Option<reqwest::Body>,
    ) -> Result<Response, Error> {
        let endpoint = self.endpoint(call.repository)?;
        let mut request = self
            .client(&endpoint)
            .request(call.method.clone(), call.url.clone())
            .headers(call.headers.clone());
        // Credentials go only to the registry itself, even if it directs an upload to another
        // server.
        if is_same_server(&call.url, &endpoint.base) {
            let host = call.repository.host();
            if let Some(value) = self.inner.tokens.get(host, &call.scopes()) {
                request = request.header(AUTHORIZATION, value);
            }
        }
        let is_watched = body.is_some();
        match body {
            Some(body) => request = request.body(body),
            None if call.body.is_empty() => {
                if [Method::POST, Method::PUT].contains(&call.method) {
                    request = request.header(reqwest::header::CONTENT_LENGTH, 0);
                }
            }
            None => request = request.body(call.body.clone()),
        }
        let sent = request.send();
        let result = if is_watched {
            // The caller monitors the progress of a streamed body.
            sent.await
        } else {
            self.in_time(call, sent).await?
        };
        result.map_err(|source| Error::Unreachable {
            context: call.context(),
            source: source.without_url(),
        })
    }

    async fn in_time<F: Future>(&self, call: &Call<'_>, request: F) -> Result<F::Output, Error> {
        let timeout = self.settings().timeout;
        let result = tokio::time::timeout(timeout, request).await;
        result.map_err(|_| Error::TimedOut { context: call.context(), seconds: timeout.as_secs() })
    }

    /// Responds to a 401 challenge by caching the authorization for the next attempt.
    pub(crate) async fn authenticate(
        &self,
        call: &Call<'_>,
        response: Response,
    ) -> Result<(), Error> {
        let endpoint = self.endpoint(call.repository)?;
        let credentials = self.credentials(call).await?;
        // A redirect target must not receive the registry's credentials.
        let is_registry = is_same_server(response.url(), &endpoint.base);
        let offered: Vec<Challenge> = response
            .headers()
            .get_all(WWW_AUTHENTICATE)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .flat_map(challenges)
            .collect();
        let bearer = offered.iter().find_map(|challenge| match challenge {
            Challenge::Bearer { realm, service } => Some((realm, service)),
            Challenge::Basic => None,
        });
        let host = call.repository.host();
        let scopes = call.scopes();
        let tokens = &self.inner.tokens;
        match (&credentials, bearer) {
            _ if !is_registry => {}
            (Credentials::Bearer(token), _) => {
                tokens.insert(host, &scopes, token::bearer(token), None);
                return Ok(());
            }
            (_, Some((realm, service))) => {
                let service = Service {
                    realm,
                    name: service.as_deref(),
                    is_insecure: endpoint.base.scheme() == "http",
                };
                let client = self.client(&endpoint);
                let context = call.context();
                let fetch = service.token(client, &credentials, &scopes, &context);
                let (token, lifetime) = self.in_time(call, fetch).await??;
                tokens.insert(host, &scopes, token::bearer(&token), Some(lifetime));
                return Ok(());
            }
            (Credentials::Basic { user, password }, None)
                if offered.contains(&Challenge::Basic) =>
            {
                tokens.insert(host, &scopes, token::basic(user, password), None);
                return Ok(());
            }
            _ => {}
        }
        Err(response::error(response, call.context(), credentials.describe()).await)
    }

    /// The credentials for this call. They are cached per repository, because credential helpers
    /// are slow and may prompt the user.
    async fn credentials(&self, call: &Call<'_>) -> Result<Credentials, Error> {
        let mut known = self.inner.credentials.lock().await;
        if let Some(known) = known.get(call.repository) {
            return Ok(known.clone());
        }
        let keychain = &self.settings().keychain;
        let found = keychain.credentials(call.repository).await;
        let found = found.map_err(|source| Error::Credentials {
            host: call.repository.host().to_owned(),
            source,
        })?;
        known.insert(call.repository.clone(), found.clone());
        Ok(found)
    }

    /// Describes the credentials of this call, for messages.
    pub(crate) async fn describe_credentials(&self, call: &Call<'_>) -> String {
        let known = self.inner.credentials.lock().await;
        known.get(call.repository).map_or_else(|| "this client".to_owned(), Credentials::describe)
    }

    /// Converts a response with an unexpected status to an error.
    pub(crate) async fn unexpected_status(&self, call: &Call<'_>, response: Response) -> Error {
        let who = self.describe_credentials(call).await;
        response::error(response, call.context(), who).await
    }
}

/// Follows redirects, because blobs are often served from cloud storage, but never from HTTPS to
/// HTTP. reqwest drops the `Authorization` header when the server changes.
fn follow(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let was_secure = attempt.previous().last().is_some_and(|url| url.scheme() == "https");
    if was_secure && attempt.url().scheme() != "https" {
        attempt.error("the redirect downgrades from HTTPS to HTTP")
    } else if attempt.previous().len() > MAX_REDIRECTS {
        attempt.error("too many redirects")
    } else {
        attempt.follow()
    }
}

/// Exponential backoff with jitter. The pause is between half and all of the backoff, so that
/// requests that failed together do not retry together.
fn pause(settings: &Settings, failures: u32) -> Duration {
    // backon's jitter adds up to 100% to a delay, so both limits are halved.
    let mut pauses = ExponentialBuilder::new()
        .with_min_delay(settings.initial_backoff.min(settings.max_backoff) / 2)
        .with_max_delay(settings.max_backoff / 2)
        .with_factor(2.0)
        .with_jitter()
        .without_max_times()
        .build();
    pauses.nth(failures as usize).unwrap_or(settings.max_backoff)
}

fn host_of(error: &Error) -> &str {
    match error {
        Error::Unreachable { context, .. }
        | Error::TimedOut { context, .. }
        | Error::RateLimited { context, .. }
        | Error::Refused { context, .. }
        | Error::Server { context, .. } => &context.host,
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_grows_to_its_limit() {
        let settings = Settings {
            initial_backoff: Duration::from_secs(1),
            max_backoff: Duration::from_secs(6),
            ..Settings::default()
        };
        for (failures, seconds) in [(0, 1), (2, 4), (60, 6)] {
            let backoff = Duration::from_secs(seconds);
            let pause = pause(&settings, failures);
            assert!((backoff / 2..=backoff).contains(&pause), "{failures}: {pause:?}");
        }
    }

    #[test]
    fn not_implemented_is_not_retried() {
        assert!(response::is_transient(StatusCode::BAD_GATEWAY));
        assert!(response::is_transient(StatusCode::TOO_MANY_REQUESTS));
        assert!(!response::is_transient(StatusCode::NOT_IMPLEMENTED));
        assert!(!response::is_transient(StatusCode::NOT_FOUND));
    }
}
