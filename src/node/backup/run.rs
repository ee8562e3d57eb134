//! One run of a schedule, from the question whose turn it is to the answer of the store.

use std::time::{Duration, Instant};

use formats::{
    backup::{BackupName, Job, Manifest, Secrets, folder},
    name::Name,
};
use store::{Bucket, Places, Written};
use tokio::sync::mpsc;

use super::{
    attempt::{BASE, Done},
    ca,
    claim::{self, Turn},
    destination::{directory, of_store, open},
    job, prune,
    rehearse::{self, Outcome},
    report,
    snapshot::{self, PIECES},
    source::{self, Source},
};
use crate::{
    clock, disk_space,
    failure::Failed,
    files::root::Root,
    proto::{BackUpRequest, BackUpResponse, failure::Kind},
    state::lock,
};

/// Bytes in a second that every way to a store has.
const SLOWEST: u64 = 2 << 20;
/// Bytes that copies leave free for the log of a member: its five files of 64 MiB, and the next one.
const RESERVE: u64 = 384 << 20;

/// Takes a backup of the schedule `name`, if it is the turn of this host, or in any case if `is_forced`.
///
/// # Errors
/// What failed, and what a person can do.
pub async fn run(name: &str, is_forced: bool) -> Result<String, String> {
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let root = Root::host();
    let (job, secrets) = job::load(&root, &name).map_err(|failed| with_hint(&failed))?;
    let _lock = lock_schedule(&root, &name)
        .await
        .map_err(|failed| with_hint(&failed))?;
    rehearse::forget(&root, &name);
    let is_changed = job::is_changed(&root, &job);
    // Before the backup, which may need the room.
    let uncleaned = prune::directory(&root, &job);
    let mut result = Box::pin(attempt(&root, &job, &secrets, is_forced)).await;
    let (text, is_ours) = match &mut result {
        Ok(done) => {
            done.warnings.extend(uncleaned);
            done.warnings
                .extend(Box::pin(prune::bucket(&root, &job, &secrets)).await);
            for warning in &done.warnings {
                report::log(&root, &name, warning);
            }
            report::record(&root, &job, Ok(done));
            (done.text.clone(), done.is_ours)
        }
        Err(failed) => {
            let text = with_hint(failed);
            report::record(&root, &job, Err(&text));
            (text, true)
        }
    };
    report::log(&root, &name, &text);
    if is_ours && let Some(why) = report::ping(&secrets, result.is_ok()).await {
        report::log(&root, &name, &why);
    }
    if result.is_err() {
        return Err(text);
    }
    match rehearsal(&root, &job, &secrets, is_changed).await {
        Some(Ok(rehearsed)) => Ok(format!("{text}\n{rehearsed}\n")),
        Some(Err(why)) => Err(why),
        None => Ok(format!("{text}\n")),
    }
}

