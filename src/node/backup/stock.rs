//! Checks that earlier backups still exist, and that the local directory has space for more.

use std::path::Path;

use formats::backup::{BackupName, Catalogue, Job, to_make_room};
use store::Bucket;

use super::{
    attempt::{Part, Warning},
    chain,
    destination::{directory, store_failure},
    job,
};
use crate::{
    clock, disk_space, ensure::check_mounted, failure::Failed, files::root::Root,
    proto::failure::Kind,
};

/// Space that local copies leave free for a member's WAL: five 64 MiB segments and the next one.
const WAL_RESERVE_BYTES: u64 = 384 << 20;

/// Whether a recorded backup still exists. A user may have emptied the store.
pub(super) async fn backup_exists(
    bucket: Option<&Bucket>,
    job: &Job,
    object: &str,
) -> Result<bool, Failed> {
    let Some(bucket) = bucket else { return Ok(Path::new(object).exists()) };
    let start = format!("s3://{}/", bucket.name());
    let folder = job.folder();
    let found = bucket.list(object.strip_prefix(&start).unwrap_or(&folder)).await;
    Ok(!found.map_err(store_failure)?.is_empty())
}

/// Warns if the backup of this host's last run was deleted before it expired.
pub(super) async fn check_previous(
    root: &Root,
    job: &Job,
    bucket: Option<&Bucket>,
) -> Option<Warning> {
    let before = job::load_record(root, &job.name);
    let age_days = (clock::now_ms() - before.verified_ms) / 86_400_000;
    let is_due = before.fingerprint == job.fingerprint() && age_days < job.retention.days.into();
    (is_due && !backup_exists(bucket, job, &before.object).await.ok()?).then(|| {
        let text = format!("The previous backup was deleted before it expired: {}.", before.object);
        (Part::PreviousBackup, text)
    })
}

/// The free space that a local copy of `size` bytes requires, so that a member on the same disk has
/// room for defragmentation and its WAL.
fn required_bytes(size: u64) -> u64 {
    2 * size + WAL_RESERVE_BYTES
}

/// Deletes the schedule's oldest local backups, if that lets a copy of `size` bytes fit. A new
/// backup is worth more than an old one. Returns what to log.
pub(super) async fn make_room(
    root: &Root,
    job: &Job,
    bucket: Option<&Bucket>,
    size: u64,
) -> Option<String> {
    let (path, directory) = (job.directory.as_ref()?, directory(root, job)?);
    let missing = required_bytes(size).saturating_sub(disk_space::free_bytes(&root.at(path)));
    if missing == 0 || check_mounted(root, path).is_err() {
        return None;
    }
    let mut files = directory.list().ok()?;
    // The results of restore tests are only in the bucket.
    if let Some(bucket) = bucket {
        let in_bucket = bucket.list(&job.folder()).await.ok()?.into_iter();
        files.extend(in_bucket.filter(|file| BackupName::parse(&file.path).is_none()));
    }
    let names = to_make_room(&files, chain::owner(job), job.retention.keep_last, missing)?;
    let paths = names.iter().flat_map(|name| [name.manifest(), name.snapshot()]);
    Some(match directory.delete(&paths.collect::<Vec<_>>()) {
        Ok(()) => format!("deleted the {} oldest backups in {path} to make room", names.len()),
        Err(error) => format!("could not make room: {error}"),
    })
}

/// Fails if the directory's disk is not mounted, or lacks the space for a copy of `size` bytes.
pub(super) fn check_directory(root: &Root, job: &Job, size: u64) -> Result<(), Failed> {
    let Some(directory) = &job.directory else {
        return Ok(());
    };
    check_mounted(root, directory)?;
    let needed = required_bytes(size);
    let free = disk_space::free_bytes(&root.at(directory));
    if free >= needed {
        return Ok(());
    }
    let message = format!(
        "{directory} has {} MiB free, but a local copy requires {} MiB",
        free >> 20,
        needed >> 20
    );
    Err(Failed::new(Kind::DiskFull, directory, message)
        .hint("Free up space there, or lower `retention.keep_last`."))
}

/// How many backups like the schedule's newest fit in its directory once its older ones have
/// expired. `None` for a CA, which is saved only when it changes.
pub(super) fn capacity(root: &Root, job: &Job) -> Option<u64> {
    if job.ca_directory.is_some() {
        return None;
    }
    let path = job.directory.as_ref()?;
    let catalogue = Catalogue::new(directory(root, job)?.list().ok()?, None);
    let own = catalogue.backups().iter().filter(|(name, _)| {
        name.schedule == job.name.as_str()
            && name.cluster_identity().id == job.cluster_identity().id
    });
    let sizes: Vec<u64> = own.map(|(_, size)| *size).collect();
    let usable = disk_space::free_bytes(&root.at(path)) + sizes.iter().sum::<u64>();
    usable.saturating_sub(required_bytes(*sizes.first()?)).checked_div(sizes[0])
}
