//! The helper on a host, ready to be called.
//!
//! Converts gRPC statuses into typed errors. Retrying is the caller's decision; it is safe after a
//! lost connection, because all calls are idempotent.

use std::{
    error::Error as _,
    fmt,
    future::Future,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use bytes::{Bytes, BytesMut};
use http::Uri;
use hyper_util::rt::TokioIo;
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{
    Code, Request, Response, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::{Channel, Endpoint},
};

use crate::{
    Error, Timing, Wire,
    carrier::{Carrier, Ssh},
    codec::{MAX_RESPONSE_BYTES, Sent},
    launch::Launched,
    node_error::{NodeError, NodeErrorKind},
    proto::{
        Failure, InstallHeader, InstallRequest, InstallResponse, ObserveRequest, ObserveResponse,
        ReadRbacRequest, ReadRbacResponse, RestoreResponse, StageHeader, StageSnapshotRequest,
        install_request::Part, node_client::NodeClient, stage_snapshot_request,
    },
    report::{Question, Reporter},
    session::Session,
};

/// gRPC needs a URL. Nothing resolves it.
const ORIGIN: &str = "http://etcd-node.internal";
/// The flow-control window of one call, large enough for high-latency links.
const WINDOW_BYTES: u32 = 16 << 20;

/// The connection's window: the HTTP/2 maximum (RFC 9113, 6.9.1), so that a stalled image download
/// does not block other calls to the same host.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

/// The maximum size of a request.
const MESSAGE_LIMIT: usize = 16 << 20;

/// Archives are sent in chunks of this size.
const CHUNK_BYTES: usize = 256 << 10;

/// How long an idle connection may take to answer a ping before it is replaced.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// The client of the helper's interface.
pub type Client = NodeClient<InterceptedService<Channel, Operator>>;

/// Adds the operator to every call.
#[derive(Clone, Debug)]
pub struct Operator(MetadataValue<Ascii>);

impl Operator {
    /// `text` names the operator. Characters other than printable ASCII become `?`.
    pub(crate) fn new(text: &str) -> Self {
        let text: String =
            text.chars().map(|c| if matches!(c, ' '..='~') { c } else { '?' }).collect();
        Self(text.parse().expect("printable ASCII is a valid metadata value"))
    }
}

impl Interceptor for Operator {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        request.metadata_mut().insert("x-operator", self.0.clone());
        Ok(request)
    }
}

/// The argument of [`Node::call`] that sends a request with a method of [`Client`].
#[macro_export]
macro_rules! rpc {
    ($method:ident, $request:expr) => {
        |mut client: $crate::Client| async move { client.$method($request).await }
    };
}

/// The helper on a host. Cheap to clone; all clones share one connection.
#[derive(Clone)]
pub struct Node {
    connection: Arc<Connection>,
    client: Client,
}

/// One connection with its helper.
struct Connection {
    host: String,
    version: String,
    carrier: Box<dyn Carrier>,
    /// When it was last handed out, as Unix time in milliseconds. Unlike the monotonic clock, this
    /// one advances while the machine is suspended.
    used_ms: AtomicU64,
    keepalive_interval: Duration,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({}, {})", self.connection.host, self.connection.version)
    }
}

impl Node {
    /// Connects to a helper that was just launched.
    pub(crate) async fn over_ssh(
        host: &str,
        session: Session,
        launched: Launched,
        timing: &Timing,
        operator: Operator,
    ) -> Result<Self, Error> {
        let Launched { pipe, watch: program, version } = launched;
        let carrier = Box::new(Ssh { session, program });
        Self::open(host, pipe, carrier, version, timing, operator).await
    }

    /// Connects to a helper over an existing stream.
    pub(crate) async fn over_wire(
        host: &str,
        wire: Wire,
        timing: &Timing,
        operator: Operator,
    ) -> Result<Self, Error> {
        let carrier = Box::new(wire.is_up);
        Self::open(host, wire.stream, carrier, String::new(), timing, operator).await
    }

    /// A node for the read-only login. Reports answer its calls, so its gRPC client is not
    /// connected.
    pub(crate) fn over_reports(
        host: &str,
        reporter: Reporter,
        timing: &Timing,
        operator: Operator,
    ) -> Self {
        let nowhere = tower::service_fn(|_: Uri| {
            std::future::ready(Err::<TokioIo<tokio::io::Empty>, _>(io::Error::from(
                io::ErrorKind::NotConnected,
            )))
        });
        let channel = Endpoint::from_static(ORIGIN).connect_with_connector_lazy(nowhere);
        Self::new(host, channel, Box::new(reporter), String::new(), timing, operator)
    }

