//! The keys of a CA, saved when they have changed.

use std::time::Instant;

use aws_lc_rs::digest::{SHA256, digest};
use formats::backup::{Job, Manifest, Secrets, folder};
use store::Places;
use tokio::sync::mpsc;

use super::{
    attempt::{BASE, Done},
    claim::{self, Turn},
    destination::{directory, of_store, open},
    job,
};
use crate::{
    clock, failure::Failed, files::root::Root, pki::ca, proto::failure::Kind, state::ledger::Ledger,
};

/// Saves the CA in `ca_directory` as a tar archive, in the same form as a snapshot: its checksum comes at its end, which
/// tar does not read.
pub(super) async fn attempt(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    is_forced: bool,
    ca_directory: &str,
) -> Result<Done, Failed> {
    let (began, taken_ms) = (Instant::now(), clock::now_ms());
    let place = root.wanted(ca_directory)?;
    // The newest backup must be one of a CA that works: it is what a lost one is brought back from.
    let packed = tokio::task::spawn_blocking(move || {
        ca::trial(&place).map_err(|why| {
            let message = format!("the CA cannot sign, so it is not saved: {why}");
            Failed::new(Kind::CaUnavailable, "backup", message)
        })?;
        ca::pack(&place)
    })
    .await;
    let packed = packed.map_err(|error| Failed::internal("backup", error))??;
    let sum = digest(&SHA256, packed.expose());
    let content = hex::encode(sum);
    let bucket = open(job, secrets.writing.as_ref())
        .await
        .map_err(of_store)?;
    let folder = folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster);
    let directory = directory(root, job);
    let places = Places {
        bucket: bucket.as_ref(),
        folder: &folder,
        directory: directory.as_ref(),
    };
    let done = |text: String, place: String, is_ours| Done {
        text,
        taken_ms,
        place,
        is_ours,
        content: content.clone(),
        warnings: Vec::new(),
    };
    let before = job::load_record(root, &job.name);
    let is_saved = before.content == content && before.fingerprint == job.fingerprint();
    if is_saved && !is_forced && is_there(&places, &folder, &before.object).await? {
        let text = format!("nothing has changed since {}", before.object);
        // A standby does not know whether the active node has something newer.
        let signs = !ca::stands_by(&Ledger::load(root)?, ca_directory);
        return Ok(done(text, before.object, signs));
    }
    let asked = bucket.as_ref().filter(|_| !is_forced);
    let turn = claim::turn(root, asked, &folder, job, taken_ms, BASE).await;
    let turn = turn.map_err(of_store)?;
    if let Turn::Taken(name) = &turn
        && !job::must_prove(root, job)
    {
        let place = places.path(name);
        let text = format!("another host has saved it: {place}");
        return Ok(done(text, place, false));
    }
    let (sender, pieces) = mpsc::channel(2);
    let size = packed.expose().len() as u64;
    for piece in [packed.expose().to_vec(), sum.as_ref().to_vec()] {
        // Both fit.
        let _ = sender.send(piece).await;
    }
    drop((sender, packed));
    let credentials = secrets.writing.as_ref();
    let draft = Manifest {
        size,
        ..Manifest::draft(
            job.cluster.as_str(),
            &job.cluster_id,
            job.node.as_str(),
            taken_ms,
        )
    };
    let written = store::back_up(
        places,
        job.name.as_str(),
        &job.encryption,
        credentials,
        draft,
        pieces,
    );
    let written = written.await.map_err(of_store);
    let lost = written
        .as_ref()
        .map_or(true, |written| written.lost.is_some());
    if let (true, Turn::Ours(claim), Some(bucket)) = (lost, &turn, &bucket) {
        claim::give_up(bucket, claim).await;
    }
    let written = written?;
    if let Some(error) = written.lost {
        return Err(of_store(error));
    }
    let path = places.path(&written.name);
    let text = format!(
        "saved the CA in {:.1} s: {path}",
        began.elapsed().as_secs_f64()
    );

    Ok(done(text, path, true))
}

/// Whether the newest backup still lies there. A person may have emptied the store.
async fn is_there(places: &Places<'_>, folder: &str, object: &str) -> Result<bool, Failed> {
    match (places.bucket, places.directory) {
        (Some(bucket), _) => {
            let start = format!("s3://{}/", bucket.name());
            let path = object.strip_prefix(&start).unwrap_or(folder);
            let found = bucket.list(path).await.map_err(of_store)?;
            Ok(!found.is_empty())
        }
        _ => Ok(std::path::Path::new(object).exists()),
    }
}
