//! One run of a backup schedule: election, snapshot, upload, pruning and restore test.

use std::time::{Duration, Instant};

use formats::{
    backup::{BackupName, Job, Secrets},
    name::Name,
};
use store::{Bucket, Destinations, Written};

use super::{
    access,
    attempt::{CompletedBackup, Part, local_copy_skipped_warning},
    ca, chain,
    claim::{self, Turn},
    destination::{directory, open, store_failure},
    job,
    origin::{Origin, talos},
    prune,
    rehearse::{self, Outcome},
    report,
    standing::{self, Standing},
    stock::{self, check_directory},
};
use crate::{
    clock,
    failure::Failed,
    files::root::Root,
    proto::{BackUpRequest, BackUpResponse},
    state::lock,
};

/// How long a run waits for another one of its schedule on this host.
const LOCK_TIMEOUT: Duration = Duration::from_mins(2);

/// Why a schedule runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// Only the elected host takes the backup.
    Timer,
    OnDemand,
    /// Nothing is pruned, so the backups of the discarded data stay. No restore test delays the
    /// apply.
    AfterRestore,
}

/// Takes a backup for the schedule `name`.
pub(crate) async fn run(name: &str, occasion: Occasion) -> Result<String, String> {
    let is_forced = occasion != Occasion::Timer;
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let root = Root::host();
    let (job, secrets) = job::load(&root, &name).map_err(|failed| failed.with_hint())?;
    let _lock = lock_schedule(&root, &name).await.map_err(|failed| failed.with_hint())?;
    rehearse::clean_up(&root, &name);
    let is_changed = job::settings_changed(&root, &job);
    let unconfirmed = match Box::pin(standing::of(&root, &job, &secrets, is_forced)).await {
        Standing::Current => Ok(None),
        Standing::Unconfirmed(why) => Ok(Some(why)),
        Standing::Failed(failed) => Err(failed),
        // A skipped run is not recorded, so the newest backup still becomes overdue if no host
        // takes one.
        Standing::Skipped(why) => {
            report::log(&root, &name, &why);
            return Ok(format!("{why}\n"));
        }
        Standing::Superseded(marker) => {
            return Err(Box::pin(keep_local_copy(&root, &job, &secrets, &marker)).await);
        }
    };
    let result = match unconfirmed {
        Ok(unconfirmed) => {
            Box::pin(back_up_and_prune(&root, &job, &secrets, occasion, unconfirmed)).await
        }
        Err(failed) => Err(failed),
    };
    let (text, is_ours) = match &result {
        Ok(done) => {
            for (_, warning) in &done.warnings {
                report::log(&root, &name, warning);
            }
            report::record(&root, &job, Ok(done));
            (done.text.clone(), done.is_ours)
        }
        Err(failed) => {
            let text = failed.with_hint();
            report::record(&root, &job, Err(&text));
            (text, true)
        }
    };
    report::log(&root, &name, &text);
    if is_ours && let Some(why) = report::ping(&secrets, result.is_ok()).await {
        report::log(&root, &name, &why);
        report::add_warning(
            &root,
            &job,
            (Part::Ping, format!("The monitor was not notified: {why}.")),
        );
    }
    if result.is_err() {
        return Err(text);
    }
    if occasion == Occasion::AfterRestore {
        return Ok(format!("{text}\n"));
    }
    match rehearse_if_due(&root, &job, &secrets, is_changed).await {
        Some(Ok(rehearsed)) => Ok(format!("{text}\n{rehearsed}\n")),
        Some(Err(why)) => Err(why),
        None => Ok(format!("{text}\n")),
    }
}