    async fn open(
        host: &str,
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        carrier: Box<dyn Carrier>,
        version: String,
        timing: &Timing,
        operator: Operator,
    ) -> Result<Self, Error> {
        let mut stream = Some(stream);
        let connector = tower::service_fn(move |_: Uri| {
            // The helper is on this one stream; when it breaks, the pool starts another.
            let stream = stream.take().ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected));
            std::future::ready(stream.map(TokioIo::new))
        });
        let channel = Endpoint::from_static(ORIGIN)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(timing.keepalive_interval)
            .keep_alive_timeout(timing.keepalive_timeout)
            .keep_alive_while_idle(true)
            .connect_with_connector(connector)
            .await
            .map_err(|_| Error::ConnectionLost {
                host: host.to_owned(),
                doing: "connecting to the helper",
            })?;
        Ok(Self::new(host, channel, carrier, version, timing, operator))
    }

    fn new(
        host: &str,
        channel: Channel,
        carrier: Box<dyn Carrier>,
        version: String,
        timing: &Timing,
        operator: Operator,
    ) -> Self {
        let client = NodeClient::with_interceptor(channel, operator)
            .max_decoding_message_size(MAX_RESPONSE_BYTES)
            .max_encoding_message_size(MESSAGE_LIMIT);
        let connection = Connection {
            host: host.to_owned(),
            version,
            carrier,
            used_ms: AtomicU64::new(now_ms()),
            keepalive_interval: timing.keepalive_interval,
        };
        Self { connection: Arc::new(connection), client }
    }

    /// Version of the helper, as it reported at startup.
    pub fn version(&self) -> &str {
        &self.connection.version
    }

    /// A client for one or more calls. Prefer [`Node::call`], which types the error.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Makes one call; `name` is for errors and logs.
    ///
    /// ```ignore
    /// let facts = node.call("Observe", rpc!(observe, request)).await?;
    /// ```
    pub async fn call<T, C, F>(&self, name: &'static str, call: C) -> Result<T, NodeError>
    where
        C: FnOnce(Client) -> F,
        F: Future<Output = Result<Response<T>, Status>>,
    {
        match call(self.client()).await {
            Ok(response) => Ok(response.into_inner()),
            Err(status) => Err(self.error(name, status).await),
        }
    }

    /// Like [`Node::call`], with a timeout.
    pub async fn call_within<T, C, F>(
        &self,
        limit: Duration,
        name: &'static str,
        call: C,
    ) -> Result<T, NodeError>
    where
        C: FnOnce(Client) -> F,
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let answer = tokio::time::timeout(limit, self.call(name, call)).await;
        let seconds = limit.as_secs();
        answer.unwrap_or_else(|_| Err(self.failed(name, NodeErrorKind::TimedOut { seconds })))
    }

    /// Observes the host. Unlike [`Node::call`], this also works with the read-only login.
    pub async fn observe(
        &self,
        limit: Duration,
        request: ObserveRequest,
    ) -> Result<ObserveResponse, NodeError> {
        match self.connection.carrier.reporter() {
            Some(reporter) => self.look_up(reporter, limit, "Observe", &request).await,
            None => self.call_within(limit, "Observe", rpc!(observe, request)).await,
        }
    }

    /// Like [`Node::observe`], for a cluster's users and roles.
    pub async fn read_rbac(
        &self,
        limit: Duration,
        request: ReadRbacRequest,
    ) -> Result<ReadRbacResponse, NodeError> {
        match self.connection.carrier.reporter() {
            Some(reporter) => self.look_up(reporter, limit, "ReadRbac", &request).await,
            None => self.call_within(limit, "ReadRbac", rpc!(read_rbac, request)).await,
        }
    }

    async fn look_up<Q: Question>(
        &self,
        reporter: &Reporter,
        limit: Duration,
        name: &'static str,
        question: &Q,
    ) -> Result<Q::Response, NodeError> {
        let answer = tokio::time::timeout(limit, reporter.answer(question)).await;
        let seconds = limit.as_secs();
        answer
            .unwrap_or(Err(NodeErrorKind::TimedOut { seconds }))
            .map_err(|kind| self.failed(name, kind))
    }

    /// Streams a release archive to the host, which installs it.
    pub async fn install(
        &self,
        header: InstallHeader,
        archive: impl AsyncRead + Send + Unpin,
    ) -> Result<InstallResponse, NodeError> {
        let message = |part| InstallRequest { part: Some(part) };
        let (sender, receiver) = tokio::sync::mpsc::channel(4);
        let feed = feed(sender, message(Part::Header(header)), archive, |chunk| {
            message(Part::Chunk(chunk))
        });
        let mut client = self.client();
        self.send("Install", client.install(ReceiverStream::new(receiver)), feed).await
    }

    /// Streams a database snapshot to the host.
    pub async fn stage_snapshot(
        &self,
        header: StageHeader,
        snapshot: impl AsyncRead + Send + Unpin,
    ) -> Result<RestoreResponse, NodeError> {
        use stage_snapshot_request::Part;
        let message = |part| StageSnapshotRequest { part: Some(part) };
        let (sender, receiver) = tokio::sync::mpsc::channel(4);
        let feed = feed(sender, message(Part::Header(header)), snapshot, |chunk| {
            message(Part::Chunk(chunk))
        });
        let mut client = self.client();
        self.send("StageSnapshot", client.stage_snapshot(ReceiverStream::new(receiver)), feed).await
    }

    /// Streams a tar file of OCI layouts to a build host, and returns their directory there.
    pub async fn stage_layouts(
        &self,
        archive: impl AsyncRead + Send + Unpin,
    ) -> Result<String, NodeError> {
        let message = |chunk| crate::proto::StageLayoutsRequest { chunk };
        let (sender, receiver) = tokio::sync::mpsc::channel(4);
        let feed = feed(sender, message(Bytes::new()), archive, message);
        let mut client = self.client();
        let call = client.stage_layouts(ReceiverStream::new(receiver));
        Ok(self.send("StageLayouts", call, feed).await?.directory)
    }

    /// Waits for the response to a call whose request is still being streamed.
    async fn send<T>(
        &self,
        name: &'static str,
        call: impl Future<Output = Result<Response<T>, Status>>,
        feed: impl Future<Output = io::Result<()>>,
    ) -> Result<T, NodeError> {
        tokio::pin!(call, feed);
        let answer = tokio::select! {
            biased;
            answer = &mut call => answer,
            sent = &mut feed => match sent {
                Ok(()) => call.await,
                // Dropping the call aborts the stream, and the helper discards the partial upload.
                Err(source) => {
                    return Err(self.failed(name, NodeErrorKind::Archive(source)));
                }
            },
        };
        match answer {
            Ok(response) => Ok(response.into_inner()),
            Err(status) => Err(self.error(name, status).await),
        }
    }

    /// Whether the connection is usable. Pings the peer if it has been idle for longer than the
    /// keepalive interval, including time that this machine was suspended.
    pub(crate) async fn is_alive(&self) -> bool {
        let connection = &self.connection;
        if !connection.carrier.is_open() {
            return false;
        }
        let now = now_ms();
        let idle =
            Duration::from_millis(now.saturating_sub(connection.used_ms.load(Ordering::Relaxed)));
        if idle > connection.keepalive_interval
            && !connection.carrier.responds_within(PING_TIMEOUT).await
        {
            return false;
        }
        connection.used_ms.store(now, Ordering::Relaxed);
        true
    }

    /// Closes the connection. The helper finishes its current step.
    pub(crate) async fn close(&self) {
        self.connection.carrier.close().await;
    }

    /// Simulates a suspended machine by backdating the connection's last use.
    #[cfg(test)]
    pub(crate) fn sleep_for(&self, time: Duration) {
        let slept = u64::try_from(time.as_millis()).expect("the duration fits in u64");
        self.connection.used_ms.fetch_sub(slept, Ordering::Relaxed);
    }

    /// Converts the status of a failed call or response stream.
    pub async fn error(&self, call: &'static str, status: Status) -> NodeError {
        let kind = if self.connection.carrier.reporter().is_some() {
            NodeErrorKind::NotReported("the read-only login cannot do this".to_owned())
        } else if let Some(failure) = failure(&status) {
            NodeErrorKind::Failed(Box::new(failure))
        } else if is_too_large(&status) {
            NodeErrorKind::TooLarge { limit_mib: MAX_RESPONSE_BYTES >> 20 }
        } else if is_lost(&status) {
            NodeErrorKind::Lost { ending: self.connection.carrier.ending().await }
        } else {
            NodeErrorKind::Status(Box::new(status))
        };
        self.failed(call, kind)
    }

    fn failed(&self, call: &'static str, kind: NodeErrorKind) -> NodeError {
        NodeError { host: self.connection.host.clone(), call, kind }
    }
}

