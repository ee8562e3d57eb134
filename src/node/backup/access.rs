//! Reads the local member's users, roles and revocations, and saves them in the buckets of its
//! schedules (ADR 35).

use std::{collections::BTreeSet, io, path::Path, time::Duration};

use formats::{
    backup::{Job, Manifest, Secrets, access::Rules},
    etcd::member::DATABASE,
};
use store::database::Database;

use super::{
    backlog::data_directory,
    destination::{open, store_failure},
    job,
    origin::source,
    standing::{self, Standing},
};
use crate::{
    clock,
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::{ReadRulesRequest, ReadRulesResponse, SaveAccessResponse, failure::Kind},
};

/// A member writes its changes to its file within this time by default (`backend-batch-interval`).
const COMMIT_DELAY: Duration = Duration::from_millis(300);
const ATTEMPTS: usize = 20;
const MAX_SAVED_BYTES: u64 = 4 << 20;

/// A running member may reuse a page while it is read, so two readings must agree.
fn read_member_rules(directory: &Path) -> io::Result<Rules> {
    let read = || Database::new(bounded::open(&directory.join(DATABASE))?)?.rules();
    let mut last = read();
    for _ in 0..ATTEMPTS {
        match (last, read()) {
            (Ok(earlier), Ok(rules)) if earlier == rules => return Ok(rules),
            (_, next) => last = next,
        }
    }
    last.and_then(|_| Err(io::Error::other("the users and roles keep changing")))
}

pub(crate) fn read_rules(
    root: &Root,
    request: &ReadRulesRequest,
) -> Result<ReadRulesResponse, Failed> {
    let mut rules = Vec::new();
    if !request.saved_path.is_empty() {
        let saved = input::read(root.checked_path(&request.saved_path)?, MAX_SAVED_BYTES).ok();
        rules.extend(saved.and_then(|text| Rules::parse(str::from_utf8(&text).ok()?)));
    }
    if !request.data_path.is_empty() {
        // Missing or corrupt data may be the reason for the restore.
        rules.extend(read_member_rules(&root.checked_path(&request.data_path)?));
    }
    Ok(ReadRulesResponse { rules: rules.iter().map(Rules::to_json).collect() })
}

/// Saves a change that was just made through this host, and any marker that is missing.
pub(crate) async fn save_all(root: &Root, cluster_id: &str) -> Result<SaveAccessResponse, Failed> {
    let jobs = job::with_bucket(root, cluster_id)?;
    let mut results = Vec::new();
    for (job, secrets) in &jobs {
        tokio::time::sleep(COMMIT_DELAY).await;
        results.push(match Box::pin(standing::of(root, job, secrets, true)).await {
            Standing::Superseded(marker) => Err(standing::superseded_failure(job, &marker)),
            _ => Box::pin(save(root, job, secrets)).await,
        });
    }
    let schedules = results.into_iter().try_fold(0, |count, result| result.map(|()| count + 1))?;
    Ok(SaveAccessResponse { schedules })
}

/// Does nothing for a cluster that has never had a user or a revocation.
pub(super) async fn save(root: &Root, job: &Job, secrets: &Secrets) -> Result<(), Failed> {
    let Some(directory) = data_directory(root, job) else {
        return Ok(());
    };
    if job.s3.is_none() || !job.has_member() {
        return Ok(());
    }
    let place = root.checked_path(&directory)?;
    let unknown = |why: String| {
        Failed::new(Kind::NotYet, &directory, format!("the users and roles in {directory} {why}"))
    };
    let rules =
        read_member_rules(&place).map_err(|error| unknown(format!("cannot be read: {error}")))?;
    let revoked = source::revoked(root, &job.cluster);
    if rules.revision <= 1 && revoked.as_ref().is_none_or(BTreeSet::is_empty) {
        return Ok(());
    }
    let local = source::request(job).members.remove(job.node.as_str()).unwrap_or_default();
    if !observe::member(root, &local).await.linearizable {
        return Err(unknown("may be out of date, because the member has no quorum".to_owned()));
    }
    let draft = Manifest {
        client_name: job.client_name.clone(),
        revoked,
        ..Manifest::draft(job.cluster.as_str(), &job.cluster_id, job.node.as_str(), clock::now_ms())
    };
    let Some(bucket) = open(job, secrets.writing.as_ref()).await.map_err(store_failure)? else {
        return Ok(());
    };
    Box::pin(bucket.save_access(job, secrets.encrypting(&job.encryption), draft, &rules))
        .await
        .map_err(store_failure)
}
