//! Recovery from quorum loss: one member forms a new cluster (`force-new-cluster`).

use std::time::Duration;

use host::{
    proto::{CopyDataRequest, control_unit_request::Verb},
    rpc,
};
use model::Diagnostic;
use planner::{
    etcd_cluster::{self as cluster, InitialState, Note, names},
    name::NodeKey,
};
use runtime::{
    diagnostics::{HostError, sentence},
    executor::{Ensure, Retry, Work as _},
};

use super::{ClusterWork, lock_ignoring_poison};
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
        // If the manifest records this recovery, the member may already have been started with
        // `force-new-cluster`.
        let recorded = lock_ignoring_poison(&self.last_observed)
            .manifest(key)
            .and_then(|manifest| manifest.restored);
        if recorded.as_ref() != Some(&in_progress) {
            self.copy_data(key).await?;
        }
        self.record_restore(key, &in_progress, false).await?;
        let started = self.start_forced(key).await;
        // The files are rewritten even after a failure, because a later start with
        // `force-new-cluster` would drop the members that have joined by then.
        let note = if started.is_ok() { Note::Started } else { Note::Nothing };
        let written = self.write(key, InitialState::Existing, note).await;
        started.and(written)?;
        self.record_restore(key, &in_progress, true).await?;
        // This writes the marker that stops the lost members. After a failure, the next timer does.
        access::save(self.hosts, vec![key], &self.desired.name, &self.desired.id).await;
        Ok(Ensure::Updated)
    }

    /// Stops the member, and copies the data that etcd is about to rewrite. A recovery must not
    /// depend on that copy, so its failure is a warning.
    async fn copy_data(&self, key: &NodeKey) -> Result<(), HostError> {
        self.control_all(&[key], Verb::Stop).await?;
        let paths = self.current_configuration(key).paths(key);
        let incarnation =
            cluster::incarnation(self.desired, &lock_ignoring_poison(&self.last_observed));
        // An earlier recovery may have been abandoned after its copy.
        let trigger = self.desired.restore_trigger().unwrap_or_default();
        let recovery = formats::digest::sha256(format!("{} {trigger}", self.desired.id).as_bytes());
        let request = CopyDataRequest {
            owner: self.owner(),
            unit: names::unit(&self.desired.name, key),
            wal_path: paths.separate_wal().unwrap_or_default(),
            path: paths.data,
            label: format!("before-incarnation-{}-{}", incarnation + 1, &recovery[..8]),
            now_ms: lock_ignoring_poison(&self.last_observed)
                .host(key)
                .map_or(0, |host| host.now_ms),
        };
        let label = self.desired.label(key);
        let warning = match self.hosts.call(key, "CopyData", rpc!(copy_data, request)).await {
            Ok(copy) => Diagnostic::warning(
                format!("The data of {label} was copied before the recovery"),
                format!(
                    "Delete the copy once the recovered cluster has a backup:\n  {}",
                    copy.path
                ),
            ),
            Err(error) if error.is_unreachable() => return Err(error),
            Err(error) => Diagnostic::warning(
                format!("The data of {label} was not copied before the recovery"),
                format!("{} The recovery continued without a copy.", sentence(&error.line())),
            ),
        };
        lock_ignoring_poison(self.job.warnings).push(warning);
        Ok(())
    }

    async fn start_forced(&self, key: &NodeKey) -> Result<(), HostError> {
        let items = cluster::force_new_cluster_files(&self.current_configuration(key), key);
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
        while let Err(error) = self.check_healthy(&node).await {
            if self.retry(&error) == Retry::Permanent {
                return Err(error);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