/// Sends the header and then the content, as fast as the peer accepts it.
async fn feed<M>(
    sender: tokio::sync::mpsc::Sender<M>,
    header: M,
    mut from: impl AsyncRead + Unpin,
    message: impl Fn(Bytes) -> M,
) -> io::Result<()> {
    // If the receiver was dropped, the call has already returned.
    if sender.send(header).await.is_err() {
        return Ok(());
    }
    loop {
        let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
        while chunk.len() < CHUNK_BYTES && from.read_buf(&mut chunk).await? > 0 {}
        if chunk.is_empty() || sender.send(message(chunk.freeze())).await.is_err() {
            return Ok(());
        }
    }
}

fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
}

/// Whether the connection has failed. Statuses that tonic generates for a broken transport have a
/// source error; those of the helper do not.
pub fn is_lost(status: &Status) -> bool {
    status.source().is_some()
        || (status.code() == Code::Unknown && status.message().contains("h2 protocol error"))
}

/// Whether tonic refused a response for its size. The helper accepts larger requests than the
/// provider sends.
fn is_too_large(status: &Status) -> bool {
    status.code() == Code::OutOfRange
        && status.message().contains("decoded message length too large")
}

/// The helper's failure details; `None` if the status does not come from the helper.
pub fn failure(status: &Status) -> Option<Failure> {
    if status.details().is_empty() {
        return None;
    }
    let mut failure = Failure::decode(status.details()).ok()?;
    failure.make_printable();
    Some(failure)
}
