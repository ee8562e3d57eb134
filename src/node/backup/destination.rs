//! Opens the bucket and the local directory of a backup job.

use formats::backup::{Credentials, Job};
use store::{Bucket, Directory};

use crate::{failure::Failed, files::root::Root, proto::failure::Kind};

pub(super) async fn open(
    job: &Job,
    credentials: Option<&Credentials>,
) -> Result<Option<Bucket>, store::Error> {
    match &job.s3 {
        Some(s3) => Bucket::open(s3, credentials).await.map(Some),
        None => Ok(None),
    }
}

/// The local directory for this cluster's backups.
pub(super) fn directory(root: &Root, job: &Job) -> Option<Directory> {
    let path = root.at(job.directory.as_ref()?);
    Some(Directory::new(path.join(job.cluster.as_str())))
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
pub(super) fn store_failure(error: store::Error) -> Failed {
    let kind = if error.is_transient() { Kind::NotYet } else { Kind::CommandFailed };
    let rotation = if error.kind == store::ErrorKind::Denied {
        "A host keeps a key that has worked, until the schedule's secrets_version changes. "
    } else {
        ""
    };
    Failed::new(kind, "backup", error.to_string()).hint(format!("{rotation}{}", error.hint()))
}
