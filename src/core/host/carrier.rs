//! The transport for calls to a helper: an SSH session, or a stream that a test provides.

use std::{future::ready, time::Duration};

use futures::future::BoxFuture;
use tokio::{io::DuplexStream, sync::watch, time::timeout};

use crate::{
    Error, SshTarget,
    pipe::{Ending, Watch},
    report::Reporter,
    session::Session,
};

/// Opens streams to helpers instead of SSH, so that the whole provider can run against simulated
/// hosts.
pub trait Dial: Send + Sync {
    /// A stream to the helper on a host.
    fn dial(&self, target: &SshTarget) -> Result<Wire, Error>;
}

/// A stream to a helper.
#[derive(Debug)]
pub struct Wire {
    /// gRPC in both directions.
    pub stream: DuplexStream,
    /// Becomes false when the peer disconnects.
    pub is_up: watch::Receiver<bool>,
}

/// The transport of a connection. A trait object to reduce compile time: the compiler analyzes
/// everything that a future holds again in each function, and the SSH types are large.
pub(crate) trait Carrier: Send + Sync {
    /// Whether the connection is open, as far as is known without contacting the peer.
    fn is_open(&self) -> bool;

    /// Whether the peer responds within `limit`.
    fn responds_within(&self, limit: Duration) -> BoxFuture<'_, bool>;

    /// How the helper ended. This arrives just after the end of its output.
    fn ending(&self) -> BoxFuture<'_, Option<Ending>>;

    /// Notifies the peer of the disconnect.
    fn close(&self) -> BoxFuture<'_, ()>;
    /// Set for the read-only login.
    fn reporter(&self) -> Option<&Reporter> {
        None
    }
}

/// An SSH session, and the helper that runs in it.
pub(crate) struct Ssh {
    pub(crate) session: Session,
    pub(crate) program: Watch,
}

impl Carrier for Ssh {
    fn is_open(&self) -> bool {
        self.program.ending().is_none() && !self.session.handle.is_closed()
    }

    fn responds_within(&self, limit: Duration) -> BoxFuture<'_, bool> {
        Box::pin(self.session.is_alive(limit))
    }

    fn ending(&self) -> BoxFuture<'_, Option<Ending>> {
        let mut program = self.program.clone();
        Box::pin(async move {
            let ending = timeout(Duration::from_millis(200), program.ended()).await;
            ending.ok().flatten()
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}

impl Carrier for Reporter {
    fn is_open(&self) -> bool {
        !self.session.handle.is_closed()
    }

    fn responds_within(&self, limit: Duration) -> BoxFuture<'_, bool> {
        Box::pin(self.session.is_alive(limit))
    }

    fn ending(&self) -> BoxFuture<'_, Option<Ending>> {
        Box::pin(ready(None))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }

    fn reporter(&self) -> Option<&Self> {
        Some(self)
    }
}

/// A test's stream reports whether its peer is still connected.
impl Carrier for watch::Receiver<bool> {
    fn is_open(&self) -> bool {
        *self.borrow()
    }

    fn responds_within(&self, _: Duration) -> BoxFuture<'_, bool> {
        Box::pin(ready(self.is_open()))
    }

    fn ending(&self) -> BoxFuture<'_, Option<Ending>> {
        Box::pin(ready(None))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
