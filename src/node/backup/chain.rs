//! A schedule's chain of deltas in its bucket: where it ends, and how a snapshot joins it.

use std::collections::BTreeSet;

use formats::{
    backup::{
        BackupName, ClusterSchedule, Job, Listed,
        delta::{self, Entry, EntryKind, Timeline, hour_prefix, intact_base, membership},
    },
    digest::sha256,
};
use store::{Bucket, Error};

use super::{destination::store_failure, origin::source::Source};
use crate::{
    client::{self, etcd_failed},
    clock,
    delta::{CaptureError, Position},
    failure::Failed,
    files::root::Root,
    proto::{EtcdQuery, failure::Kind},
};

pub(super) fn owner(job: &Job) -> ClusterSchedule<'_> {
    ClusterSchedule { cluster_id: &job.cluster_id, schedule: job.name.as_str() }
}

/// The folder of the cluster's deltas.
pub(super) fn cluster_folder(job: &Job) -> String {
    delta::folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster)
}

/// The folder of this schedule's deltas.
pub(super) fn folder(job: &Job) -> String {
    cluster_folder(job) + &delta::series(owner(job))
}

/// Lists this schedule's files, with paths relative to [`cluster_folder`].
pub(super) async fn files(bucket: &Bucket, job: &Job) -> Result<Vec<Listed>, Error> {
    Ok(in_series(job, &bucket.list(&folder(job)).await?))
}

/// Makes the paths of a listing of [`folder`] relative to [`cluster_folder`].
pub(super) fn in_series(job: &Job, files: &[Listed]) -> Vec<Listed> {
    let series = delta::series(owner(job));
    let moved = |file: &Listed| Listed { path: format!("{series}{}", file.path), ..file.clone() };
    files.iter().map(moved).collect()
}

/// The entries whose names start with `prefix`.
pub(super) async fn entries(
    bucket: &Bucket,
    job: &Job,
    prefix: &str,
) -> Result<Vec<Entry>, Failed> {
    let files = bucket.list(&(folder(job) + prefix)).await.map_err(store_failure)?;
    let parse = |file: &Listed| Entry::parse(&format!("{prefix}{}", file.path));
    Ok(files.iter().filter_map(parse).collect())
}

pub(super) fn capture_failure(query: &EtcdQuery, error: &CaptureError) -> Failed {
    match error {
        CaptureError::Etcd(error) => etcd_failed(query, error),
        other => Failed::new(Kind::NotYet, &query.endpoint, other.to_string()),
    }
}

/// New keys also start a new timeline, so that one key decrypts a whole chain.
fn hash_with_settings(job: &Job, membership: &str) -> String {
    sha256(format!("{membership} {}", job.chain_settings()).as_bytes())[..12].to_owned()
}

/// The membership in the names of new entries.
pub(super) fn observed_membership(job: &Job, source: &Source) -> String {
    let voters = source.fact.members.iter().filter(|member| !member.is_learner);
    hash_with_settings(job, &membership(source.fact.cluster_id, voters.map(|member| member.id)))
}

/// The cluster's current revision, and the end of its chain.
pub(super) struct Head {
    pub(super) client: etcd_client::Client,
    /// The newest entries.
    pub(super) entries: Vec<Entry>,
    pub(super) timeline: Timeline,
    pub(super) revision: i64,
    /// How much of the member's database is in use.
    pub(super) used_bytes: u64,
    /// The time just after the revision was read, in Unix seconds.
    pub(super) at_s: i64,
}

impl Head {
    /// The entry of the delta from revision `from` to the current revision.
    pub(super) fn delta(&self, from: i64) -> Entry {
        Entry {
            at_s: self.at_s,
            kind: EntryKind::Delta,
            timeline: self.timeline.clone(),
            from,
            to: self.revision,
        }
    }

    /// Whether the bucket still has every object that a restore to the end of the chain needs.
    pub(super) async fn is_intact(&self, job: &Job, bucket: &Bucket) -> Result<bool, Failed> {
        let Some(base) = intact_base(&self.entries, &self.timeline) else {
            return Ok(false);
        };
        let name = BackupName {
            taken_s: base.at_s,
            cluster_id: job.cluster_id.clone(),
            schedule: job.name.to_string(),
        };
        let folder =
            formats::backup::folder(job.s3.as_ref().map_or("", |s3| &s3.prefix), &job.cluster);
        for path in [name.snapshot(), name.manifest()] {
            if bucket.list(&format!("{folder}{path}")).await.map_err(store_failure)?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Fails if the cluster has been restored or has changed its voters since `source` was
    /// observed.
    pub(super) async fn read(
        root: &Root,
        job: &Job,
        bucket: &Bucket,
        source: &Source,
    ) -> Result<Self, Failed> {
        let observed = observed_membership(job, source);
        let now_s = clock::now_ms() / 1000;
        let mut recent = Vec::new();
        // List the entries back to the last snapshot: first by hour, then by day, then all of them.
        // The time in a name is rounded up to the next second.
        for (length, step_s) in [("20261221T09".len(), 3600), ("20261221".len(), 86_400), (0, 0)] {
            recent.clear();
            for prefix in BTreeSet::from(
                [now_s + 1 - step_s, now_s + 1].map(|at_s| hour_prefix(at_s)[..length].to_owned()),
            ) {
                recent.extend(entries(bucket, job, &prefix).await?);
            }
            // A delta that continues a snapshot can have a slightly earlier name.
            let is_listed = |base: &Entry| {
                step_s > 0 && base.at_s - 60 >= (now_s + 1 - step_s) / step_s * step_s
            };
            if recent.iter().any(|entry| {
                entry.kind == EntryKind::Base
                    && entry.timeline.membership == observed
                    && is_listed(entry)
            }) {
                break;
            }
        }
        let mut client = client::connect(root, &source.query).await?;
        let position = Position::read(&mut client).await;
        let position = position.map_err(|error| capture_failure(&source.query, &error))?;
        if hash_with_settings(job, &position.membership) != observed {
            let message = format!("the members of cluster {} changed during this run", job.cluster);
            return Err(Failed::new(Kind::NotYet, job.cluster.as_str(), message));
        }
        let at_s = (clock::now_ms() + 999) / 1000;
        let status = client.status().await.map_err(|error| etcd_failed(&source.query, &error))?;
        Ok(Self {
            at_s,
            used_bytes: u64::try_from(status.raft_used_db_size()).unwrap_or_default(),
            timeline: Timeline::current(&recent, observed, position.revision),
            revision: position.revision,
            entries: recent,
            client,
        })
    }
}

/// Records that deltas can be applied to a snapshot that was just taken from `source`.
pub(super) async fn link_snapshot(
    root: &Root,
    job: &Job,
    bucket: &Bucket,
    source: &Source,
    snapshot: &BackupName,
) -> Result<(), Failed> {
    let head = Head::read(root, job, bucket, source).await?;
    let base = Entry {
        at_s: snapshot.taken_s,
        kind: EntryKind::Base,
        timeline: head.timeline,
        from: source.fact.revision,
        to: head.revision,
    };
    let created = bucket.create(&(folder(job) + &base.path()), Vec::new()).await;
    created.map(drop).map_err(store_failure)
}
