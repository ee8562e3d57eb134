//! Deletes expired backups. A failure does not affect the new backup, so it is returned as a
//! warning.

use formats::backup::{Job, Listed, Owner, Secrets, expired, folder};
use store::{Bucket, Error};

use super::{destination, report};
use crate::{clock, files::root::Root};

/// Prunes the bucket if this host is responsible for it, regardless of which host took the backup.
pub(super) async fn bucket(root: &Root, job: &Job, secrets: &Secrets) -> Option<String> {
    let s3 = job.s3.as_ref().filter(|_| job.cleans_bucket)?;
    let folder = folder(&s3.prefix, &job.cluster);
    let credentials = secrets.deleting.as_ref().or(secrets.writing.as_ref());
    let deleted = async {
        let bucket = Bucket::open(s3, credentials).await?;
        let paths = expired_paths(job, &bucket.list(&folder).await?);
        let paths: Vec<String> = paths.iter().map(|path| format!("{folder}{path}")).collect();
        bucket.delete(&paths).await.map(|()| paths.len())
    };
    log_result(root, job, deleted.await)
}

/// Prunes the local directory. Blocks.
pub(super) fn directory(root: &Root, job: &Job) -> Option<String> {
    let directory = destination::directory(root, job)?;
    let deleted = directory.list().and_then(|files| {
        let paths = expired_paths(job, &files);
        directory.delete(&paths).map(|()| paths.len())
    });
    log_result(root, job, deleted)
}

fn expired_paths(job: &Job, files: &[Listed]) -> Vec<String> {
    let owner = Owner {
        cluster_id: &job.cluster_id,
        schedule: job.name.as_str(),
    };
    expired(files, owner, clock::now_ms() / 1000, &job.retention)
}

fn log_result(root: &Root, job: &Job, deleted: Result<usize, Error>) -> Option<String> {
    if let Ok(count @ 1..) = deleted {
        report::log(root, &job.name, &format!("deleted {count} expired files"));
    }
    deleted.err().map(|error| {
        format!(
            "Expired backups were not deleted: {error}. {}",
            error.hint()
        )
    })
}
