//! Restores the members' data from a backup.

use futures::future::{join_all, try_join_all};
use host::{
    proto::{
        ControlUnitRequest, RestoreDataRequest, StageHeader, StageSnapshotResponse,
        control_unit_request::Verb,
    },
    rpc,
};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{
        Build, DiskSource, InitialState, NodeRestore, Note, Restoration, Restored, Shutdown, names,
    },
    host::item::Item,
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure, progress::Progress};

use super::{ClusterWork, lock_ignoring_poison};
use crate::{
    etcd_cluster::disk_source,
    remote::requests::control_unit,
    restore::{self, Backup},
};

/// Deletes a staged snapshot, and what an unfinished download of it has left.
fn snapshot_removals(path: String) -> Vec<Item> {
    vec![Item::Absent(format!("{path}.part")), Item::Absent(path)]
}

impl ClusterWork<'_> {
    /// Restores the data of `nodes`. No member is stopped before every host has built its new data.
    pub(super) async fn restore(
        &self,
        nodes: &[NodeKey],
        stops: bool,
    ) -> Result<Ensure, HostError> {
        let from =
            cluster::backup_to_restore(self.desired, &lock_ignoring_poison(&self.last_observed));
        let backup = Box::pin(self.open_backup(&from)).await?;
        let unsuitable = match &backup.manifest {
            Some(manifest) => cluster::check_backup(self.desired, manifest),
            None => cluster::too_large(self.desired, backup.size()),
        };
        if let Some(refusal) = unsuitable {
            return Err(refusal.into());
        }
        let bump = cluster::revision_bump(
            self.desired,
            &lock_ignoring_poison(&self.last_observed),
            backup.manifest.as_ref(),
        );
        let in_progress = Restored::begin(self.desired.restore.as_ref(), backup.name.clone(), bump);
        let rules = Box::pin(self.keep_rules(nodes, &backup)).await?;
        let parts = NodeRestore::all(&self.state(), nodes, stops, !backup.sha256().is_empty());
        let staging = parts.iter().map(|part| self.stage(*part, &backup, &rules));
        let downloaded = match try_join_all(staging).await {
            Ok(downloaded) => downloaded,
            Err(error) => return Err(self.delete_staged_snapshots(&parts, &backup, error).await),
        };
        Box::pin(self.replay(&parts, &downloaded, &backup, &rules)).await?;
        let prepare = async |key| {
            let request =
                RestoreDataRequest { prepares: true, ..self.data_request(key, &in_progress) };
            let snapshot = Item::Absent(request.snapshot.clone());
            self.restore_data(key, request).await?;
            // Deleting a large file takes seconds, which must not be part of the outage.
            self.ensure(key, vec![snapshot]).await
        };
        tracing::info!("received {} on every host", backup.name);
        let early = parts.iter().filter(|part| part.build == Build::BeforeShutdown);
        try_join_all(early.map(|part| prepare(part.key)).collect::<Vec<_>>()).await?;
        if stops {
            tracing::info!("stopping all members to replace their data");
            try_join_all(nodes.iter().map(|key| self.record_restore(key, &in_progress, false)))
                .await?;
            let shutdown =
                cluster::shutdown(self.desired, &lock_ignoring_poison(&self.last_observed));
            for (action, nodes) in shutdown {
                let verb = match action {
                    Shutdown::Disable => Verb::Disable,
                    Shutdown::Stop => Verb::Stop,
                };
                self.control_all(&nodes, verb).await?;
            }
        }
        try_join_all(parts.iter().map(|part| self.replace_data(*part, &in_progress))).await?;
        Ok(Ensure::Updated)
    }

    async fn open_backup(&self, from: &str) -> Result<Backup, HostError> {
        if let Some(Ok(source)) = DiskSource::parse(from) {
            return disk_source::open(self.hosts, self.desired, &source).await;
        }
        let lineage = cluster::lineage(self.desired, &lock_ignoring_poison(&self.last_observed));
        let subject = restore::Subject { name: &self.desired.name, lineage };
        let backup = restore::find(&self.job.config.restore.or_default(), subject, from).await;
        backup.map_err(|error| HostError::refused(error.to_string(), error.hint()))
    }

    /// Deletes the snapshots after `error`, and returns it. Any that remain are in the hosts'
    /// ledgers, and are deleted by the next restore or with the cluster.
    pub(super) async fn delete_staged_snapshots(
        &self,
        parts: &[NodeRestore<'_>],
        backup: &Backup,
        error: HostError,
    ) -> HostError {
        let discard = |key| {
            let snapshot = Restoration::new(self.desired, key, &backup.name).snapshot;
            self.ensure(key, snapshot_removals(snapshot))
        };
        let nodes = parts.iter().map(|part| part.key);
        let reachable = nodes.filter(|key| !error.is_unreachable() || error.key() != Some(key));
        for failure in join_all(reachable.map(discard)).await.into_iter().filter_map(Result::err) {
            tracing::warn!(error = failure.line(), "a snapshot was not deleted");
        }
        error
    }

    fn data_request(&self, key: &NodeKey, in_progress: &Restored) -> RestoreDataRequest {
        let paths = lock_ignoring_poison(&self.last_observed).located(self.desired, key).paths(key);
        let restoration = Restoration::new(self.desired, key, &in_progress.backup);
        RestoreDataRequest {
            owner: self.owner(),
            wal_path: paths.separate_wal().unwrap_or_default(),
            path: paths.data,
            unit: names::unit(&self.desired.name, key),
            snapshot: restoration.snapshot,
            binary: restoration.binary,
            user: self.desired.user.clone(),
            group: names::GROUP.to_owned(),
            member: restoration.member,
            initial_cluster: restoration.initial_cluster,
            token: restoration.token,
            peer_url: restoration.peer_url,
            revision_bump: in_progress.revision_bump,
            ..RestoreDataRequest::default()
        }
    }

    async fn restore_data(
        &self,
        key: &NodeKey,
        request: RestoreDataRequest,
    ) -> Result<(), HostError> {
        let restored = self.hosts.call(key, "RestoreData", rpc!(restore_data, request));
        restored.await.map(|_| ())
    }

    pub(super) async fn control_all(
        &self,
        nodes: &[&NodeKey],
        verb: Verb,
    ) -> Result<(), HostError> {
        let controls = nodes.iter().map(|key| async move {
            let request = ControlUnitRequest {
                owner: self.owner(),
                unit: names::unit(&self.desired.name, key),
                verb: verb.into(),
                limits_shutdown: cluster::tolerates_short_shutdown(
                    &lock_ignoring_poison(&self.last_observed),
                    key,
                ),
                ..ControlUnitRequest::default()
            };
            control_unit(self.hosts, key, request).await
        });
        try_join_all(controls).await.map(|_| ())
    }

    pub(super) async fn record_restore(
        &self,
        key: &NodeKey,
        in_progress: &Restored,
        is_done: bool,
    ) -> Result<(), HostError> {
        let restored = Restored { is_done, ..in_progress.clone() };
        self.write_with_note(key, Note::Restored(restored), self.request(Vec::new())).await?;
        Ok(())
    }

    /// Returns whether the host has downloaded the snapshot by itself.
    pub(super) async fn stage(
        &self,
        NodeRestore { key, inspects, changes_user, .. }: NodeRestore<'_>,
        backup: &Backup,
        rules: &str,
    ) -> Result<bool, HostError> {
        if changes_user {
            self.ensure(key, vec![cluster::user(self.desired)]).await?;
        }
        let restoration = Restoration::new(self.desired, key, &backup.name);
        let header = StageHeader {
            owner: self.owner(),
            id: self.desired.id.clone(),
            path: restoration.snapshot,
            binary: if inspects { restoration.binary } else { String::new() },
            rules: rules.to_owned(),
            sha256: backup.sha256(),
            user: self.desired.user.clone(),
            group: names::GROUP.to_owned(),
            data_path: self.current_configuration(key).paths(key).data,
        };
        let (staged, is_downloaded) = match self.download(key, backup, header.clone()).await? {
            Some(staged) => (staged, true),
            None => (self.stream(key, backup, header).await?, false),
        };
        if !inspects {
            return Ok(is_downloaded);
        }
        // A plain file has no manifest, so the plan could not check its version.
        let refusal = cluster::too_new(self.desired, &staged.storage_version)
            .or_else(|| cluster::check_snapshot(self.desired, staged.has_authentication));
        refusal.map_or(Ok(is_downloaded), |refusal| Err(refusal.into()))
    }

    /// Decrypts the backup on the controller, and sends the snapshot to a host.
    async fn stream(
        &self,
        key: &NodeKey,
        backup: &Backup,
        header: StageHeader,
    ) -> Result<StageSnapshotResponse, HostError> {
        let (snapshot, feeding) = backup.read().await?;
        let node = self.hosts.node(key).await?;
        let progress = Progress::bytes(format!("sending the backup to node {key}"));
        let snapshot = progress.reader(snapshot, Some(backup.size()));
        let staged = node.stage_snapshot(header, snapshot).await;
        if let Ok(Err(why)) = feeding.await {
            // The key has decrypted the start of the backup, so the rest is damaged or missing.
            let hint = "Nothing was changed. Choose another backup, or apply again if the \
                        download was interrupted.";
            let why = format!("backup {} cannot be read: {why}", backup.name);
            return Err(HostError::refused(why, hint));
        }
        staged.map_err(|source| HostError::Call { key: key.clone(), source: Box::new(source) })
    }

    /// Moves a member's data aside and replaces it with the backup. A creation records the restore
    /// first, because the record must exist from the first quorum on. After an interruption, the
    /// missing data is detected.
    async fn replace_data(
        &self,
        NodeRestore { key, build, changes_user, .. }: NodeRestore<'_>,
        in_progress: &Restored,
    ) -> Result<(), HostError> {
        let replaces = matches!(build, Build::BeforeShutdown | Build::AfterShutdown);
        let located = lock_ignoring_poison(&self.last_observed).located(self.desired, key);
        let mut request = self.data_request(key, in_progress);
        if replaces {
            // The member may have been a learner, and is a voter from now on.
            self.ensure(key, cluster::before_promotion(self.desired, key)).await?;
            let moved_to = self.move_aside(key).await?;
            if build == Build::BeforeShutdown {
                request.prepared_in = moved_to;
            }
            // A member left with `force-new-cluster` after a failed start would drop the others.
            self.write(key, InitialState::Existing, Note::Nothing).await?;
            if changes_user {
                self.change_user(key).await?;
            }
            self.ensure(key, cluster::data(&located, key)).await?;
        } else {
            if build == Build::NewAfterStop {
                self.control_all(&[key], Verb::Stop).await?;
            }
            self.record_restore(key, in_progress, true).await?;
        }
        let snapshot = request.snapshot.clone();
        self.restore_data(key, request).await?;
        if replaces {
            self.record_restore(key, in_progress, true).await?;
        }
        let mut items = snapshot_removals(snapshot);
        items.push(cluster::kept_rules(self.desired, key, None));
        self.ensure(key, items).await?;
        Ok(())
    }
}
