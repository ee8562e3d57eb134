//! Whether this host may still act for its cluster or CA (ADR 42).

use std::os::unix::fs::MetadataExt as _;

use formats::{
    backup::{CaMarker, Fence, Job, Secrets, job_file},
    etcd::member,
    generation::Generation,
};

use super::{
    destination::{open, store_failure},
    job::owner,
    origin::source,
};
use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::failure::Kind,
    state::{ledger::Ledger, lock},
};

/// What a run may do.
#[derive(Debug)]
pub(super) enum Standing {
    /// The run may upload and prune.
    Current,
    /// The run may upload, but must not prune the bucket. The value is the reason.
    Unconfirmed(String),
    /// The run is skipped, and the other hosts do the work. The value is the reason.
    Skipped(String),
    /// The run fails: neither this member nor any other is healthy.
    Failed(Failed),
    /// The run may write only local copies. The value is the location of the marker that supersedes
    /// this host.
    Superseded(String),
}

/// `is_forced` lets a host without a serving member write, which may save the last copy of the
/// data.
pub(super) async fn of(root: &Root, job: &Job, secrets: &Secrets, is_forced: bool) -> Standing {
    // The history of a Talos cluster comes from its control planes, whichever host queries them.
    if job.talos.is_some() {
        return Standing::Current;
    }
    let member_fault =
        if job.ca_directory.is_some() { None } else { check_local_member(root, job).await };
    let mut outage = None;
    if let Some(why) = &member_fault
        && !is_forced
        && !is_applying(root, job)
    {
        let Err(failed) = source::find(root, &source::request(job)).await else {
            return Standing::Skipped(format!(
                "this host leaves the run to the others, because {why}"
            ));
        };
        outage = Some(failed);
    }
    match (check_fence(root, job, secrets).await, outage) {
        (Ok(Some(marker)), _) => Standing::Superseded(marker),
        (_, Some(failed)) => Standing::Failed(failed),
        (Ok(None), None) => member_fault.map_or(Standing::Current, Standing::Unconfirmed),
        (Err(failed), None) => Standing::Unconfirmed(failed.to_string()),
    }
}

/// Returns a reason if the member on this host may have been removed. Only a member with quorum
/// completes a linearizable read.
async fn check_local_member(root: &Root, job: &Job) -> Option<String> {
    let mut query = source::request(job).members.remove(job.node.as_str()).unwrap_or_default();
    // The advertised name of a replaced host may lead to its successor.
    let configuration = bounded::text(&root.at(&job.configuration_file)).unwrap_or_default();
    if let Some(placed) = member::placed(&configuration) {
        query.endpoint = placed.endpoint;
    }
    let fact = observe::member(root, &query).await;
    let why = || format!("member {} is down, has no quorum or was removed", job.node);
    (!fact.linearizable).then(why)
}

/// Whether an apply has started this run, which shows that the host is one of the nodes.
fn is_applying(root: &Root, job: &Job) -> bool {
    lock::all(root).iter().any(|(name, _)| *name == owner(job))
}

fn ca_marker(root: &Root, job: &Job) -> Result<CaMarker, Failed> {
    let owner = owner(job);
    let place = root.at(&job_file(&job.name));
    let id = Ledger::current(root)?.owners.get(&owner).map(|entry| entry.id.clone());
    let id =
        id.ok_or_else(|| Failed::invalid(&owner, format!("the ledger does not list {owner}")))?;
    let file = place.metadata().map_err(|error| Failed::io("reading", &place, &error))?;
    let record = bounded::text(&root.at(&Generation::path(&owner)));
    let generation = Generation::number_in(record.as_deref(), &id);
    Ok(CaMarker { id, generation, installed_s: file.mtime() })
}

/// Returns the location of a marker that supersedes this history. If there is none, creates this
/// history's own marker unless it exists.
async fn check_fence(root: &Root, job: &Job, secrets: &Secrets) -> Result<Option<String>, Failed> {
    let Some(bucket) = open(job, secrets.writing.as_ref()).await.map_err(store_failure)? else {
        return Ok(None);
    };
    let list = async |prefix: String| bucket.list(&prefix).await.map_err(store_failure);
    let mut folder = job.folder();
    let history = job.cluster_identity();
    let (fence, own) = if job.ca_directory.is_some() {
        folder += &CaMarker::prefix(job);
        // List the markers before reading this host's own, so that an apply that ends in between
        // cannot supersede its own hosts.
        let listed = list(folder.clone()).await?;
        let own = ca_marker(root, job)?;
        (own.fence(&listed, is_applying(root, job)), own.name())
    } else {
        (history.fence(&list(folder.clone() + &history.marker_prefix()).await?), history.marker())
    };
    match fence {
        Fence::Current => Ok(None),
        Fence::Superseded(marker) => Ok(Some(format!("s3://{}/{folder}{marker}", bucket.name()))),
        Fence::Unmarked => {
            let created = bucket.create(&(folder + &own), Vec::new()).await;
            created.map(|_| None).map_err(store_failure)
        }
    }
}

/// The failure of a run whose history has ended.
pub(super) fn superseded_failure(job: &Job, marker: &str) -> Failed {
    if job.ca_directory.is_some() {
        let message = format!(
            "this host has missed an apply of backup schedule {}, so it is superseded and uploads \
             nothing, as {marker} shows",
            job.name
        );
        return Failed::new(Kind::Conflict, job.cluster.as_str(), message).hint(
            "If this host was replaced, erase its disk, which has the CA's keys. Otherwise apply. \
             If this persists, the marker is from another or a newer state: stop the hosts of that \
             state, and delete the objects in the marker's folder.",
        );
    }
    let message = format!(
        "cluster {} was recovered elsewhere, so this one is superseded and uploads nothing, as \
         {marker} shows",
        job.cluster
    );
    Failed::new(Kind::Conflict, job.cluster.as_str(), message).hint(
        "If this is an old host, power it off. If clients use this cluster and not the recovered \
         one, follow \"Abandon a recovery\" in the guide \"After a recovery\": remove that \
         cluster from its hosts, and delete that object. Uploads then resume.",
    )
}