/// Restores the newest backup, if keys or credentials have changed, or if its own timer has not within an hour of its time.
/// One that could not be restored is tried again each time.
async fn rehearsal(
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

/// Restores the newest backup of the schedule `name`, to see that it can be.
///
/// # Errors
/// Why it cannot be.
pub async fn rehearse(name: &str) -> Result<String, String> {
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let root = Root::host();
    let (job, secrets) = job::load(&root, &name).map_err(|failed| with_hint(&failed))?;
    let _lock = lock_schedule(&root, &name)
        .await
        .map_err(|failed| with_hint(&failed))?;
    let said = rehearse_now(&root, &job, &secrets).await?;
    Ok(format!("{said}\n"))
}

async fn rehearse_now(root: &Root, job: &Job, secrets: &Secrets) -> Result<String, String> {
    let before = job::load_record(root, &job.name);
    let result = Box::pin(rehearse::rehearse(root, job, secrets)).await;
    let (said, is_restored) = match result {
        Ok(Outcome::Restored(text)) => (Ok(text), true),
        Ok(Outcome::Postponed(text)) => (Ok(text), false),
        Err(failed) => (Err(with_hint(&failed)), false),
    };
    let (Ok(text) | Err(text)) = &said;
    report::log(root, &job.name, text);
    let is_first = before.rehearsed_ms == 0;
    if is_first && !is_restored && said.is_ok() {
        report::postponed(root, job);
    }
    if is_restored || said.is_err() {
        let why = said.as_ref().err().map(String::as_str);
        report::rehearsed(root, job, why);
    }
    if is_restored && let Some(why) = report::call(secrets.rehearsal_url.as_ref()).await {
        report::log(
            root,
            &job.name,
            &format!("the URL for rehearsals cannot be called: {why}"),
        );
    }
    said
}

fn with_hint(failed: &Failed) -> String {
    format!("{failed}. {}", failed.0.hint).trim().to_owned()
}

/// Two runs on one host would both be this host's turn.
async fn lock_schedule(root: &Root, name: &Name) -> Result<lock::Lock, Failed> {
    let (root, lock) = (root.clone(), format!("backup/{name}"));
    let taken = tokio::task::spawn_blocking(move || lock::take(&root, &lock, "backup", BASE));
    taken
        .await
        .map_err(|error| Failed::internal("backup", error))?
}

/// Takes one backup into the directory of a job that no schedule has. Nothing there is deleted.
///
/// # Errors
/// What failed. Then there is none.
pub(crate) async fn once(root: &Root, request: &BackUpRequest) -> Result<BackUpResponse, Failed> {
    let job: Job = serde_json::from_str(&request.job)
        .map_err(|error| Failed::invalid("BackUp", format!("the job cannot be read: {error}")))?;
    let directory = job.directory.as_deref().unwrap_or_default();
    root.wanted(directory)?;
    let source = source::find(root, &source::request(&job)).await?;
    check_room(
        root,
        &job,
        u64::try_from(source.fact.database_size_bytes).unwrap_or_default(),
    )?;
    let written = Box::pin(take(root, &job, &Secrets::default(), None, "", &source)).await?;
    Ok(BackUpResponse {
        path: format!("{directory}/{}/{}", job.cluster, written.name.snapshot()),
        manifest: serde_json::to_string(&written.manifest).expect("texts and numbers are JSON"),
    })
}

async fn attempt(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    is_forced: bool,
) -> Result<Done, Failed> {
    if let Some(directory) = &job.ca_directory {
        return ca::attempt(root, job, secrets, is_forced, directory).await;
    }
    let bucket = open(job, secrets.writing.as_ref())
        .await
        .map_err(of_store)?;
    let source = source::find(root, &source::request(job)).await?;
    let size = u64::try_from(source.fact.database_size_bytes).unwrap_or_default();
    let limit = BASE + Duration::from_secs(size / SLOWEST);
    let folder = folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster);
    let must_prove = job::must_prove(root, job);
    let (mut warnings, mut job) = (Vec::new(), job.clone());
    if let Err(failed) = check_room(root, &job, size) {
        if bucket.is_none() {
            return Err(failed);
        }
        warnings.push(format!(
            "Backups go to the bucket alone: {}",
            with_hint(&failed)
        ));
        job.directory = None;
    }
    let job = &job;
    let asked = bucket.as_ref().filter(|_| !is_forced);
    // A holder ends itself after its limit, so no host takes over from one that still works.
    let turn = claim::turn(root, asked, &folder, job, clock::now_ms(), limit + BASE / 4);
    let turn = match turn.await {
        Ok(turn) => turn,
        // A copy on this host is better than none.
        Err(error) if job.directory.is_some() => {
            let failed = of_store(error);
            let take = take(root, job, secrets, None, &folder, &source);
            let written = tokio::time::timeout(limit, Box::pin(take)).await;
            let written = written.ok().and_then(Result::ok);
            let place = written.map(|written| local(root, job, &written.name));
            return Err(beside(failed, place.as_deref()));
        }
        Err(error) => return Err(of_store(error)),
    };
    if let Turn::Taken(name) = &turn
        && !must_prove
    {
        let places = Places {
            bucket: asked,
            folder: &folder,
            directory: None,
        };
        let place = places.path(name);
        return Ok(Done {
            text: format!("another host has taken the backup of this moment: {place}"),
            taken_ms: name.taken_s * 1000,
            place,
            is_ours: false,
            content: String::new(),
            warnings,
        });
    }
    let began = Instant::now();
    let take = take(root, job, secrets, bucket.as_ref(), &folder, &source);
    let taken = if let Ok(taken) = tokio::time::timeout(limit, Box::pin(take)).await {
        taken
    } else {
        let message = format!("the backup was not done within {} s", limit.as_secs());
        Err(Failed::new(Kind::Deadline, job.cluster.as_str(), message))
    };
    if let (Err(_), Turn::Ours(claim), Some(bucket)) = (&taken, &turn, &bucket) {
        claim::give_up(bucket, claim).await;
    }
    let written = taken?;
    let place = match &bucket {
        Some(bucket) => format!("s3://{}/{folder}{}", bucket.name(), written.name.snapshot()),
        None => local(root, job, &written.name),
    };
    let text = format!(
        "took a backup of {} bytes from member {} in {:.1} s: {place}",
        written.manifest.size,
        source.node,
        began.elapsed().as_secs_f64(),
    );

    Ok(Done {
        text,
        taken_ms: written.manifest.taken_ms,
        place,
        is_ours: true,
        content: String::new(),
        warnings,
    })
}

