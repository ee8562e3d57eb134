//! Applies the deltas of a point-in-time recovery to the snapshot on each host.

use futures::future::try_join_all;
use host::proto::{DownloadSnapshotRequest, ReplayDeltasResponse, ReplayHeader, StageHeader};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{NodeRestore, Restoration, names},
};
use runtime::{diagnostics::HostError, progress::Progress};
use tokio::io::{DuplexStream, duplex};

use super::{ClusterWork, download::unless_download_failed};
use crate::restore::Backup;

const BUFFER_BYTES: usize = 256 << 10;

impl ClusterWork<'_> {
    /// Fails unless all hosts arrive at the same database, and it fits in the quota.
    pub(super) async fn replay(
        &self,
        parts: &[NodeRestore<'_>],
        downloaded: &[bool],
        backup: &Backup,
        rules: &str,
    ) -> Result<(), HostError> {
        if backup.replay.deltas.is_empty() {
            return Ok(());
        }
        let links = &self.delta_download_requests(&backup.replay.deltas).await?;
        let replays = parts.iter().zip(downloaded).map(|(part, reaches_bucket)| async move {
            if *reaches_bucket && !links.is_empty() {
                if let Some(replayed) =
                    unless_download_failed(self.replay_on(*part, backup, links).await)?
                {
                    return Ok(replayed);
                }
                // The failed replay has discarded the snapshot.
                Box::pin(self.stage(NodeRestore { inspects: true, ..*part }, backup, rules))
                    .await?;
            }
            self.replay_on(*part, backup, &[]).await
        });
        let results = try_join_all(replays).await?;
        let size = results.first().map_or(0, |result| result.size);
        let error: HostError = if results.windows(2).any(|pair| pair[0] != pair[1]) {
            HostError::refused(
                format!(
                    "replaying the deltas of {} gave different databases on the hosts",
                    backup.name
                ),
                "No member's data was replaced. Check the hosts' disks, and apply again.",
            )
        } else if let Some(refusal) = cluster::too_large(self.desired, size) {
            refusal.into()
        } else {
            return Ok(());
        };
        Err(self.delete_staged_snapshots(parts, backup, error).await)
    }

    async fn replay_on(
        &self,
        NodeRestore { key, inspects, .. }: NodeRestore<'_>,
        backup: &Backup,
        downloads: &[DownloadSnapshotRequest],
    ) -> Result<ReplayDeltasResponse, HostError> {
        let restoration = Restoration::new(self.desired, key, &backup.name);
        let header = ReplayHeader {
            staged: Some(StageHeader {
                owner: self.owner(),
                path: restoration.snapshot.clone(),
                // The other hosts must arrive at the same checksum.
                binary: if inspects { restoration.binary } else { String::new() },
                user: self.desired.user.clone(),
                group: names::GROUP.to_owned(),
                data_path: self.current_configuration(key).paths(key).data,
                ..StageHeader::default()
            }),
            revision: backup.replay.revision,
            downloads: downloads.to_vec(),
        };
        let node = self.hosts.node(key).await?;
        let streamed = if downloads.is_empty() { &backup.replay.deltas[..] } else { &[] };
        let (reader, writer) = duplex(BUFFER_BYTES);
        let progress = Progress::revisions(format!("replaying the deltas on node {key}"));
        let replaying = Box::pin(node.replay_deltas(header, reader));
        let (replayed, fed) = tokio::join!(
            progress.follow(&node, (&restoration.snapshot, None), replaying),
            Box::pin(feed(streamed, writer))
        );
        fed?;
        replayed.map_err(|source| HostError::Call { key: key.clone(), source: Box::new(source) })
    }
}

/// Writes the decrypted deltas one after another, until the host stops reading and reports why.
async fn feed(deltas: &[Backup], mut writer: DuplexStream) -> Result<(), HostError> {
    for delta in deltas {
        let (mut content, feeding) = delta.read().await?;
        if tokio::io::copy(&mut content, &mut writer).await.is_err() {
            return Ok(());
        }
        if let Ok(Err(why)) = feeding.await {
            return Err(HostError::refused(
                format!("delta {} cannot be read: {why}", delta.name),
                "No member's data was replaced. Apply again, or choose an earlier time or \
                 revision.",
            ));
        }
    }
    Ok(())
}
