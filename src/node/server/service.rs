//! The state of one connection, and how calls that change the host are run.
//!
//! Such a call runs in its own task, so that a dropped connection never interrupts it, and is
//! written to the audit log. A panic fails only that call.

use std::sync::Arc;

use tonic::{Response, Status};

use super::{
    call::{Call, panicked},
    in_flight::Busy,
    summary::Recorded,
};
use crate::{failure::Failed, files::root::Root, state::lock};

pub(super) type Answer<T> = Result<Response<T>, Status>;

/// One connection's view of the host.
pub(crate) struct Service {
    pub(super) root: Root,
    held: Arc<lock::Held>,
    busy: Busy,
}

impl Service {
    pub(crate) fn new(root: Root) -> Self {
        Self {
            root,
            held: Arc::default(),
            busy: Busy::new(),
        }
    }

    pub(crate) fn busy(&self) -> Busy {
        self.busy.clone()
    }

    /// What this connection holds against others; given back when the last copy goes.
    pub(crate) fn holds(&self) -> Arc<lock::Held> {
        Arc::clone(&self.held)
    }

    /// Changes the host in a thread for blocking work.
    pub(super) async fn change<T: Recorded + Send + 'static>(
        &self,
        call: Call,
        work: impl FnOnce(&Root, &str) -> Result<T, Failed> + Send + 'static,
    ) -> Answer<T> {
        let (root, guard, name) = (self.root.clone(), self.busy.begin(&call.owner), call.name);
        let task = tokio::task::spawn_blocking(move || {
            let _guard = guard;
            let result = work(&root, &call.operator);
            call.log(&root, &result);
            result
        });
        Ok(Response::new(
            task.await.map_err(|error| panicked(name, error))??,
        ))
    }

    /// The same for what waits for other programs' answers.
    pub(super) async fn change_async<T: Recorded + Send + 'static, F>(
        &self,
        call: Call,
        work: impl FnOnce(Root, String) -> F + Send + 'static,
    ) -> Answer<T>
    where
        F: Future<Output = Result<T, Failed>> + Send + 'static,
    {
        let (root, guard, name) = (self.root.clone(), self.busy.begin(&call.owner), call.name);
        let task = tokio::spawn(async move {
            let _guard = guard;
            let result = work(root.clone(), call.operator.clone()).await;
            call.log(&root, &result);
            result
        });
        Ok(Response::new(
            task.await.map_err(|error| panicked(name, error))??,
        ))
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
    async fn a_panic_is_a_failure_of_one_call() {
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
        tokio::time::timeout(Duration::from_secs(5), service.busy().idle())
            .await
            .expect("idle");
    }

    #[tokio::test]
    async fn what_was_begun_goes_on_when_the_caller_goes_away() {
        let host = TestHost::new();
        let service = Service::new(host.root().clone());
        let busy = service.busy();
        let (begun, has_begun) = tokio::sync::oneshot::channel();
        let (proceed, may_proceed) = std::sync::mpsc::channel::<()>();
        let call = tokio::spawn(async move {
            let call = Call::new("WriteJournal", &Request::new(()));
            service
                .change(call, move |root, _| {
                    begun.send(()).expect("the test waits");
                    may_proceed.recv().expect("the test lets it go on");
                    std::fs::write(root.at("/done"), "").expect("a file");
                    Ok(wire::WriteJournalResponse {})
                })
                .await
        });
        has_begun.await.expect("begun");
        call.abort();
        assert!(call.await.expect_err("the caller is gone").is_cancelled());
        proceed.send(()).expect("it waits");
        tokio::time::timeout(Duration::from_secs(10), busy.idle())
            .await
            .expect("finished");
        assert!(host.exists("/done"));
    }
}
