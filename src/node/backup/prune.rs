//! Deletes expired backups. A failure does not affect the new backup, so it is returned as a
//! warning.

use formats::backup::{Job, Listed, Owner, Secrets, expired, folder};
use store::{Bucket, Deleted, Error};

use super::{destination, report};
use crate::{clock, files::root::Root};

/// Prunes the bucket if this host is responsible for it, regardless of which host took the backup.
pub(super) async fn bucket(root: &Root, job: &Job, secrets: &Secrets) -> Option<String> {
    let s3 = job.s3.as_ref().filter(|_| job.cleans_bucket)?;
    let folder = folder(&s3.prefix, &job.cluster);
    let credentials = secrets.deleting.as_ref().or(secrets.writing.as_ref());
    let deleted = async {
        let bucket = Bucket::open(s3, credentials).await?;
        let select = |files: &[Listed]| expired_paths(job, files);
        if job.retention.deletes_versions {
            bucket.delete_selected_versions(&folder, select).await
        } else {
            bucket.delete_selected(&folder, select).await
        }
    };
    log_result(root, job, deleted.await)
}

/// Prunes the local directory. Blocks.
pub(super) fn directory(root: &Root, job: &Job) -> Option<String> {
    let directory = destination::directory(root, job)?;
    let deleted = directory.list().and_then(|files| {
        let paths = expired_paths(job, &files);
        directory.delete(&paths).map(|()| Deleted {
            count: paths.len(),
            keeps_versions: false,
        })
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

fn log_result(root: &Root, job: &Job, deleted: Result<Deleted, Error>) -> Option<String> {
    if let Ok(Deleted {
        count: count @ 1..,
        keeps_versions,
    }) = deleted
    {
        let note = if keeps_versions {
            ", but the bucket keeps their versions until a lifecycle rule or \
             retention.delete_versions removes them"
        } else {
            ""
        };
        report::log(
            root,
            &job.name,
            &format!("deleted {count} expired files{note}"),
        );
    }
    deleted.err().map(|error| {
        format!(
            "Expired backups were not deleted: {error}. {}",
            error.hint()
        )
    })
}
