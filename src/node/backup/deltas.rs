//! One run of the timer that saves deltas.

use std::time::Duration;

use formats::{
    backup::{
        Deltas, Job, Manifest, Secrets,
        delta::{Entry, PROGRESS_FORMAT, Progress, starts},
    },
    name::Name,
    timestamp::rfc3339,
};
use store::{Bucket, NewDelta};
use tokio::{sync::mpsc, task::spawn_blocking};

use super::{
    backlog,
    chain::{self, Head},
    destination::{open, store_failure},
    job,
    origin::source,
    relay, report,
    run::{Occasion, run as take_snapshot},
    spool::{self, Spooled},
    standing::{self, Standing},
};
use crate::{
    clock,
    delta::{CaptureError, capture},
    failure::Failed,
    files::root::Root,
    proto::failure::Kind,
    state::lock,
};

/// The name of an empty object that tests write access to the folder of the deltas.
const WRITE_TEST: &str = "write-test";

/// How long a run waits for another one on this host.
const LOCK_TIMEOUT: Duration = Duration::from_mins(10);

/// Saves the changes since the last delta of the schedule `name`, unless another host has saved
/// them in this interval and `is_forced` is false.
pub(crate) async fn run(name: &str, is_forced: bool) -> Result<String, String> {
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let root = Root::host();
    let (job, secrets) = job::load(&root, &name).map_err(|failed| failed.with_hint())?;
    let settings = job
        .deltas
        .ok_or_else(|| format!("backup schedule {name} has no point_in_time_recovery block"))?;
    let mut progress = Progress { format: PROGRESS_FORMAT, ..job::load_progress(&root, &name) };
    let result = match Box::pin(standing::of(&root, &job, &secrets, is_forced)).await {
        Standing::Skipped(why) => return Ok(format!("{why}\n")),
        Standing::Failed(failed) => Err(failed),
        Standing::Superseded(marker) => {
            let failed = standing::superseded_failure(&job, &marker);
            report::superseded(&root, &job, &marker, &failed.with_hint());
            Err(failed)
        }
        Standing::Current | Standing::Unconfirmed(_) => {
            Box::pin(attempt(&root, &job, &secrets, settings, is_forced, &mut progress)).await
        }
    };
    let result = result.map_err(|failed| failed.with_hint());
    match &result {
        Ok(delta) => {
            progress = Progress {
                format: PROGRESS_FORMAT,
                fingerprint: job.fingerprint(),
                at_ms: delta.at_s * 1000,
                revision: delta.to,
                ..Progress::default()
            };
        }
        Err(why) => {
            report::log(&root, &name, &format!("no delta was saved: {why}"));
            progress.error.clone_from(why);
        }
    }
    let recorded = report::progress(&root, &job, &progress);
    let delta = result?;
    recorded.map_err(|failed| failed.with_hint())?;
    Ok(format!("the recovery point is revision {} at {}\n", delta.to, rfc3339(progress.at_ms)))
}

async fn attempt(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    settings: Deltas,
    is_forced: bool,
    progress: &mut Progress,
) -> Result<Entry, Failed> {
    let bucket = open(job, secrets.writing.as_ref()).await.map_err(store_failure)?;
    let bucket = bucket.ok_or_else(|| Failed::invalid("deltas", "deltas require a bucket"))?;
    if !is_forced && let Some(delta) = relay::wait_for_turn(&bucket, job, settings).await? {
        return Ok(delta);
    }
    tokio::select! {
        saved = Box::pin(continue_chain(root, job, secrets, &bucket, is_forced, progress)) => saved,
        never = Box::pin(relay::send_heartbeats(&bucket, job)) => match never {},
    }
}

async fn continue_chain(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: &Bucket,
    is_forced: bool,
    progress: &mut Progress,
) -> Result<Entry, Failed> {
    let place = root.clone();
    let name = format!("deltas/{}", job.name);
    let taken = spawn_blocking(move || lock::take(&place, &name, "deltas", LOCK_TIMEOUT)).await;
    let _lock = taken.map_err(|error| Failed::internal("deltas", error))??;
    let gap = match save_with_fallback(root, job, secrets, bucket, &[]).await? {
        Saved::Delta(delta) => return Ok(delta),
        Saved::Gap(gap) => gap,
    };
    // A snapshot is useless if its marker cannot be written.
    let probe = chain::folder(job) + WRITE_TEST;
    bucket.create(&probe, Vec::new()).await.map_err(store_failure)?;
    if !is_forced && !progress.may_take_snapshot(clock::now_ms()) {
        return Err(broken_chain_failure(
            job,
            &gap,
            "the next snapshot is postponed, since the last one did not help",
        ));
    }
    let text = format!("a new chain of deltas needs a snapshot, because {gap}");
    report::notice(root, &job.name, &text);
    let started = Box::pin(start_chain(root, job, secrets, bucket)).await;
    if started.is_err() {
        progress.failed_starts = progress.failed_starts.saturating_add(1);
        progress.failed_start_ms = clock::now_ms();
    }
    started
}