/// `unconfirmed` is why the bucket must not be pruned. A local directory holds only this host's
/// backups, and must not fill up meanwhile.
async fn back_up_and_prune(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    occasion: Occasion,
    unconfirmed: Option<String>,
) -> Result<CompletedBackup, Failed> {
    let talos = match &job.talos {
        Some(settings) => Some(Box::pin(talos::find(root, job, secrets, settings)).await),
        None => None,
    };
    let talos = match talos.transpose() {
        // Without the bucket's histories, only a local copy is safe.
        Err(failed) if job.s3.is_some() && job.directory.is_some() => {
            let local = Job { s3: None, ..job.clone() };
            let copy =
                Box::pin(back_up_and_prune(root, &local, secrets, Occasion::OnDemand, None)).await;
            return Err(with_local_copy(failed, copy.ok().map(|done| done.place).as_deref()));
        }
        found => found?,
    };
    let history = talos.as_ref().map_or(&job.cluster_id, |source| &source.selection.history);
    let job = &Job { cluster_id: history.clone(), ..job.clone() };
    // Prune first, because the backup may need the space.
    let prunes = occasion != Occasion::AfterRestore;
    let prune_warning = if prunes { prune::directory(root, job) } else { None };
    let mut done = Box::pin(attempt(root, job, secrets, occasion, talos)).await?;
    if let Err(failed) = Box::pin(access::save(root, job, secrets)).await {
        let text = format!("The users, roles and revocations were not saved: {failed}.");
        done.warnings.push((Part::Users, text));
    }
    let of_bucket = if !prunes {
        None
    } else if job.prunes_bucket()
        && let Some(why) = unconfirmed
    {
        Some(format!("Expired backups were not deleted: {why}."))
    } else {
        Box::pin(prune::bucket(root, job, secrets)).await
    };
    done.warnings
        .extend(prune_warning.into_iter().chain(of_bucket).map(|text| (Part::Pruning, text)));
    Ok(done)
}

/// Writes a local copy, which is the only backup that a superseded cluster still takes. No
/// monitoring URL is called, because the URLs belong to its successor. Returns the failure.
async fn keep_local_copy(root: &Root, job: &Job, secrets: &Secrets, marker: &str) -> String {
    let mut failed = standing::superseded_failure(job, marker);
    if job.directory.is_some() && job.ca_directory.is_none() {
        prune::directory(root, job);
        let copy = Box::pin(attempt(
            root,
            &Job { s3: None, ..job.clone() },
            secrets,
            Occasion::OnDemand,
            None,
        ))
        .await;
        failed = with_local_copy(failed, copy.ok().map(|done| done.place).as_deref());
    }
    let text = failed.with_hint();
    report::superseded(root, job, marker, &text);
    report::log(root, &job.name, &text);
    text
}

/// Runs a restore test if the keys or credentials changed, the previous test failed, or the test's
/// own timer is more than an hour overdue.
async fn rehearse_if_due(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    is_changed: bool,
) -> Option<Result<String, String>> {
    let days = job.rehearsal_days?;
    let before = job::load_record(root, &job.name);
    let age_ms = clock::now_ms() - before.rehearsed_ms;
    if !is_changed
        && before.rehearsal_error.is_empty()
        && age_ms < (i64::from(days) * 24 + 1) * 3_600_000
    {
        return None;
    }
    Some(rehearse_now(root, job, secrets).await)
}

/// Runs a restore test of the newest backup of the schedule `name`.
pub(crate) async fn rehearse(name: &str) -> Result<String, String> {
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let root = Root::host();
    let (job, secrets) = job::load(&root, &name).map_err(|failed| failed.with_hint())?;
    let _lock = lock_schedule(&root, &name).await.map_err(|failed| failed.with_hint())?;
    let summary = match Box::pin(standing::of(&root, &job, &secrets, false)).await {
        Standing::Skipped(why) => why,
        Standing::Failed(failed) => format!("the restore test was postponed: {failed}"),
        Standing::Superseded(marker) => {
            return Err(standing::superseded_failure(&job, &marker).with_hint());
        }
        Standing::Current | Standing::Unconfirmed(_) => rehearse_now(&root, &job, &secrets).await?,
    };
    Ok(format!("{summary}\n"))
}

