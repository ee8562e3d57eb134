//! An accepted connection: plain or TLS, on a Unix socket or TCP.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::watch,
};
use tonic::transport::server::Connected;

pub(crate) trait Transport: AsyncRead + AsyncWrite + Send + Unpin + 'static {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Transport for T {}

/// An authenticated client connection, which is counted while it is open.
pub(crate) struct Connection {
    stream: Box<dyn Transport>,
    _guard: ClientGuard,
}

impl Connection {
    pub(crate) fn new(stream: Box<dyn Transport>, guard: ClientGuard) -> Self {
        Self { stream, _guard: guard }
    }
}

impl Connected for Connection {
    type ConnectInfo = ();
    fn connect_info(&self) {}
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Open connections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clients {
    has_connected: bool,
    connected: usize,
}

impl Clients {
    /// Returns when Core has exited without calling Shutdown: all connections are closed, or none
    /// was made before `timeout`.
    pub(crate) async fn disconnected(mut clients: watch::Receiver<Self>, timeout: impl Future) {
        let connected = tokio::select! {
            connected = clients.wait_for(|clients| clients.has_connected) => connected.is_ok(),
            _ = timeout => false,
        };
        if connected {
            // The sender is dropped only together with the listener and all connections.
            let _ = clients.wait_for(|clients| clients.connected == 0).await;
        }
    }
}

/// Counts a connection until it is dropped.
pub(crate) struct ClientGuard(watch::Sender<Clients>);

impl ClientGuard {
    pub(crate) fn enter(clients: watch::Sender<Clients>) -> Self {
        clients.send_modify(|clients| {
            clients.has_connected = true;
            clients.connected += 1;
        });
        Self(clients)
    }
}

impl Drop for ClientGuard {
    fn drop(&mut self) {
        self.0.send_modify(|clients| clients.connected -= 1);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures::FutureExt;

    use super::*;

    #[test]
    fn detects_that_the_last_connection_closed() {
        let clients = watch::Sender::new(Clients::default());
        let mut disconnected =
            Box::pin(Clients::disconnected(clients.subscribe(), pending::<()>()));
        assert!(disconnected.as_mut().now_or_never().is_none(), "no client has connected yet");
        let (first, second) =
            (ClientGuard::enter(clients.clone()), ClientGuard::enter(clients.clone()));
        drop(first);
        assert!(disconnected.as_mut().now_or_never().is_none(), "one connection is still open");
        drop(second);
        assert!(disconnected.as_mut().now_or_never().is_some());
    }

    #[test]
    fn times_out_if_no_client_connects() {
        let clients = watch::Sender::new(Clients::default());
        let disconnected = Clients::disconnected(clients.subscribe(), ready(()));
        assert!(disconnected.now_or_never().is_some());
    }
}
