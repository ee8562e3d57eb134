//! What carries the calls to a helper: an SSH session, or a stream that a test has laid.

use std::{future::ready, time::Duration};

use futures::future::BoxFuture;
use tokio::{io::DuplexStream, sync::watch, time::timeout};

use crate::{
    Error, Target,
    pipe::{Ending, Watch},
    session::Session,
};

/// Opens streams to helpers in the place of SSH: so that the whole provider runs against models of hosts.
pub trait Dial: Send + Sync {
    /// A stream to the helper on a host.
    fn dial(&self, target: &Target) -> Result<Wire, Error>;
}

/// A stream to a helper.
#[derive(Debug)]
pub struct Wire {
    /// gRPC in both directions.
    pub stream: DuplexStream,
    /// Turns false when nothing comes from there any more.
    pub is_up: watch::Receiver<bool>,
}

/// What a connection is carried by. Behind a trait object, because the compiler looks through everything that a future
/// holds on to, in each function anew, and SSH is large.
pub(crate) trait Carrier: Send + Sync {
    /// Whether nothing is known of its end.
    fn is_open(&self) -> bool;

    /// Whether the other side answers within `limit`.
    fn answers(&self, limit: Duration) -> BoxFuture<'_, bool>;

    /// How the helper ended. That arrives right behind the end of its output.
    fn ending(&self) -> BoxFuture<'_, Option<Ending>>;

    /// Tells the other side that this is the end.
    fn close(&self) -> BoxFuture<'_, ()>;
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

    fn answers(&self, limit: Duration) -> BoxFuture<'_, bool> {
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
        Box::pin(async {
            let session = &self.session.handle;
            // It is told as a courtesy; a dead connection cannot be.
            let _ = session
                .disconnect(russh::Disconnect::ByApplication, "", "")
                .await;
        })
    }
}

/// A stream that was laid says whether anything comes from there.
impl Carrier for watch::Receiver<bool> {
    fn is_open(&self) -> bool {
        *self.borrow()
    }

    fn answers(&self, _: Duration) -> BoxFuture<'_, bool> {
        Box::pin(ready(self.is_open()))
    }

    fn ending(&self) -> BoxFuture<'_, Option<Ending>> {
        Box::pin(ready(None))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
