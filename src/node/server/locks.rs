//! The `Lock` and `Unlock` calls.

use std::time::Duration;

use formats::etcd::member::STEP_CALL;

use super::{call::panicked, service::Service};
use crate::{
    failure::Failed,
    proto::{LockRequest, UnlockRequest},
    state::{audit_log, ledger, lock},
};

pub(super) async fn lock(service: &Service, request: LockRequest) -> Result<bool, Failed> {
    let root = service.root.clone();
    let held = service.held_locks();
    let LockRequest { name, holder, wait_ms, token, steps } = request;
    let task = tokio::task::spawn_blocking(move || {
        for subject in &steps {
            let line = audit_log::Line {
                operator: &holder,
                call: STEP_CALL,
                owner: &name,
                subject,
                outcome: "done",
            };
            audit_log::add(&root, &line);
        }
        let wait = Duration::from_millis(wait_ms.into());
        held.take(&root, &name, &holder, &token, wait)
    });
    task.await.map_err(|error| panicked("Lock", error))?
}

pub(super) async fn unlock(service: &Service, request: UnlockRequest) -> Result<(), Failed> {
    let root = service.root.clone();
    let held = service.held_locks();
    let in_flight = service.in_flight();
    let UnlockRequest { name, token } = request;
    if in_flight.is_running(&name) {
        // The caller stopped waiting for a call that is still running. Keep the lock until it ends,
        // so that no other run starts.
        tokio::spawn(async move {
            in_flight.wait_for(&name).await;
            held.release(&name, &token);
        });
        return Ok(());
    }
    let task = tokio::task::spawn_blocking(move || {
        held.release(&name, &token);
        // If the helper was uninstalled while this lock was held, the lock file is still there.
        if root.at(ledger::HOME).exists() {
            return Ok(());
        }
        let _lock = lock::host(&root, &name)?;
        lock::remove_files(&root);
        Ok::<_, Failed>(())
    });
    task.await.map_err(|error| panicked("Unlock", error))?
}