/// Refuses a copy of `size` bytes that would leave a member on the same disk no room to defragment and to write its log.
fn check_room(root: &Root, job: &Job, size: u64) -> Result<(), Failed> {
    let Some(directory) = &job.directory else {
        return Ok(());
    };
    let (needed, free) = (
        2 * size + RESERVE,
        disk_space::free_bytes(&root.at(directory)),
    );
    if free >= needed {
        return Ok(());
    }
    let message = format!(
        "{directory} has {} MiB free, and a copy is written only with {}",
        free >> 20,
        needed >> 20
    );
    Err(Failed::new(Kind::DiskFull, directory, message)
        .hint("Make room there, or lower retention.days."))
}

/// Where the copy on this host lies.
fn local(root: &Root, job: &Job, name: &BackupName) -> String {
    let path = directory(root, job).map(|directory| directory.path(&name.snapshot()));
    path.unwrap_or_default().display().to_string()
}

/// A failure of the bucket, with the copy that there is all the same.
fn beside(mut failed: Failed, place: Option<&str>) -> Failed {
    if let Some(place) = place {
        failed.0.message = format!("{failed}; this host alone has a copy, {place}");
    }
    failed
}

async fn take(
    root: &Root,
    job: &Job,
    secrets: &Secrets,
    bucket: Option<&Bucket>,
    folder: &str,
    source: &Source,
) -> Result<Written, Failed> {
    let directory = directory(root, job);
    let places = Places {
        bucket,
        folder,
        directory: directory.as_ref(),
    };
    let (sender, snapshot) = mpsc::channel(PIECES);
    let keys = source::count_keys(root, &source.query, source.fact.revision).await;
    let about = source.about(root, &job.configuration_file);
    let draft = Manifest {
        client_name: job.client_name.clone(),
        etcd_version: about.version,
        revision_at_least: about.revision,
        keys,
        size: about.size,
        limits: about.limits.into_iter().collect(),
        ..Manifest::draft(
            job.cluster.as_str(),
            &job.cluster_id,
            &about.node,
            clock::now_ms(),
        )
    };
    let (read, written) = tokio::join!(
        snapshot::read(root, source, sender, |piece| piece),
        store::back_up(
            places,
            job.name.as_str(),
            &job.encryption,
            secrets.writing.as_ref(),
            draft,
            snapshot
        )
    );
    read?;
    let written = written.map_err(of_store)?;
    match written.lost {
        Some(error) => {
            let place = local(root, job, &written.name);
            Err(beside(of_store(error), Some(&place)))
        }
        None => Ok(written),
    }
}
