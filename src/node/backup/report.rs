//! Reports the result of a run to the log, the status record and the monitoring URLs.

use std::{
    fs,
    io::Write,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    time::Duration,
};

use backon::Retryable as _;
use formats::{
    backup::{Job, RECORD_FORMAT, Record, Secrets, delta::Progress, log_file},
    name::Name,
    timestamp::rfc3339,
};

use super::{
    attempt::{CompletedBackup, Warning},
    job, metrics, stock,
};
use crate::{clock, failure::Failed, files::root::Root};

/// The size at which the log is rotated. One old log is kept.
const MAX_LOG_BYTES: u64 = 1 << 20;

/// The delays between attempts to call a URL.
const RETRY_DELAYS: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(5), Duration::from_secs(20)];

/// Adds a line to the log of the schedule.
pub(super) fn log(root: &Root, name: &Name, text: &str) {
    let path = root.at(&log_file(name));
    if fs::metadata(&path).is_ok_and(|facts| facts.len() >= MAX_LOG_BYTES) {
        let _ = fs::rename(&path, path.with_added_extension("1"));
    }
    if let Some(directory) = path.parent() {
        let _ = fs::DirBuilder::new().recursive(true).mode(0o755).create(directory);
    }
    let line = format!("{} {}\n", rfc3339(clock::now_ms()), text.replace('\n', " "));
    // Errors are ignored, because the unit's journal has the same line.
    let _ = fs::OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o640)
        .open(path)
        .and_then(|mut file| file.write_all(line.as_bytes()));
}

/// Like [`log`], and also shows the line in the terminal or the unit's journal.
pub(super) fn notice(root: &Root, name: &Name, text: &str) {
    log(root, name, text);
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Records the result of a backup for the provider.
pub(super) fn record(root: &Root, job: &Job, result: Result<&CompletedBackup, &str>) {
    let before = job::load_record(root, &job.name);
    let record = match result {
        Ok(done) => Record {
            verified_ms: done.taken_ms,
            object: done.place.clone(),
            content: done.content.clone(),
            fingerprint: job.fingerprint(),
            warnings: done.warnings.iter().map(|(_, text)| text.clone()).collect(),
            failed_parts: done.warnings.iter().map(|(part, _)| part.as_str().to_owned()).collect(),
            capacity: stock::capacity(root, job),
            failures: 0,
            error: String::new(),
            superseded_by: String::new(),
            ..before
        },
        Err(why) => Record { failures: before.failures + 1, error: why.to_owned(), ..before },
    };
    write(root, job, record);
}

/// Adds a warning to the recorded result. Each part gets at most one, until the next successful
/// backup resets them.
pub(super) fn add_warning(root: &Root, job: &Job, (part, text): Warning) {
    let mut record = job::load_record(root, &job.name);
    if !record.failed_parts.iter().any(|failed| failed == part.as_str()) {
        record.failed_parts.push(part.as_str().to_owned());
        record.warnings.push(text);
        write(root, job, record);
    }
}

/// Records that the marker at this location has stopped the uploads.
pub(super) fn superseded(root: &Root, job: &Job, marker: &str, why: &str) {
    let before = job::load_record(root, &job.name);
    let superseded_by = marker.to_owned();
    let error = why.to_owned();
    write(
        root,
        job,
        Record { superseded_by, error, failures: before.failures.saturating_add(1), ..before },
    );
}

/// Records the result of a restore test.
pub(super) fn rehearsed(root: &Root, job: &Job, failed: Option<&str>) {
    let before = job::load_record(root, &job.name);
    let rehearsed_ms = match failed {
        Some(_) => before.rehearsed_ms,
        None => clock::now_ms(),
    };
    let record =
        Record { rehearsed_ms, rehearsal_error: failed.unwrap_or_default().to_owned(), ..before };
    write(root, job, record);
}

/// Records that the first restore test is left to the timer, so that no further apply requests it.
pub(super) fn postponed(root: &Root, job: &Job) {
    let days = job.rehearsal_days.unwrap_or_default();
    let record = Record {
        rehearsed_ms: clock::now_ms() - i64::from(days) * 86_400_000,
        ..job::load_record(root, &job.name)
    };
    write(root, job, record);
}

/// Records the result of an attempt to save a delta.
pub(super) fn progress(root: &Root, job: &Job, progress: &Progress) -> Result<(), Failed> {
    job::save_progress(root, &job.name, progress)?;
    metrics::write(root, job, &job::load_record(root, &job.name))
}

fn write(root: &Root, job: &Job, record: Record) {
    let record = Record { format: RECORD_FORMAT, ..record };
    let saved = job::save_record(root, &job.name, &record);
    if let Err(failed) = saved.and_then(|()| metrics::write(root, job, &record)) {
        log(root, &job.name, &format!("the status of this run could not be saved: {failed}"));
    }
}

/// Calls the success or failure URL, if it is set. Returns the error, which never contains the
/// secret URL.
pub(super) async fn ping(secrets: &Secrets, is_success: bool) -> Option<String> {
    let url = if is_success { &secrets.success_url } else { &secrets.failure_url };
    let why = call(secrets, url.as_ref()).await?;
    let which = if is_success { "success" } else { "failure" };
    Some(format!("calling the {which} URL failed: {why}"))
}

/// Calls a URL with retries. Returns the last error if all attempts fail.
pub(super) async fn call(secrets: &Secrets, url: Option<&String>) -> Option<String> {
    let url = url?;
    let client =
        match store::web::client_through(secrets.proxy.as_ref(), Duration::from_secs(10), None) {
            Ok(client) => client,
            Err(error) => return Some(error.to_string()),
        };
    let get = || async {
        match client.get(url).timeout(Duration::from_secs(20)).send().await {
            Ok(answer) if answer.status().is_success() => Ok(()),
            Ok(answer) => Err(format!("the server returned {}", answer.status())),
            Err(error) => Err(crate::failure::chain(&error.without_url())),
        }
    };
    get.retry(RETRY_DELAYS.into_iter()).await.err()
}
