//! Deletes expired backups. A failure does not affect the new backup, so it is returned as a
//! warning.

use std::collections::BTreeSet;

use formats::backup::{
    BackupName, Catalogue, Job, Listed, Retention, Secrets,
    delta::{self, expiry},
    expired, has_backup_before,
};
use store::{Bucket, Deleted, Error};

use super::{chain, destination, report};
use crate::{clock, ensure::check_mounted, files::root::Root};

/// How far the clock of a host may be behind that of the controller.
const MAX_CLOCK_SKEW_S: i64 = 600;

/// Prunes the bucket if this host is responsible for it, regardless of which host took the backup.
pub(super) async fn bucket(root: &Root, job: &Job, secrets: &Secrets) -> Option<String> {
    if !job.prunes_bucket() {
        return None;
    }
    let s3 = job.s3.as_ref()?;
    let folder = job.folder();
    let credentials = secrets.deleting.as_ref().or(secrets.writing.as_ref());
    let bucket = match Bucket::open(s3, credentials).await {
        Ok(bucket) => bucket,
        Err(error) => return log_result(root, job, Err(error)),
    };
    if let Some(since_s) = job.cleans_new_bucket_since_s {
        let files = match bucket.list(&folder).await {
            Ok(files) => files,
            Err(error) => return log_result(root, job, Err(error)),
        };
        if has_backup_before(&files, chain::owner(job), since_s - MAX_CLOCK_SKEW_S) {
            let text = "Expired backups were not deleted, because the bucket has backups from \
                        before this schedule was created. Set retention.node to delete them.";
            return Some(text.to_owned());
        }
    }
    let deleted = async {
        let (needed, deltas) = deltas(&bucket, job, &folder).await?;
        let select = |files: &[Listed]| {
            let mut paths = expired_paths(job, files);
            paths.retain(|path| !needed.contains(path));
            paths
        };
        let mut deleted = delete(&bucket, job, &folder, select).await?;
        deleted.count += deltas;
        Ok::<_, Error>(deleted)
    };
    log_result(root, job, Box::pin(deleted).await)
}

async fn delete(
    bucket: &Bucket,
    job: &Job,
    folder: &str,
    select: impl Fn(&[Listed]) -> Vec<String>,
) -> Result<Deleted, Error> {
    if job.retention.deletes_versions {
        bucket.delete_selected_versions(folder, select).await
    } else {
        bucket.delete_selected(folder, select).await
    }
}

/// Deletes expired deltas. `folder` is the folder of the snapshots. Returns the files in it that
/// the remaining deltas need, and the number of deleted files.
async fn deltas(
    bucket: &Bucket,
    job: &Job,
    folder: &str,
) -> Result<(BTreeSet<String>, usize), Error> {
    let Some(settings) = job.deltas else {
        return Ok((BTreeSet::new(), 0));
    };
    let oldest_s = clock::now_ms() / 1000 - i64::from(settings.days) * 86_400;
    let series = delta::series(chain::owner(job));
    let delta_folder = chain::folder(job);
    let decide = |deltas: &[Listed], snapshots: &[Listed]| {
        let catalogue = Catalogue::new(snapshots.to_vec(), None);
        expiry(&chain::in_series(job, deltas), chain::owner(job), catalogue.snapshots(), oldest_s)
    };
    let snapshots = bucket.list(folder).await?;
    let mut found = decide(&bucket.list(&delta_folder).await?, &snapshots);
    let count = if job.retention.deletes_versions {
        // A chain that delete markers have broken can still be repaired, so its versions are kept
        // too.
        let deltas = bucket.list_with_hidden(&delta_folder).await?;
        let repaired = decide(&deltas, &bucket.list_with_hidden(folder).await?);
        found.needed.extend(repaired.needed);
        let deletable: BTreeSet<String> = repaired.expired.into_iter().collect();
        let select = |files: &[Listed]| {
            let mut expired = decide(files, &snapshots).expired;
            expired.retain(|path| deletable.contains(path));
            let names = expired.iter().filter_map(|path| path.strip_prefix(&series));
            names.map(str::to_owned).collect::<Vec<_>>()
        };
        let deleted = bucket.delete_selected_versions(&delta_folder, select);
        deleted.await?.count
    } else {
        let parent = chain::cluster_folder(job);
        let paths = found.expired.iter().map(|path| format!("{parent}{path}"));
        bucket.delete(&paths.collect::<Vec<_>>()).await?;
        found.expired.len()
    };
    let files =
        |name: &BackupName| [name.snapshot(), name.manifest(), name.rehearsed(), name.unrestored()];
    Ok((found.needed.iter().flat_map(files).collect(), count))
}

/// Prunes the local directory. Blocks.
pub(super) fn directory(root: &Root, job: &Job) -> Option<String> {
    // An unmounted disk is reported by the backup, so it causes no warning here.
    check_mounted(root, job.directory.as_ref()?).ok()?;
    let directory = destination::directory(root, job)?;
    let deleted = directory.list().and_then(|files| {
        let paths = expired_paths(job, &files);
        directory.delete(&paths).map(|()| Deleted { count: paths.len(), keeps_versions: false })
    });
    log_result(root, job, deleted)
}

fn expired_paths(job: &Job, files: &[Listed]) -> Vec<String> {
    let now_s = clock::now_ms() / 1000;
    let mut paths = expired(files, chain::owner(job), now_s, &job.retention);
    paths.retain(|path| !predates_tiers(path, job.has_tiers_since_s, now_s));
    paths
}

/// Whether a file belongs to a backup of an earlier schedule that had no tiers, and would keep it.
fn predates_tiers(path: &str, since_s: Option<i64>, now_s: i64) -> bool {
    let oldest_s = now_s - i64::from(Retention::DEFAULT_DAYS) * 86_400;
    let taken_s = BackupName::parse(path).map(|(name, _)| name.taken_s);
    taken_s.zip(since_s).is_some_and(|(taken_s, since_s)| (oldest_s..since_s).contains(&taken_s))
}

fn log_result(root: &Root, job: &Job, deleted: Result<Deleted, Error>) -> Option<String> {
    if let Ok(Deleted { count: count @ 1.., keeps_versions }) = deleted {
        let note = if keeps_versions {
            ", but the bucket keeps their versions until a lifecycle rule or \
             retention.delete_versions removes them"
        } else {
            ""
        };
        report::log(root, &job.name, &format!("deleted {count} expired files{note}"));
    }
    deleted
        .err()
        .map(|error| format!("Expired backups were not deleted: {error}. {}", error.hint()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_tiers_do_not_thin_the_backups_of_an_earlier_schedule() {
        let day_s = |day: i64| 1_790_000_000 + day * 86_400;
        let is_kept = |day, since_s| {
            let (cluster_id, schedule) = ("0123456789abcdef".to_owned(), "k8s".to_owned());
            let name = BackupName { taken_s: day_s(day), cluster_id, schedule };
            predates_tiers(&name.snapshot(), since_s, day_s(100))
        };
        assert_eq!([5, 20, 60].map(|day| is_kept(day, Some(day_s(50)))), [false, true, false]);
        assert!(!is_kept(20, None));
    }
}
