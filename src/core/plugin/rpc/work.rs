//! Runs each RPC handler in its own task, catches panics, and counts the running handlers.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use futures::FutureExt;
use model::{Diagnostic, Diagnostics};
use tokio::sync::watch;
use tracing::Instrument;

use crate::provider::Provider;

/// Tracks the running handlers and can ask them to stop.
#[derive(Clone)]
pub(crate) struct Work {
    provider: Arc<dyn Provider>,
    running: watch::Sender<usize>,
}

/// Counts a handler until it is dropped.
struct Running(watch::Sender<usize>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Work {
    pub(super) fn new(provider: Arc<dyn Provider>) -> Self {
        Self { provider, running: watch::Sender::new(0) }
    }

    /// Asks the provider to stop at its next safe point. Returns the message if that panics.
    pub(crate) fn stop(&self) -> Result<(), String> {
        catch_unwind(AssertUnwindSafe(|| self.provider.stop()))
            .map_err(|panic| panic_message(&*panic))
    }

    /// Like [`Self::stop`], but only if a handler is running. The panic hook has already logged any
    /// panic.
    pub(crate) fn stop_if_busy(&self) {
        if *self.running.borrow() > 0 {
            let _ = self.stop();
        }
    }

    /// Returns when no handler is running.
    pub(crate) async fn idle(&self) {
        // This cannot fail, because `self` holds a sender.
        let _ = self.running.subscribe().wait_for(|count| *count == 0).await;
    }

    /// Runs a handler in its own task, so that a cancelled RPC does not abort it midway.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        rpc: &'static str,
        type_name: &str,
        work: impl Future<Output = T> + Send + 'static,
        failed: impl FnOnce(Diagnostics) -> T,
    ) -> T {
        static NUMBER: AtomicU64 = AtomicU64::new(1);
        self.running.send_modify(|count| *count += 1);
        let running = Running(self.running.clone());
        let started = Instant::now();
        let number = NUMBER.fetch_add(1, Ordering::Relaxed).to_string();
        // At level info, these fields would bury the progress of an apply.
        let span = tracing::debug_span!(
            "rpc",
            tf_rpc = rpc,
            tf_resource_type = type_name,
            tf_req_id = number
        );
        let work = async move {
            let _running = running;
            AssertUnwindSafe(work).catch_unwind().await
        };
        let result = tokio::spawn(work.instrument(span.clone())).await;
        let elapsed = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        span.in_scope(|| tracing::debug!(tf_req_duration_ms = elapsed, "RPC finished"));
        let panic = match result {
            Ok(Ok(answer)) => return answer,
            Ok(Err(panic)) => panic_message(&*panic),
            // A task is cancelled only when the runtime shuts down.
            Err(error) => error.to_string(),
        };
        let summary = format!("Bug in the provider: {rpc} of {type_name} panicked");
        let detail = format!(
            "{panic}\n\nThe state is unchanged. Any changes that were already made remain, and \
             the next apply detects them and continues."
        );
        let hint = "Run again with TF_LOG=debug and report the output.";
        failed(Diagnostic::error(summary, detail).with_hint(hint).into())
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<String>()
        .cloned()
        .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "no message".to_owned())
}
