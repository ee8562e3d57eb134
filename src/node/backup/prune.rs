//! Deletes expired backups. A backup is good without that, so each function gives a warning instead of an error.

use formats::backup::{Job, Listed, Owner, Secrets, expired, folder};
use store::{Bucket, Error};

use super::{destination, report};
use crate::{clock, files::root::Root};

/// In the bucket, if this host is named for it, whichever host took the newest backup.
pub(super) async fn bucket(root: &Root, job: &Job, secrets: &Secrets) -> Option<String> {
    let s3 = job.s3.as_ref().filter(|_| job.cleans_bucket)?;
    let folder = folder(&s3.prefix, &job.cluster);
    let credentials = secrets.deleting.as_ref().or(secrets.writing.as_ref());
    let deleted = async {
        let bucket = Bucket::open(s3, credentials).await?;
        let paths = due(job, &bucket.list(&folder).await?);
        let paths: Vec<String> = paths.iter().map(|path| format!("{folder}{path}")).collect();
        bucket.delete(&paths).await.map(|()| paths.len())
    };
    tell(root, job, deleted.await)
}

/// In the directory on this host. Blocks.
pub(super) fn directory(root: &Root, job: &Job) -> Option<String> {
    let directory = destination::directory(root, job)?;
    let deleted = directory.list().and_then(|files| {
        let paths = due(job, &files);
        directory.delete(&paths).map(|()| paths.len())
    });
    tell(root, job, deleted)
}

fn due(job: &Job, files: &[Listed]) -> Vec<String> {
    let owner = Owner {
        cluster_id: &job.cluster_id,
        schedule: job.name.as_str(),
    };
    expired(files, owner, clock::now_ms() / 1000, &job.retention)
}

fn tell(root: &Root, job: &Job, deleted: Result<usize, Error>) -> Option<String> {
    if let Ok(count @ 1..) = deleted {
        report::log(root, &job.name, &format!("deleted {count} expired files"));
    }
    deleted
        .err()
        .map(|error| format!("Expired backups stay: {error}. {}", error.hint()))
}
