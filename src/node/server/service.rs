//! The state of one connection, and how calls that change the host are run.
//!
//! Such a call runs in its own task, so that a dropped connection never interrupts it, and is
//! written to the audit log. A panic fails only that call.

use std::sync::Arc;

use tonic::{Response, Status};

use super::{
    call::{Call, panicked},
    in_flight::InFlight,
    summary::Summary,
};
use crate::{
    failure::Failed, files::root::Root, pki::renew::metrics::write_certificates, state::lock,
};

pub(super) type Answer<T> = Result<Response<T>, Status>;

/// The state of one connection.
pub(crate) struct Service {
    pub(super) root: Root,
    held: Arc<lock::HeldLocks>,
    in_flight: InFlight,
    /// The images for the builds that this connection is about to start.
    pub(super) staged: Arc<parking_lot::Mutex<Vec<crate::imager::Staged>>>,
}

impl Service {
    pub(crate) fn new(root: Root) -> Self {
        Self { root, held: Arc::default(), in_flight: InFlight::new(), staged: Arc::default() }
    }

    pub(crate) fn in_flight(&self) -> InFlight {
        self.in_flight.clone()
    }

    /// The locks that this connection holds. They are released when the last reference is dropped.
    pub(crate) fn held_locks(&self) -> Arc<lock::HeldLocks> {
        Arc::clone(&self.held)
    }

    /// Runs a mutating call on a blocking thread.
    pub(super) async fn change<T: Summary + Send + 'static>(
        &self,
        call: Call,
        work: impl FnOnce(&Root, &str) -> Result<T, Failed> + Send + 'static,
    ) -> Answer<T> {
        Ok(Response::new(self.start_change(call, work).await?))
    }

    /// Like [`Self::change`], for a call that responds before its work ends.
    pub(super) fn start_change<T, W>(
        &self,
        call: Call,
        work: W,
    ) -> impl Future<Output = Result<T, Failed>> + use<T, W>
    where
        T: Summary + Send + 'static,
        W: FnOnce(&Root, &str) -> Result<T, Failed> + Send + 'static,
    {
        let root = self.root.clone();
        let guard = self.in_flight.begin(&call.owner);
        let name = call.name;
        let task = tokio::task::spawn_blocking(move || {
            let _guard = guard;
            let result = work(&root, &call.operator);
            call.log(&root, &result);
            result
        });
        async move { task.await.map_err(|error| panicked(name, error))? }
    }

    /// Like [`Self::change`], for calls that may add or replace a certificate. Its expiry must have
    /// a metric even if no timer renews it.
    pub(super) async fn change_files<T: Summary + Send + 'static>(
        &self,
        call: Call,
        work: impl FnOnce(&Root, &str) -> Result<T, Failed> + Send + 'static,
    ) -> Answer<T> {
        self.change(call, |root, operator| {
            work(root, operator).inspect(|_| write_certificates(root))
        })
        .await
    }

    /// Like [`Self::change`], for calls that wait on the network.
    pub(super) async fn change_async<T: Summary + Send + 'static, F>(
        &self,
        call: Call,
        work: impl FnOnce(Root, String) -> F + Send + 'static,
    ) -> Answer<T>
    where
        F: Future<Output = Result<T, Failed>> + Send + 'static,
    {
        let root = self.root.clone();
        let guard = self.in_flight.begin(&call.owner);
        let name = call.name;
        let task = tokio::spawn(async move {
            let _guard = guard;
            let result = work(root.clone(), call.operator.clone()).await;
            call.log(&root, &result);
            result
        });
        Ok(Response::new(task.await.map_err(|error| panicked(name, error))??))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prost::Message;
    use tonic::Request;

    use super::*;
    use crate::{
        proto::{self as wire, failure::Kind},
        test_host::TestHost,
    };

    #[tokio::test]
    async fn a_panic_fails_only_its_own_call() {
        let host = TestHost::new();
        let service = Service::new(host.root().clone());
        let call = Call::new("Ensure", &Request::new(()));
        let answer = service
            .change::<wire::WriteJournalResponse>(call, |_, _| panic!("something is odd"))
            .await;
        let status = answer.expect_err("a failure");
        let failure = wire::Failure::decode(status.details()).expect("details");
        assert_eq!(failure.kind(), Kind::Internal);
        assert!(failure.message.contains("something is odd"));
        tokio::time::timeout(Duration::from_secs(5), service.in_flight().idle())
            .await
            .expect("idle");
    }

    #[tokio::test]
    async fn a_started_call_completes_after_the_caller_disconnects() {
        let host = TestHost::new();
        let service = Service::new(host.root().clone());
        let in_flight = service.in_flight();
        let (started, has_started) = tokio::sync::oneshot::channel();
        let (proceed, may_proceed) = std::sync::mpsc::channel::<()>();
        let call = tokio::spawn(async move {
            let call = Call::new("WriteJournal", &Request::new(()));
            service
                .change(call, move |root, _| {
                    started.send(()).expect("the test waits");
                    may_proceed.recv().expect("the test lets it go on");
                    std::fs::write(root.at("/done"), "").expect("a file");
                    Ok(wire::WriteJournalResponse {})
                })
                .await
        });
        has_started.await.expect("it has started");
        call.abort();
        assert!(call.await.expect_err("the caller is gone").is_cancelled());
        proceed.send(()).expect("it waits");
        tokio::time::timeout(Duration::from_secs(10), in_flight.idle()).await.expect("finished");
        assert!(host.exists("/done"));
    }
}