async fn rehearse_now(root: &Root, job: &Job, secrets: &Secrets) -> Result<String, String> {
    let before = job::load_record(root, &job.name);
    let result = Box::pin(rehearse::rehearse(root, job, secrets)).await;
    let (summary, is_restored) = match result {
        Ok(Outcome::Restored(text)) => (Ok(text), true),
        Ok(Outcome::Postponed(text)) => (Ok(text), false),
        Err(failed) => (Err(failed.with_hint()), false),
    };
    let (Ok(text) | Err(text)) = &summary;
    report::log(root, &job.name, text);
    let is_first = before.rehearsed_ms == 0;
    if is_first && !is_restored && summary.is_ok() {
        report::postponed(root, job);
    }
    if is_restored || summary.is_err() {
        let why = summary.as_ref().err().map(String::as_str);
        report::rehearsed(root, job, why);
    }
    if is_restored && let Some(why) = report::call(secrets, secrets.rehearsal_url.as_ref()).await {
        report::log(root, &job.name, &format!("calling the restore test URL failed: {why}"));
        report::add_warning(
            root,
            job,
            (Part::Ping, format!("The restore test URL failed: {why}.")),
        );
    }
    summary
}

/// Serializes the runs of a schedule on this host.
async fn lock_schedule(root: &Root, name: &Name) -> Result<lock::Lock, Failed> {
    let root = root.clone();
    let lock = format!("backup/{name}");
    let taken =
        tokio::task::spawn_blocking(move || lock::take(&root, &lock, "backup", LOCK_TIMEOUT));
    taken.await.map_err(|error| Failed::internal("backup", error))?
}

/// Takes a single backup into a local directory, outside any schedule. Nothing is pruned.
pub(crate) async fn once(root: &Root, request: &BackUpRequest) -> Result<BackUpResponse, Failed> {
    let mut job: Job = serde_json::from_str(&request.job).map_err(|error| {
        Failed::invalid("BackUp", format!("the backup job cannot be parsed: {error}"))
    })?;
    job.use_incarnation(job::incarnation(root, &job.cluster));
    let directory = job.directory.as_deref().unwrap_or_default();
    root.checked_path(directory)?;
    let source = Origin::member(root, &job, false).await?;
    check_directory(root, &job, source.size_bytes())?;
    let written = Box::pin(take(root, &job, &Secrets::default(), None, "", &source)).await?;
    Ok(BackUpResponse {
        path: format!("{directory}/{}/{}", job.cluster, written.name.snapshot()),
        manifest: serde_json::to_string(&written.manifest).expect("plain data serializes to JSON"),
    })
}

