//! The way from one CA to another, stage by stage.

use futures::future::try_join_all;
use planner::{
    etcd_cluster::{self as cluster, Desired, Observed, Overlap},
    item::Item,
    name::NodeKey,
};

use super::{LOOK, signing::are_shown, stages::Stages};
use crate::{
    certify, common,
    etcd_cluster::observe,
    executor::{Error, Limits},
    on_hosts::{Job, Ran},
    report::HostError,
};

/// Takes the cluster through all stages. Each begins when every member has come to the end of the one before.
pub(super) async fn go_to(job: Job<'_, Desired>, limits: Limits) -> Ran {
    let mut way = Stages::new(&job, limits);
    let first = cluster::stages(job.desired, &way.seen).swap_remove(0);
    if let Some(overlap) = &first.overlap {
        if let Err(error) = trust_both(&job, &way.seen, overlap).await {
            return way.stop(Error::Observe(error));
        }
        // A client trusting both CAs can ask every member how it is, and what stages there are depends on that.
        let (facts, _) = observe::all(&job.target.hosts, &first, LOOK, false).await;
        way.seen = Observed::of(facts);
        if let Some(refusal) = cluster::serves_unseen(&first, &way.seen) {
            return way.stop(Error::Observe(refusal.into()));
        }
    }
    let stages = cluster::stages(job.desired, &way.seen);
    for (place, stage) in stages.iter().enumerate() {
        let is_ready = place == 0 || cluster::stages(job.desired, &way.seen).len() < stages.len();
        if !is_ready && place == stages.len() - 2 {
            let why = "not all members were seen to trust both CAs, and none gets a new certificate before";
            return way.stop(Error::Blocked(vec![why.to_owned()]));
        }
        // A host may be back since the stage before.
        if let Some(overlap) = stage.overlap.as_ref().filter(|_| place > 0)
            && let Err(error) = trust_both(&job, &way.seen, overlap).await
        {
            return way.stop(Error::Observe(error));
        }
        if let Err(ended) = way.take(stage).await {
            return ended;
        }
        // Before any member stops trusting the former CA.
        if stage.issuer == job.desired.issuer
            && let Err(error) = are_shown(&job.target.hosts, stage, &way.seen).await
        {
            return way.stop(Error::Observe(error));
        }
    }
    let cleaned = clean(&job, &way.seen).await;
    way.end(cleaned)
}

/// Nodes whose hosts answer.
fn answering<'a>(
    job: &'a Job<'_, Desired>,
    seen: &'a Observed,
) -> impl Iterator<Item = &'a NodeKey> {
    let keys = job.target.hosts.keys();
    keys.filter(|key| seen.host(key).is_some())
}

/// Writes the roots of both CAs to all hosts that answer. That of the former is on the hosts of the members: it may be lost.
async fn trust_both(
    job: &Job<'_, Desired>,
    seen: &Observed,
    overlap: &Overlap,
) -> Result<(), HostError> {
    let hosts = &job.target.hosts;
    let mut former = None;
    for key in answering(job, seen) {
        former = certify::known_root(hosts, &overlap.former, key).await;
        if former.is_some() {
            break;
        }
    }
    let former = former.ok_or_else(|| HostError::Refused {
        why: format!(
            "no host has the root certificate of {}",
            overlap.former.name
        ),
        hint: format!(
            "put {} back on one of them, from any client of the cluster.",
            overlap.former.root_path()
        ),
    })?;
    let next = certify::root(hosts, &job.target.ca, &overlap.next).await?;
    let items = [overlap.file(&former, &next)];
    let written = answering(job, seen).map(|key| ensure(job, key, items.to_vec()));
    try_join_all(written).await.map(|_| ())
}

/// Points the links of people to the root that counts, and takes away what is no longer needed.
pub(super) async fn clean(job: &Job<'_, Desired>, seen: &Observed) -> Result<(), HostError> {
    let links = |key: &NodeKey| {
        // Links do not need the text of the root.
        let items = cluster::prepared(job.desired, key, "");
        items
            .into_iter()
            .filter(|item| matches!(item, Item::Link { .. }))
    };
    let left = cluster::left_behind(job.desired);
    let keys = answering(job, seen);
    try_join_all(keys.map(|key| ensure(job, key, links(key).chain(left.clone()).collect())))
        .await
        .map(|_| ())
}

pub(super) async fn ensure(
    job: &Job<'_, Desired>,
    key: &NodeKey,
    items: Vec<Item>,
) -> Result<(), HostError> {
    let request = host::proto::EnsureRequest {
        owner: cluster::names::owner(&job.desired.name),
        id: job.desired.id.clone(),
        items: common::items(items),
        ..host::proto::EnsureRequest::default()
    };
    common::ensure(&job.target.hosts, key, request)
        .await
        .map(|_| ())
}
