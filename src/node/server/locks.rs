//! The `Lock` and `Unlock` calls.

use std::time::Duration;

use super::{call::panicked, service::Service};
use crate::{
    failure::Failed,
    proto::{LockRequest, UnlockRequest},
    state::{ledger, lock},
};

pub(super) async fn lock(service: &Service, request: LockRequest) -> Result<(), Failed> {
    let (root, held) = (service.root.clone(), service.holds());
    let LockRequest {
        name,
        holder,
        wait_ms,
        token,
    } = request;
    let task = tokio::task::spawn_blocking(move || {
        let wait = Duration::from_millis(wait_ms.into());
        held.take(&root, &name, &holder, &token, wait)
    });
    task.await.map_err(|error| panicked("Lock", error))?
}

pub(super) async fn unlock(service: &Service, request: UnlockRequest) -> Result<(), Failed> {
    let (root, held, busy) = (service.root.clone(), service.holds(), service.busy());
    let UnlockRequest { name, token } = request;
    if busy.runs(&name) {
        // The caller gave up waiting for it; no other run begins before it has ended.
        tokio::spawn(async move {
            busy.without(&name).await;
            held.release(&name, &token);
        });
        return Ok(());
    }
    let task = tokio::task::spawn_blocking(move || {
        held.release(&name, &token);
        // An owner leaving the host while this was held could not remove its file.
        if root.at(ledger::HOME).exists() {
            return Ok(());
        }
        let _lock = lock::host(&root, &name)?;
        lock::leave(&root);
        Ok::<_, Failed>(())
    });
    task.await.map_err(|error| panicked("Unlock", error))?
}