async fn attempt(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    occasion: Occasion,
    talos: Option<talos_etcd::Source>,
) -> Result<CompletedBackup, Failed> {
    let is_forced = occasion != Occasion::Timer;
    if let Some(directory) = &job.ca_directory {
        return ca::attempt(root, job, secrets, is_forced, directory).await;
    }
    let bucket = open(job, secrets.writing.as_ref()).await.map_err(store_failure)?;
    // The first backup with new settings must fail if a later, larger one would.
    let bucket = bucket.map(|bucket| bucket.always_multipart(job::settings_changed(root, job)));
    let source = match talos {
        Some(source) => Origin::Talos(source),
        None => Origin::member(root, job, is_forced).await?,
    };
    let size = source.size_bytes();
    let folder = job.folder();
    let must_verify_settings = job::must_verify_settings(root, job);
    // The timeline of the deltas depends on the configured settings, and the clone of the job below
    // may lose its directory.
    let configured = job;
    let mut warnings = source.warnings();
    let claim_bucket = if is_forced { None } else { bucket.as_ref() };
    let turn = claim::turn(root, claim_bucket, &folder, job, clock::now_ms());
    let turn = match turn.await {
        Ok(turn) => turn,
        // The bucket is unavailable, but a local copy is better than none.
        Err(error) if job.directory.is_some() && check_directory(root, job, size).is_ok() => {
            let failed = store_failure(error);
            let take = take(root, job, secrets, None, &folder, &source);
            let written = Box::pin(take).await.ok();
            let place = written.map(|written| local_path(root, job, &written.name));
            return Err(with_local_copy(failed, place.as_deref()));
        }
        Err(error) => return Err(store_failure(error)),
    };
    if let Turn::Taken(name) = &turn
        && !must_verify_settings
    {
        let places = Destinations { bucket: claim_bucket, folder: &folder, directory: None };
        let place = places.path(name);
        return Ok(CompletedBackup {
            text: format!("this backup has already been taken: {place}"),
            taken_ms: name.taken_s * 1000,
            place,
            is_ours: false,
            content: String::new(),
            warnings,
        });
    }
    if occasion != Occasion::AfterRestore
        && let Some(text) = Box::pin(stock::make_room(root, job, bucket.as_ref(), size)).await
    {
        report::log(root, &job.name, &text);
    }
    let mut job = job.clone();
    if let Err(failed) = check_directory(root, &job, size) {
        if bucket.is_none() {
            return Err(failed);
        }
        warnings.push(local_copy_skipped_warning(&failed));
        job.directory = None;
    }
    let job = &job;
    let started = Instant::now();
    let take = Bucket::with_md5_fallback(bucket.as_ref(), || {
        take(root, job, secrets, bucket.as_ref(), &folder, &source)
    });
    let taken = claim::hold(bucket.as_ref(), &turn, Box::pin(take)).await;
    let written = taken?;
    // Only the host that took the backup checks the previous one. A backup on demand skips the
    // check, because it is the remedy for the warning.
    if !is_forced {
        warnings.extend(Box::pin(stock::check_previous(root, configured, bucket.as_ref())).await);
    }
    if job.deltas.is_some()
        && let Origin::Member(source) = &source
        && let Some(bucket) = &bucket
        && source.fact.linearizable
        && let Err(failed) =
            Box::pin(chain::link_snapshot(root, configured, bucket, source, &written.name)).await
    {
        let text = format!("Deltas cannot be applied to the latest backup: {}", failed.with_hint());
        warnings.push((Part::Deltas, text));
    }
    let place = match &bucket {
        Some(bucket) => format!("s3://{}/{folder}{}", bucket.name(), written.name.snapshot()),
        None => local_path(root, job, &written.name),
    };
    let text = format!(
        "took a backup of {} bytes from member {} in {:.1} s: {place}",
        written.manifest.size,
        written.manifest.member,
        started.elapsed().as_secs_f64(),
    );

    Ok(CompletedBackup {
        text,
        taken_ms: written.manifest.taken_ms,
        place,
        is_ours: true,
        content: String::new(),
        warnings,
    })
}

/// The path of the local copy.
fn local_path(root: &Root, job: &Job, name: &BackupName) -> String {
    let path = directory(root, job).map(|directory| directory.path(&name.snapshot()));
    path.unwrap_or_default().display().to_string()
}

/// Adds the path of the local copy, if there is one, to a bucket error.
fn with_local_copy(mut failed: Failed, place: Option<&str>) -> Failed {
    if let Some(place) = place {
        failed.0.message = format!("{failed}; only a local copy was written: {place}");
    }
    failed
}

async fn take(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: Option<&Bucket>,
    folder: &str,
    source: &Origin,
) -> Result<Written, Failed> {
    let directory = directory(root, job);
    let places = Destinations { bucket, folder, directory: directory.as_ref() };
    let written = source.take(root, job, secrets, places).await?;
    match written.lost {
        Some(error) => {
            let place = local_path(root, job, &written.name);
            Err(with_local_copy(store_failure(error), Some(&place)))
        }
        None => Ok(written),
    }
}
