//! Backs up a CA's keys when they change.

use std::time::Instant;

use aws_lc_rs::digest::{SHA256, digest};
use formats::backup::{Job, Manifest, Secrets};
use store::Destinations;
use tokio::sync::mpsc;

use super::{
    attempt::{CompletedBackup, local_copy_skipped_warning},
    claim::{self, Turn},
    destination::{directory, open, store_failure},
    job, stock,
};
use crate::{
    clock, ensure::check_mounted, failure::Failed, files::root::Root, pki::ca,
    proto::failure::Kind, state::ledger::Ledger,
};

/// Backs up the CA in `ca_directory` as a tar archive. Like a snapshot, the archive is followed by
/// its checksum, which tar ignores.
pub(super) async fn attempt(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    is_forced: bool,
    ca_directory: &str,
) -> Result<CompletedBackup, Failed> {
    let started = Instant::now();
    let taken_ms = clock::now_ms();
    let place = root.checked_path(ca_directory)?;
    // A lost CA is restored from the newest backup, so never back up a CA that cannot sign.
    let packed = tokio::task::spawn_blocking(move || {
        ca::test_signing(&place).map_err(|why| {
            let message = format!("the CA was not backed up because it cannot sign: {why}");
            Failed::new(Kind::CaUnavailable, "backup", message)
        })?;
        ca::pack(&place)
    })
    .await;
    let packed = packed.map_err(|error| Failed::internal("backup", error))??;
    let sum = digest(&SHA256, packed.expose());
    let content = hex::encode(sum);
    let bucket = open(job, secrets.writing.as_ref()).await.map_err(store_failure)?;
    let folder = job.folder();
    let mounted = job.directory.as_ref().map_or(Ok(()), |path| check_mounted(root, path));
    let (directory, warnings) = match mounted {
        Ok(()) => (directory(root, job), Vec::new()),
        Err(failed) if bucket.is_some() => (None, vec![local_copy_skipped_warning(&failed)]),
        Err(failed) => return Err(failed),
    };
    let places =
        Destinations { bucket: bucket.as_ref(), folder: &folder, directory: directory.as_ref() };
    let done = |text: String, place: String, is_ours| CompletedBackup {
        text,
        taken_ms,
        place,
        is_ours,
        content: content.clone(),
        warnings: warnings.clone(),
    };
    let before = job::load_record(root, &job.name);
    let is_saved = before.content == content && !job::settings_changed(root, job);
    if is_saved && !is_forced && stock::backup_exists(bucket.as_ref(), job, &before.object).await? {
        let text = format!("the CA is unchanged since {}", before.object);
        // A standby cannot know whether the active node has newer keys.
        let signs = !ca::is_standby(&Ledger::load(root)?, ca_directory);
        return Ok(done(text, before.object, signs));
    }
    let claim_bucket = if is_forced { None } else { bucket.as_ref() };
    let turn = claim::turn(root, claim_bucket, &folder, job, taken_ms).await;
    let turn = turn.map_err(store_failure)?;
    if let Turn::Taken(name) = &turn
        && !job::must_verify_settings(root, job)
    {
        let place = places.path(name);
        let text = format!("another host has already backed up the CA: {place}");
        return Ok(done(text, place, false));
    }
    let (sender, chunks) = mpsc::channel(2);
    let size = packed.expose().len() as u64;
    for chunk in [packed.expose().to_vec(), sum.as_ref().to_vec()] {
        // The channel has capacity for both.
        let _ = sender.send(chunk).await;
    }
    drop((sender, packed));
    let credentials = secrets.encrypting(&job.encryption);
    let draft = Manifest {
        size,
        compression: job.compression,
        ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, job.node.as_str(), taken_ms)
    };
    let written =
        store::back_up(places, job.name.as_str(), &job.encryption, credentials, draft, chunks);
    let written = written.await.map_err(store_failure);
    let lost = written.as_ref().map_or(true, |written| written.lost.is_some());
    if lost
        && let Turn::Ours(claim) = &turn
        && let Some(bucket) = &bucket
    {
        claim::release(bucket, claim).await;
    }
    let written = written?;
    if let Some(error) = written.lost {
        return Err(store_failure(error));
    }
    let path = places.path(&written.name);
    let text = format!("backed up the CA in {:.1} s: {path}", started.elapsed().as_secs_f64());

    Ok(done(text, path, true))
}
