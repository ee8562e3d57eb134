//! Applies the deltas of a point-in-time recovery to the staged snapshot of a host.
//!
//! A day has 1,440 deltas, and a presigned link lasts five minutes. So the host gets only a few
//! links ahead, requests each at once, and reports when it has room for the next.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use host::proto::{ReplayDeltasRequest, ReplayHeader, replay_deltas_request::Part};
use planner::{etcd_cluster::state::NEARLY_FULL_PERCENT, name::NodeKey};
use runtime::{diagnostics::HostError, progress::Progress};
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    ClusterWork,
    snapshot::{has_downloaded, permission},
};
use crate::restore::{
    Backup,
    point_in_time::{READ_AHEAD, read_in_order},
};

type Parts = mpsc::Sender<Part>;

impl ClusterWork<'_> {
    /// Lets the host download the deltas. Returns `false` if they must be streamed instead.
    pub(super) async fn replay_downloads(
        &self,
        key: &NodeKey,
        backup: &Backup,
    ) -> Result<bool, HostError> {
        let room = Semaphore::new(READ_AHEAD);
        let (parts, received) = mpsc::channel(1);
        let send_links = async {
            let keys = backup.replay.deltas.iter().map(|delta| async move {
                delta.file_key().await.map(|_| delta).map_err(|error| unreadable(delta, &error))
            });
            let mut deltas = stream::iter(keys.collect::<Vec<_>>()).buffered(READ_AHEAD);
            while let Some(delta) = deltas.try_next().await? {
                room.acquire().await.expect("the semaphore is never closed").forget();
                let (download, _) = permission(delta)
                    .await?
                    .ok_or_else(|| unreadable(delta, &"no download link can be created for it"))?;
                if parts.send(Part::Download(download)).await.is_err() {
                    break;
                }
            }
            drop(parts);
            Ok(())
        };
        has_downloaded(self.replay(key, backup, received, send_links, &room).await)
    }

    /// Decrypts the deltas on the controller, and sends them to the host.
    pub(super) async fn replay_streamed(
        &self,
        key: &NodeKey,
        backup: &Backup,
    ) -> Result<(), HostError> {
        let (parts, received): (Parts, _) = mpsc::channel(4);
        let send_chunks = async move {
            let forward = |chunk| {
                let parts = parts.clone();
                async move { parts.send(Part::Chunk(chunk)).await.is_ok() }
            };
            let sent = read_in_order(&backup.replay.deltas, forward).await;
            sent.map_err(|(delta, why)| unreadable(delta, &why))
        };
        self.replay(key, backup, received, send_chunks, &Semaphore::new(0)).await
    }

    /// Runs the call while `sending` supplies its `parts`. Each response adds a permit to `room`.
    async fn replay(
        &self,
        key: &NodeKey,
        backup: &Backup,
        parts: mpsc::Receiver<Part>,
        sending: impl Future<Output = Result<(), HostError>>,
        room: &Semaphore,
    ) -> Result<(), HostError> {
        let staging = self.staging(key);
        let subject = staging.data_path.clone();
        let s3 = self.job.config.restore.or_default().source.s3.or_default();
        let ca_pem = s3.place.ca_certificate;
        let header = Part::Header(ReplayHeader {
            staging: Some(staging),
            revision: backup.replay.revision,
            max_bytes: self.desired.quota_bytes() / 100 * NEARLY_FULL_PERCENT,
            ca_pem: ca_pem.cloned().unwrap_or_default(),
        });
        let parts = stream::iter([header]).chain(ReceiverStream::new(parts));
        let requests = parts.map(|part| ReplayDeltasRequest { part: Some(part) });
        let node = self.hosts.node(key).await?;
        let call = async {
            let mut responses = node.client().replay_deltas(requests).await?.into_inner();
            while responses.message().await?.is_some() {
                room.add_permits(1);
            }
            Ok(())
        };
        let progress = Progress::revisions(format!("replaying the deltas on node {key}"));
        let replayed = tokio::select! {
            // The host only notices that the deltas end early.
            biased;
            Err(error) = Box::pin(sending) => return Err(error),
            replayed = Box::pin(progress.follow(&node, (&subject, None), call)) => replayed,
        };
        let Err(status) = replayed else { return Ok(()) };
        let source = Box::new(node.error("ReplayDeltas", status).await);
        Err(HostError::Call { key: key.clone(), source })
    }
}

fn unreadable(delta: &Backup, why: &impl std::fmt::Display) -> HostError {
    HostError::refused(
        format!("delta {} cannot be read: {why}", delta.name),
        "No member's data was replaced. Apply again, or choose an earlier time or revision.",
    )
}
