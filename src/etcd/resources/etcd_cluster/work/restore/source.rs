//! Where the database of a restore comes from.

use host::proto::PrepareDatabaseResponse;
use planner::{
    etcd_cluster::{
        spec::{DiskSource, Restore},
        {self as cluster},
    },
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use super::ClusterWork;
use crate::restore::{
    Backup, {self},
};

pub(super) enum Source {
    /// An object, a file, or the database of a surviving disk.
    Backup(Box<Backup>),
    /// The member on the host that is restored, with the value of `restore.from`.
    Member(String),
}

impl Source {
    pub(super) fn backup(&self) -> Option<&Backup> {
        match self {
            Self::Backup(backup) => Some(backup),
            Self::Member(_) => None,
        }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Backup(backup) => &backup.name,
            Self::Member(from) => from,
        }
    }

    /// When the cluster had this data, if that is known.
    pub(super) fn point_ms(&self) -> Option<i64> {
        self.backup()?.point_ms()
    }

    /// The revision of the newest backup beside it.
    pub(super) fn reached_revision(&self) -> i64 {
        self.backup().map_or(0, |backup| backup.newest_revision)
    }
}

impl ClusterWork<'_> {
    pub(super) async fn open_source(&self) -> Result<Source, HostError> {
        let from = cluster::render::backup_to_restore(self.desired, &self.last_observed.lock());
        if self.desired.restore.as_ref().and_then(Restore::source_member).is_some() {
            return Ok(Source::Member(from));
        }
        let backup = if let Some(Ok(source)) = DiskSource::parse(&from) {
            self.open_disk(&source).await?
        } else {
            let lineage = cluster::state::lineage(self.desired, &self.last_observed.lock());
            let subject = restore::Subject { name: &self.desired.name, lineage };
            let block = self.job.config.restore.or_default();
            let found = restore::find(&block, subject, &from).await;
            found.map_err(|error| HostError::refused(error.to_string(), error.hint()))?
        };
        let refusal = match &backup.manifest {
            Some(manifest) => cluster::preflight::check_backup(self.desired, manifest),
            None => cluster::preflight::too_large(self.desired, backup.size()),
        };
        refusal.map_or_else(|| Ok(Source::Backup(Box::new(backup))), |refusal| Err(refusal.into()))
    }

    /// Brings the database of `source` to the staging directory of a host.
    pub(super) async fn stage(&self, key: &NodeKey, source: &Source) -> Result<(), HostError> {
        let Source::Backup(backup) = source else { return self.stage_member(key).await };
        let reaches_bucket = self.stage_snapshot(key, backup).await?;
        if backup.replay.deltas.is_empty() {
            return Ok(());
        }
        if reaches_bucket {
            if Box::pin(self.replay_downloads(key, backup)).await? {
                return Ok(());
            }
            // The failed replay has discarded the snapshot.
            Box::pin(self.stage_snapshot(key, backup)).await?;
        }
        Box::pin(self.replay_streamed(key, backup)).await
    }

    /// Returns the database that all hosts have, if this cluster can run it. The plan cannot check
    /// a file without a manifest, or the result of deltas.
    pub(super) fn check_databases(
        &self,
        source: &Source,
        mut databases: Vec<PrepareDatabaseResponse>,
    ) -> Result<PrepareDatabaseResponse, HostError> {
        databases.dedup();
        let Ok([database]) = <[_; 1]>::try_from(databases) else {
            return Err(HostError::refused(
                format!("restoring {} gave different databases on the hosts", source.name()),
                "No member's data was replaced. Check the hosts' disks, and apply again.",
            ));
        };
        // A member has been running its data, even if that fills the quota.
        let refusal = source.backup().and_then(|_| {
            cluster::preflight::too_new(self.desired, &database.storage_version)
                .or_else(|| {
                    cluster::preflight::check_snapshot(self.desired, database.has_authentication)
                })
                .or_else(|| cluster::preflight::too_large(self.desired, database.size_bytes))
        });
        refusal.map_or(Ok(database), |refusal| Err(refusal.into()))
    }
}
