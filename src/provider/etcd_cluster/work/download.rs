//! Lets a host download the backup for a restore, so that it does not pass through the controller.

use host::proto::{DownloadSnapshotRequest, StageHeader, StageSnapshotResponse, failure::Kind};
use planner::name::NodeKey;

use super::ClusterWork;
use crate::{lifecycle::diagnostics::HostError, restore::Backup};

impl ClusterWork<'_> {
    /// Stages the snapshot on a host. Returns `None` if it must be streamed instead.
    pub(super) async fn download(
        &self,
        key: &NodeKey,
        backup: &Backup,
        header: StageHeader,
    ) -> Result<Option<StageSnapshotResponse>, HostError> {
        let streams = self.config.get("restore").get("stream_through_controller");
        if streams.as_bool() == Some(true) {
            return Ok(None);
        }
        let Some((link, file_key)) = Box::pin(backup.access()).await? else {
            return Ok(None);
        };
        let request = DownloadSnapshotRequest {
            header: Some(header),
            url: link.url,
            ca_pem: link.ca_pem.unwrap_or_default(),
            file_key: file_key.expose().to_vec(),
        };
        let staged = self
            .hosts
            .call(key, "DownloadSnapshot", |mut client| async move {
                client.download_snapshot(request).await
            });
        let staged = staged.await;
        if let Err(HostError::Call { source, .. }) = &staged
            && let Some(failure) = source.failure()
            && failure.kind() == Kind::DownloadFailed
        {
            tracing::warn!(node = %key, why = failure.message, "streaming the backup through the controller");
            return Ok(None);
        }
        staged.map(Some)
    }
}
