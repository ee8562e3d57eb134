//! Recovery from quorum loss: one member forms a new cluster (`force-new-cluster`).

use std::time::Duration;

use planner::{
    etcd_cluster::{self as cluster, InitialState, Note},
    name::NodeKey,
};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Retry, Work as _},
};

use super::ClusterWork;
use crate::backup::access;

/// Interval between health checks.
const PAUSE: Duration = Duration::from_millis(500);

impl ClusterWork<'_> {
    /// Starts a member once with `force-new-cluster`. If interrupted, it is repeated: no node joins
    /// before it completes.
    pub(super) async fn force_new_cluster(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let restore = self.desired.restore.as_ref();
        let from = restore.map(|restore| restore.from.clone());
        let in_progress = cluster::Restored::begin(restore, from.unwrap_or_default(), 0);
        self.mark(key, &in_progress, false).await?;
        let started = self.start_forced(key).await;
        // Also after a failure: a later start with that option would drop the members that have
        // joined by then.
        let note = if started.is_ok() { Note::Started } else { Note::Nothing };
        let written = self.write(key, InitialState::Existing, note).await;
        started.and(written)?;
        self.mark(key, &in_progress, true).await?;
        // This writes the marker that stops the lost members. After a failure, the next timer does.
        access::save(self.hosts, vec![key], &self.desired.name, &self.desired.id).await;
        Ok(Ensure::Updated)
    }

    async fn start_forced(&self, key: &NodeKey) -> Result<(), HostError> {
        let items = cluster::written_forced(&self.current_configuration(key), key);
        self.ensure(key, items.clone()).await?;
        self.restart_until_healthy(key).await?;
        // The file is rewritten next, which would hide an edit that the member has loaded in the
        // meantime.
        if self.ensure(key, items).await? != Ensure::NotNeeded {
            self.restart_until_healthy(key).await?;
        }
        Ok(())
    }

    async fn restart_until_healthy(&self, key: &NodeKey) -> Result<(), HostError> {
        self.restart(key, false).await?;
        let node = [key.clone()];
        while let Err(error) = self.healthy(&node).await {
            if self.retry(&error) == Retry::Permanent {
                return Err(error);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