/// Takes a snapshot and saves the first delta after it. The hosts elect one of them for the
/// snapshot. If they only find one from earlier in the same minute, before the gap, this host takes
/// another.
async fn start_chain(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: &Bucket,
) -> Result<Entry, Failed> {
    let started_ms = clock::now_ms();
    let mut occasion = Occasion::Timer;
    loop {
        let source = source::find(root, &source::request(job)).await?;
        let mut spool = Vec::new();
        // The backup run also returns an error if only its restore test fails.
        let mut backup = Box::pin(take_snapshot(job.name.as_str(), occasion));
        let backed_up = tokio::select! {
            result = &mut backup => result,
            stopped = Box::pin(spool::fill(root, job, bucket, &source, &mut spool)) => {
                let why = stopped.unwrap_or_else(|failed| failed.to_string());
                report::log(
                    root,
                    &job.name,
                    &format!("deltas are not buffered during the rest of this snapshot: {why}")
                );
                backup.await
            }
        };
        let gap = match save_with_fallback(root, job, secrets, bucket, &spool).await? {
            Saved::Delta(delta) => return Ok(delta),
            Saved::Gap(gap) => gap,
        };
        if let Err(why) = backed_up {
            return Err(broken_chain_failure(job, &gap, &format!("the snapshot failed: {why}")));
        }
        if occasion == Occasion::OnDemand
            || job::load_record(root, &job.name).verified_ms >= started_ms
        {
            return Err(broken_chain_failure(job, &gap, "a new snapshot did not help"));
        }
        occasion = Occasion::OnDemand;
    }
}

fn broken_chain_failure(job: &Job, gap: &str, why: &str) -> Failed {
    let message = format!("the chain of deltas cannot continue, because {gap}, and {why}");
    Failed::new(Kind::NotYet, job.cluster.as_str(), message).hint(format!(
        "The schedule's log in /var/log/etcd-backups has the details. To retry at once, run \
         `etcd-node delta {} --now`.",
        job.name
    ))
}

async fn save_with_fallback(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: &Bucket,
    spool: &[Spooled],
) -> Result<Saved, Failed> {
    Bucket::with_md5_fallback(Some(bucket), || save(root, job, secrets, bucket, spool)).await
}

enum Saved {
    Delta(Entry),
    /// Why the chain cannot continue.
    Gap(String),
}

async fn save(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: &Bucket,
    spool: &[Spooled],
) -> Result<Saved, Failed> {
    let source = source::find(root, &source::request(job)).await?;
    let head = Head::read(root, job, bucket, &source).await?;
    let folder = chain::folder(job);
    let deltas: Vec<Entry> =
        starts(&head.entries, &head.timeline).into_iter().map(|from| head.delta(from)).collect();
    if !deltas.is_empty() && !head.is_intact(job, bucket).await? {
        return Ok(Saved::Gap(
            "its snapshot or one of its deltas is missing from the bucket".to_owned(),
        ));
    }
    let new = |entry| NewDelta {
        bucket,
        folder: &folder,
        entry,
        encryption: &job.encryption,
        credentials: secrets.encrypting(&job.encryption),
        draft: Manifest::draft(
            job.cluster.as_str(),
            &job.cluster_id,
            &source.node,
            entry.at_s * 1000,
        ),
    };
    // Upload only the spooled deltas that continue a snapshot or a saved delta.
    let start = deltas.last().map_or(0, |delta| delta.from);
    let mut end = start;
    for spooled @ Spooled { entry, .. } in spool {
        if entry.timeline == head.timeline && (entry.from..entry.to).contains(&end) {
            let (sender, content) = mpsc::channel(4);
            Box::pin(new(entry).write(content, spooled.send(sender)))
                .await
                .map_err(store_failure)??;
            end = entry.to;
        }
    }
    if end > start {
        return Box::pin(save(root, job, secrets, bucket, &[])).await;
    }
    let mut gap = None;
    for entry in &deltas {
        if head.entries.contains(entry) {
            return Ok(Saved::Delta(entry.clone()));
        }
        if let Some(found) = backlog::gap(root, job, &head, entry).await? {
            gap = Some((entry.from, found));
            continue;
        }
        let (sender, content) = mpsc::channel(4);
        let producer = Box::pin(capture(&head.client, entry, sender));
        let written = Box::pin(new(entry).write(content, producer)).await;
        match written.map_err(store_failure)? {
            Ok(()) => {
                if let Some((end, why)) = gap {
                    let text = format!(
                        "the recovery window has a gap between revisions {end} and {}, because \
                         {why}",
                        entry.from
                    );
                    report::notice(root, &job.name, &text);
                }
                return Ok(Saved::Delta(entry.clone()));
            }
            Err(CaptureError::Gap(found)) => gap = Some((entry.from, found)),
            Err(error) => return Err(chain::capture_failure(&source.query, &error)),
        }
    }
    let unrelated =
        "no snapshot belongs to the cluster's current history, members and backup settings";
    Ok(Saved::Gap(gap.map_or_else(|| unrelated.to_owned(), |(_, gap)| gap.to_string())))
}
