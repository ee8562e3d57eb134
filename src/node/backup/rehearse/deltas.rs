//! The part of a restore test that replays deltas.

use std::{
    collections::BTreeSet,
    io::{self, BufReader},
};

use formats::{
    backup::{
        Catalogue, Job, Manifest, Secrets,
        delta::{Recovery, RecoveryTarget},
    },
    timestamp::rfc3339,
};
use store::{
    Bucket, ChunkReader, DecryptingReader, MAX_MANIFEST_BYTES, copy_in_chunks, database::recover,
};
use tokio::{sync::mpsc, task::spawn_blocking};

use super::{RestoreTest, compare, damaged, identity};
use crate::{
    backup::{chain, destination::store_failure, origin::source},
    failure::Failed,
    files::root::Root,
};

type Sender = mpsc::Sender<io::Result<Vec<u8>>>;

/// A recovery to test.
pub(super) struct Replay {
    pub(super) recovery: Recovery,
    /// The files of its series. Only these are read, because Ceph answers the read of a missing
    /// object with 403 if the right to list is limited to a prefix.
    listed: BTreeSet<String>,
}

/// Chooses the recovery to test. It leads to the newest point, from the last snapshot after which a
/// key has changed. Fails if no snapshot leads to that point. `folder` is the folder of the
/// snapshots.
pub(super) async fn choose(
    root: &Root,
    bucket: &Bucket,
    job: &Job,
    folder: &str,
) -> Result<Option<Replay>, Failed> {
    let deltas = chain::files(bucket, job).await.map_err(store_failure)?;
    let listed = deltas.iter().map(|file| file.path.clone()).collect();
    let catalogue = Catalogue::new(bucket.list(folder).await.map_err(store_failure)?, Some(deltas));
    if let Some(saved_s) = catalogue.unreachable_delta_s(&job.cluster_id) {
        let why = format!(
            "no unbroken chain leads from a snapshot to the delta of {}",
            rfc3339(saved_s * 1000)
        );
        return Err(damaged(&chain::folder(job), &why).hint("A new backup starts a new chain."));
    }
    // An earlier timeline may need other keys, and cannot be compared with the cluster.
    let current =
        chain::observed_membership(job, &source::find(root, &source::request(job)).await?);
    let newest =
        catalogue.windows().pop().filter(|window| window.last.timeline.membership == current);
    let snapshot = newest.and_then(|window| window.last_changed_snapshot());
    Ok(catalogue
        .starting_at(&snapshot.into_iter().collect(), RecoveryTarget::Latest)
        .ok()
        .and_then(|choice| Some(Replay { recovery: choice.recovery?, listed })))
}

impl RestoreTest<'_> {
    /// Applies the deltas to the fetched snapshot, and compares a temporary member that serves the
    /// result with the cluster.
    pub(super) async fn replay(
        &self,
        bucket: &Bucket,
        secrets: &Secrets,
        binaries: &str,
        replay: &Replay,
    ) -> Result<String, Failed> {
        let recovery = &replay.recovery;
        let (sender, pieces) = mpsc::channel(4);
        let snapshot = self.snapshot();
        let revision = recovery.revision;
        let replayed = spawn_blocking(move || {
            recover(&snapshot, BufReader::new(ChunkReader::new(pieces)), revision, |_| {})
        });
        let fed = Box::pin(self.feed(bucket, secrets, replay, sender)).await;
        let replayed = replayed.await.map_err(|error| Failed::internal("rehearsal", error))?;
        fed?;
        let replayed = replayed.map_err(|error| damaged(&recovery.name(), &error.to_string()))?;
        self.check_quota(replayed.size)?;
        let live = source::find(self.root, &source::request(self.job)).await?;
        let keys = source::count_keys(self.root, &live.query, revision).await;
        let expected = Manifest { revision_at_least: revision, keys, ..self.manifest.clone() };
        let test = RestoreTest { manifest: &expected, ..*self };
        let (fact, keys) = test.serve(binaries, &[]).await?;
        let found = compare(&fact, keys, &expected)?;
        Ok(format!("the deltas were replayed to revision {revision}, and {found}"))
    }

    /// Sends the decrypted deltas until the receiver stops, which then reports why.
    async fn feed(
        &self,
        bucket: &Bucket,
        secrets: &Secrets,
        Replay { recovery, listed }: &Replay,
        sender: Sender,
    ) -> Result<(), Failed> {
        let folder = chain::folder(self.job);
        let clients = store::KmsClients::default();
        for delta in &recovery.deltas {
            let path = format!("{folder}{}", delta.manifest());
            let manifest = if listed.contains(&format!("{}{}", recovery.series, delta.manifest())) {
                let text = bucket.read(&path, MAX_MANIFEST_BYTES).await.map_err(store_failure)?;
                serde_json::from_slice(&text).map_err(|error| damaged(&path, &error.to_string()))?
            } else {
                // A delta that is encrypted to age recipients has no manifest.
                Manifest::draft("", "", "", 0)
            };
            let identity = identity(self.job, secrets, &clients, &manifest).await?;
            let path = format!("{folder}{}", delta.path());
            let pieces = bucket.pieces(&path).await.map_err(store_failure)?;
            let sender = sender.clone();
            let copied = spawn_blocking(move || {
                let identity = String::from_utf8_lossy(identity.expose());
                let content =
                    DecryptingReader::new(pieces, &identity).map_err(|error| error.to_string())?;
                copy_in_chunks(content, |piece| sender.blocking_send(Ok(piece)).is_ok())
                    .map_err(|error| error.to_string())
            });
            let copied = copied.await.map_err(|error| Failed::internal("rehearsal", error))?;
            copied.map_err(|why| damaged(&path, &why))?;
        }
        Ok(())
    }
}
