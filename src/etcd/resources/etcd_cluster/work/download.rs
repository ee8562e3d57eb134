//! Lets a host download the backup and its deltas, so that they do not pass through the controller.

use futures::future::try_join_all;
use host::{
    proto::{DownloadSnapshotRequest, StageHeader, StageSnapshotResponse, failure::Kind},
    rpc,
};
use planner::name::NodeKey;
use runtime::{diagnostics::HostError, progress::Progress};

use super::ClusterWork;
use crate::restore::{Backup, point_in_time::CONCURRENT_CHECKS};

/// The most deltas whose presigned URLs fit in one message, each with a session token of 2 kB.
const MAX_DELTAS: usize = 1500;

impl ClusterWork<'_> {
    /// What a host needs to download an object. Returns `None` if it must be streamed.
    async fn download_request(
        &self,
        backup: &Backup,
    ) -> Result<Option<DownloadSnapshotRequest>, HostError> {
        let streams = self.job.config.restore.member(|restore| &restore.stream_through_controller);
        if streams.is_true() {
            return Ok(None);
        }
        Ok(Box::pin(backup.access()).await?.map(|(link, file_key)| DownloadSnapshotRequest {
            header: None,
            url: link.url,
            ca_pem: link.ca_pem.unwrap_or_default(),
            file_key: file_key.expose().to_vec(),
        }))
    }

    /// Stages the snapshot on a host. Returns `None` if it must be streamed instead.
    pub(super) async fn download(
        &self,
        key: &NodeKey,
        backup: &Backup,
        header: StageHeader,
    ) -> Result<Option<StageSnapshotResponse>, HostError> {
        let Some(mut request) = self.download_request(backup).await? else {
            return Ok(None);
        };
        let path = header.path.clone();
        request.header = Some(header);
        let staged = self.hosts.call(key, "DownloadSnapshot", rpc!(download_snapshot, request));
        let progress = Progress::bytes(format!("downloading the backup on node {key}"));
        let node = self.hosts.node(key).await?;
        unless_download_failed(progress.follow(&node, (&path, Some(backup.size())), staged).await)
    }

    /// The downloads of all deltas, or none if they must be streamed.
    pub(super) async fn delta_download_requests(
        &self,
        deltas: &[Backup],
    ) -> Result<Vec<DownloadSnapshotRequest>, HostError> {
        if deltas.len() > MAX_DELTAS {
            return Ok(Vec::new());
        }
        let mut links = Vec::new();
        for deltas in deltas.chunks(CONCURRENT_CHECKS) {
            links.extend(
                try_join_all(deltas.iter().map(|delta| self.download_request(delta))).await?,
            );
        }
        for link in links.iter_mut().flatten().skip(1) {
            link.ca_pem.clear();
        }
        Ok(links.into_iter().collect::<Option<_>>().unwrap_or_default())
    }
}

/// Turns the failure of a host's download into `None`.
pub(super) fn unless_download_failed<T>(
    result: Result<T, HostError>,
) -> Result<Option<T>, HostError> {
    if let Err(HostError::Call { key, source }) = &result
        && let Some(failure) = source.failure()
        && failure.kind() == Kind::DownloadFailed
    {
        tracing::warn!(
            node = %key, why = failure.message, "streaming the backup through the controller"
        );
        return Ok(None);
    }
    result.map(Some)
}
