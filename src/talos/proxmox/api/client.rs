//! The connection to a cluster: endpoints, authentication and retries.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use backon::Retryable as _;
use reqwest::{Method, Url, header, redirect};
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use tracing::debug;

use crate::{
    Error, ErrorKind, Setting, Settings,
    api::{
        answer::{self, Answer},
        body::FileBody,
        call::Call,
        refusal::Subject,
    },
    connection::{
        login::{Auth, Login, TicketAnswer},
        trust,
    },
};

/// A client for one cluster. Clones are cheap and share the login and connections.
#[derive(Clone, Debug)]
pub struct Client {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    settings: Settings,
    login: Login,
    endpoint: Endpoint,
    nodes: BTreeMap<String, Endpoint>,
}

/// One address of the API.
#[derive(Debug)]
pub(crate) struct Endpoint {
    /// `https://HOST:PORT`, without a trailing slash.
    pub(crate) base: String,
    calls: reqwest::Client,
    /// Opens a new connection for each upload. The server may close an idle connection at any
    /// moment, and a streamed body cannot be resent.
    uploads: reqwest::Client,
}

/// pveproxy closes a connection that was idle for 5 s (pve-http-server,
/// `src/PVE/APIServer/AnyEvent.pm`).
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(3);

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Settings`] for an invalid endpoint, CA or token.
    pub fn new(settings: Settings) -> Result<Self, Error> {
        let failed = |endpoint: &str, kind| Error::new("create the client", endpoint, kind);
        let open =
            |address: &str| Endpoint::new(address, &settings).map_err(|kind| failed(address, kind));
        let endpoint = open(&settings.endpoint)?;
        let nodes = settings
            .node_endpoints
            .iter()
            .map(|(node, address)| Ok((node.clone(), open(address)?)))
            .collect::<Result<_, Error>>()?;
        let login = Login::new(settings.credentials.clone())
            .map_err(|kind| failed(&settings.endpoint, kind))?;
        Ok(Self { shared: Arc::new(Shared { settings, login, endpoint, nodes }) })
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.shared.settings
    }

    /// The node's own endpoint if one is configured, and otherwise the cluster's.
    pub(crate) fn endpoint(&self, node: Option<&str>) -> &Endpoint {
        node.and_then(|node| self.shared.nodes.get(node)).unwrap_or(&self.shared.endpoint)
    }

    /// Whether calls for this node go to the node itself.
    pub(crate) fn is_direct(&self, node: &str) -> bool {
        self.shared.nodes.contains_key(node)
    }

    /// Builds the error of a request to `node`.
    pub(crate) fn error(
        &self,
        operation: impl Into<String>,
        node: Option<&str>,
        kind: ErrorKind,
    ) -> Error {
        Error::new(operation, &self.endpoint(node).base, kind)
    }

    /// Sends a read-only request, and retries transient errors with backoff.
    pub(crate) async fn read(&self, call: &Call<'_>) -> Result<Answer, Error> {
        (|| self.send(call))
            .retry(self.settings().pace.retries())
            .when(Error::is_transient)
            .notify(|error, _| {
                debug!(error = %error.kind(), path = %call.path, "retrying the request");
            })
            .await
    }

    /// Like [`Self::read`], and deserializes the response.
    pub(crate) async fn get<T: DeserializeOwned>(&self, call: &Call<'_>) -> Result<T, Error> {
        let data = self.read(call).await?.read();
        data.map_err(|kind| self.error(&call.operation, call.node, kind))
    }

    /// Sends a mutating request. It is retried only if no connection was established.
    pub(crate) async fn write(&self, call: &Call<'_>) -> Result<Answer, Error> {
        (|| self.send(call))
            .retry(self.settings().pace.retries())
            .when(|error| matches!(error.kind(), ErrorKind::Unreachable { connected: false, .. }))
            .await
    }

    async fn send(&self, call: &Call<'_>) -> Result<Answer, Error> {
        let endpoint = self.endpoint(call.node);
        let failed = |kind| Error::new(&call.operation, &endpoint.base, kind);
        let mut refused: Option<Auth> = None;
        loop {
            let auth = self.auth(call.node, refused.as_ref()).await?;
            let headers = auth.headers();
            let form = call.form.clone();
            let result = self
                .exchange(endpoint, &call.method, &call.path, headers, form, call.subject)
                .await
                .map_err(failed)?;
            match result {
                Err(ErrorKind::Unauthorized { .. }) if refused.is_none() && auth.is_renewable() => {
                    refused = Some(auth);
                }
                Err(ErrorKind::Unauthorized { message }) if refused.is_some() => {
                    return Err(failed(ErrorKind::Expired { message }));
                }
                result => return result.map_err(failed),
            }
        }
    }

    /// The authentication for the next request to `node`. A ticket equal to `refused` is renewed.
    pub(crate) async fn auth(
        &self,
        node: Option<&str>,
        refused: Option<&Auth>,
    ) -> Result<Auth, Error> {
        let endpoint = self.endpoint(node);
        let login = async |form: String| {
            let answer = self
                .exchange(
                    endpoint,
                    &Method::POST,
                    "/access/ticket",
                    header::HeaderMap::new(),
                    Some(form),
                    Subject::default(),
                )
                .await??;
            answer.read::<TicketAnswer>()
        };
        self.shared
            .login
            .auth(refused, login)
            .await
            .map_err(|kind: ErrorKind| Error::new("log in", &endpoint.base, kind))
    }

    /// Sends one request. The outer error is a connection error.
    async fn exchange(
        &self,
        endpoint: &Endpoint,
        method: &Method,
        path: &str,
        headers: header::HeaderMap,
        form: Option<String>,
        subject: Subject<'_>,
    ) -> Result<Result<Answer, ErrorKind>, ErrorKind> {
        let started = Instant::now();
        let timeout = self.settings().answer_timeout;
        let mut request = endpoint
            .calls
            .request(method.clone(), endpoint.url(path))
            .headers(headers)
            .timeout(timeout);
        if let Some(form) = form {
            request = request
                .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
                .body(form);
        }
        let unreachable = |error: reqwest::Error| connection_kind(&error, timeout);
        let response = request.send().await.map_err(unreachable)?;
        let status = response.status().as_u16();
        let result = answer::receive(response, subject).await.map_err(unreachable)?;
        debug!(
            %method,
            path,
            status,
            endpoint = %endpoint.base,
            elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
            "call"
        );
        Ok(result)
    }

    /// Sends a multipart upload. The outer error is a connection error.
    pub(crate) async fn send_file(
        &self,
        node: &str,
        path: &str,
        auth: &Auth,
        body: FileBody,
        subject: Subject<'_>,
    ) -> Result<Result<Answer, ErrorKind>, ErrorKind> {
        let endpoint = self.endpoint(Some(node));
        let never = Duration::MAX;
        let response = endpoint
            .uploads
            .post(endpoint.url(path))
            .headers(auth.headers())
            .header(header::CONTENT_TYPE, body.content_type())
            .body(reqwest::Body::wrap(body))
            .send()
            .await
            .map_err(|error| connection_kind(&error, never))?;
        answer::receive(response, subject).await.map_err(|error| connection_kind(&error, never))
    }
}

impl Endpoint {
    fn new(address: &str, settings: &Settings) -> Result<Self, ErrorKind> {
        let unusable =
            |message: String| ErrorKind::Settings { setting: Setting::Endpoint, message };
        let url = Url::parse(address)
            .map_err(|error| unusable(format!("{address:?} is not a valid endpoint: {error}")))?;
        if url.scheme() != "https" {
            return Err(unusable(format!(
                "{address:?} is not a valid endpoint: expected https://HOST:8006"
            )));
        }
        let base = url.origin().ascii_serialization();
        let build = |idle| {
            let mut builder = dns::client_builder()
                .http1_only()
                .connect_timeout(settings.connect_timeout)
                .pool_idle_timeout(POOL_IDLE_TIMEOUT)
                .pool_max_idle_per_host(idle)
                .redirect(redirect::Policy::none())
                .user_agent(&settings.user_agent)
                .tls_backend_preconfigured(trust::config(&settings.trust)?);
            if is_loopback(&url) {
                builder = builder.no_proxy();
            }
            builder.build().map_err(|error| unusable(chain(&error)))
        };
        Ok(Self { base, calls: build(8)?, uploads: build(0)? })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/api2/json{path}", self.base)
    }
}

/// Loopback addresses bypass proxies, as they do in other clients.
fn is_loopback(url: &Url) -> bool {
    let Some(host) = url.host_str() else {
        return false;
    };
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || bare.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

fn connection_kind(error: &reqwest::Error, timeout: Duration) -> ErrorKind {
    if let Some(untrusted) = trust::find_untrusted(error) {
        return untrusted.into();
    }
    let connected = !error.is_connect();
    let message = if connected && error.is_timeout() {
        format!("timed out after {} s", timeout.as_secs())
    } else {
        chain(error)
    };
    ErrorKind::Unreachable { message, connected }
}

/// Joins the error's sources, omitting the URL and duplicate messages.
fn chain(error: &(dyn std::error::Error + 'static)) -> String {
    formats::error::chain(error.source().unwrap_or(error))
}
