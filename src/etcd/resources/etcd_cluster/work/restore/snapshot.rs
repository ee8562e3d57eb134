//! Brings a snapshot to a host. The host downloads it if it can, so that it does not pass through
//! the controller (ADR 28).

use host::{
    proto::{Download, DownloadSnapshotRequest, StageHeader, failure::Kind},
    rpc,
};
use planner::name::NodeKey;
use runtime::{diagnostics::HostError, progress::Progress};

use super::ClusterWork;
use crate::restore::Backup;

impl ClusterWork<'_> {
    /// Returns whether the host has downloaded the snapshot by itself.
    pub(super) async fn stage_snapshot(
        &self,
        key: &NodeKey,
        backup: &Backup,
    ) -> Result<bool, HostError> {
        let header = StageHeader {
            staging: Some(self.staging(key)),
            sha256: backup.sha256(),
            size_bytes: backup.size(),
        };
        let is_downloaded = self.download(key, backup, header.clone()).await?;
        if !is_downloaded {
            self.stream(key, backup, header).await?;
        }
        Ok(is_downloaded)
    }

    /// Returns `false` if the snapshot must be streamed instead.
    async fn download(
        &self,
        key: &NodeKey,
        backup: &Backup,
        header: StageHeader,
    ) -> Result<bool, HostError> {
        let streams = self.job.config.restore.member(|restore| &restore.stream_through_controller);
        if streams.is_true() {
            return Ok(false);
        }
        let Some((download, ca_pem)) = Box::pin(permission(backup)).await? else {
            return Ok(false);
        };
        let request =
            DownloadSnapshotRequest { header: Some(header), download: Some(download), ca_pem };
        let staged = self.hosts.call(key, "DownloadSnapshot", rpc!(download_snapshot, request));
        let progress = Progress::bytes(format!("downloading the backup on node {key}"));
        let node = self.hosts.node(key).await?;
        let subject = self.staging(key).data_path;
        has_downloaded(progress.follow(&node, (&subject, Some(backup.size())), staged).await)
    }

    /// Decrypts the backup on the controller, and sends the snapshot to a host.
    async fn stream(
        &self,
        key: &NodeKey,
        backup: &Backup,
        header: StageHeader,
    ) -> Result<(), HostError> {
        let (snapshot, feeding) = backup.read().await.map_err(|error| {
            if !backup.is_on_disk() {
                return error.into();
            }
            if error.kind == store::ErrorKind::Unreachable {
                // The next attempt connects again, and waits for the host only for a limited time.
                return HostError::NotYet(error.to_string());
            }
            let hint = "No data was replaced. Run `terraform-provider-etcd doctor`, which prints \
                        the steps for another copy if this one is damaged.";
            HostError::refused(error.to_string(), hint)
        })?;
        let node = self.hosts.node(key).await?;
        let progress = Progress::bytes(format!("sending the backup to node {key}"));
        let snapshot = progress.reader(snapshot, Some(backup.size()));
        let staged = node.stage_snapshot(header, snapshot).await;
        if let Ok(Err(why)) = feeding.await {
            // The key has decrypted the start of the backup, so the rest is damaged or missing.
            let hint = "No data was replaced. Choose another backup, or apply again if the \
                        download was interrupted.";
            let why = format!("backup {} cannot be read: {why}", backup.name);
            return Err(HostError::refused(why, hint));
        }
        staged
            .map(drop)
            .map_err(|source| HostError::Call { key: key.clone(), source: source.into() })
    }
}

/// What a host needs to download one object, and the CA certificates of its bucket. `None` if it
/// must be streamed.
pub(super) async fn permission(backup: &Backup) -> Result<Option<(Download, String)>, HostError> {
    Ok(backup.access().await?.map(|(link, file_key)| {
        let download = Download { url: link.url, file_key: file_key.expose().to_vec() };
        (download, link.ca_pem.unwrap_or_default())
    }))
}

/// Turns the failure of a host's download into `false`.
pub(super) fn has_downloaded<T>(result: Result<T, HostError>) -> Result<bool, HostError> {
    if let Err(HostError::Call { key, source }) = &result
        && let Some(failure) = source.failure()
        && failure.kind() == Kind::DownloadFailed
    {
        tracing::warn!(
            node = %key, why = failure.message, "streaming the backup through the controller"
        );
        return Ok(false);
    }
    result.map(|_| true)
}
