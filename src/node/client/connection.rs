//! A connection to one member.

use etcd_client::{Client, GetOptions};
use formats::etcd::etcd_request::{self, AUTH_STATUS, Minor};
use tonic::{
    Status,
    body::Body,
    codegen::http::{Request, Response},
    transport::Channel,
};
use tower::{BoxError, ServiceExt as _, util::BoxCloneSyncService};

use super::{
    auth_status,
    endpoint::{request_timeout, with_current_endpoint},
    error::{NO_USER, error_text, failed},
    token::Signer,
    transport,
    version::{self, Version},
};
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{EtcdQuery, failure::Kind},
};

/// A key that is never written. A linearizable read of it still requires quorum.
pub(crate) const PROBE_KEY: &str = "etcd-node/health";

/// A client with the identity of the query's certificate, or with tokens if the member ignores
/// certificates.
pub(crate) async fn connect(root: &Root, query: &EtcdQuery) -> Result<Client, Failed> {
    Connection::open(root, query).await?.client().await
}

pub(crate) struct Connection {
    pub(crate) version: Version,
    gate: VersionGate,
    query: EtcdQuery,
    channel: etcd_client::Channel,
}

impl Connection {
    pub(crate) async fn open(root: &Root, query: &EtcdQuery) -> Result<Self, Failed> {
        let query = with_current_endpoint(root, query).await;
        let (version, channel) = Box::pin(connect_and_read_version(root, &query)).await?;
        let signer = Signer::load(root, &query);
        let gate = VersionGate {
            oldest: version.oldest(signer.is_some()),
            is_undecided: version.is_undecided(),
        };
        let mut connection = Self {
            gate,
            channel: service(move |request| gate.send(channel.clone(), request)),
            version,
            query,
        };
        if let Some(signer) = signer
            && Box::pin(connection.needs_token()).await?
        {
            let inner = connection.channel;
            connection.channel =
                service(move |request| signer.clone().send(inner.clone(), request));
        }
        Ok(connection)
    }

    pub(crate) async fn client(&self) -> Result<Client, Failed> {
        let client = Box::pin(Client::from_channel(self.channel.clone(), None)).await;
        client.map_err(|error| failed(&self.query, &error))
    }

    /// Fails if this request would be refused.
    pub(crate) fn check(&self, request: &str) -> Result<(), Failed> {
        self.gate.check(request).map_err(|status| failed(&self.query, &status.into()))
    }

    /// Whether authentication is enabled. The answer needs quorum.
    pub(crate) async fn has_authentication(&self) -> Result<bool, Failed> {
        if self.check(AUTH_STATUS).is_err() {
            return Box::pin(self.rejects_login()).await;
        }
        let status = Box::pin(auth_status::read(self.channel.clone(), None)).await;
        Ok(status.map_err(|status| failed(&self.query, &status.into()))?.enabled)
    }

    /// No user has an empty name, so this login fails before it reaches the raft log, and its error
    /// shows whether authentication is enabled (`CheckPassword`). If it is, the member logs a
    /// warning.
    async fn rejects_login(&self) -> Result<bool, Failed> {
        let mut client = self.client().await?.auth_client();
        match client.authenticate(String::new(), String::new()).await {
            Err(error) if error_text(&error).contains("authentication is not enabled") => Ok(false),
            Err(error) if !error_text(&error).contains("authentication failed") => {
                Err(failed(&self.query, &error))
            }
            _ => Ok(true),
        }
    }

    /// Whether the member requires a user and ignores the certificate. Members differ during a
    /// rolling change, and one that uses certificates rejects the helper's tokens. Learners and
    /// members without quorum also answer this request.
    async fn needs_token(&self) -> Result<bool, Failed> {
        let options = GetOptions::new().with_serializable().with_count_only();
        let Err(error) = self.client().await?.get(PROBE_KEY, Some(options)).await else {
            return Ok(false);
        };
        let failure = failed(&self.query, &error);
        if failure.0.kind() == Kind::NotYet {
            return Err(failure);
        }
        Ok(error_text(&error).contains(NO_USER))
    }
}

fn service<F>(
    call: impl Fn(Request<Body>) -> F + Clone + Send + Sync + 'static,
) -> etcd_client::Channel
where
    F: Future<Output = Result<Response<Body>, BoxError>> + Send + 'static,
{
    etcd_client::Channel::Custom(BoxCloneSyncService::new(tower::service_fn(call)))
}

/// Lets a request through only if every member can apply it.
#[derive(Clone, Copy)]
struct VersionGate {
    oldest: Minor,
    is_undecided: bool,
}

impl VersionGate {
    fn check(self, request: &str) -> Result<(), Status> {
        etcd_request::check(request, self.oldest).map_err(|why| {
            let message = format!("{request} was not sent: {why}");
            if self.is_undecided {
                // Callers retry a request to a member that is unavailable.
                Status::unavailable(format!(
                    "{message}. etcd knows the versions once all members have been up together"
                ))
            } else {
                Status::failed_precondition(message)
            }
        })
    }

    async fn send(
        self,
        channel: Channel,
        request: Request<Body>,
    ) -> Result<Response<Body>, BoxError> {
        self.check(request.uri().path().trim_prefix("/etcdserverpb."))?;
        Ok(channel.oneshot(request).await?)
    }
}

/// Connects, and reads the member's version.
async fn connect_and_read_version(
    root: &Root,
    query: &EtcdQuery,
) -> Result<(Version, Channel), Failed> {
    let unanswered = |why: String| Failed::new(Kind::NotYet, &query.endpoint, why);
    let attempts = async {
        // Without TLS, etcd takes every HTTP/2 connection for gRPC.
        if !query.ca_path.is_empty()
            && let Ok(channel) = transport::open(root, query).await
            && let Some(version) = version::read(channel.clone()).await
        {
            return Ok((version, channel));
        }
        // Unlike gRPC, HTTP/1 names the cause if the member rejects the certificate.
        let text = transport::get(root, query, "version").await?;
        let version = serde_json::from_str(&text).map_err(|error| {
            unanswered(format!("the /version response cannot be parsed: {error}"))
        })?;
        Ok((version, transport::open(root, query).await?))
    };
    let result = tokio::time::timeout(request_timeout(query), attempts).await;
    result
        .map_err(|_| unanswered(format!("the request for {}/version timed out", query.endpoint)))?
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use tonic::transport::Endpoint;

    use super::*;

    #[tokio::test]
    async fn a_request_that_an_old_member_cannot_apply_never_leaves_the_helper() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        listener.set_nonblocking(true).expect("a socket");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let endpoint = Endpoint::from_shared(url).expect("a URL");
        let channel = endpoint.timeout(request_timeout(&EtcdQuery::default())).connect_lazy();
        let gate = VersionGate { oldest: Minor(4), is_undecided: false };
        let channel = service(move |request| gate.send(channel.clone(), request));
        let status = auth_status::read(channel, None).await.expect_err("a refusal");
        assert_eq!(
            status.message(),
            "Auth/AuthStatus was not sent: all members must run etcd 3.5 or later to apply it, \
             but a member may run 3.4"
        );
        assert_eq!(listener.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
    }
}
