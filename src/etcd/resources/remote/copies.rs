//! Reads the copies of a cluster's data that a host has or can see.

use std::time::Duration;

use futures::future::join_all;
use host::{
    proto::{ReadCopiesRequest, ReadCopiesResponse},
    rpc,
};
use planner::{
    etcd_cluster::Desired,
    name::NodeKey,
    observation::{
        facts::{CopiesFact, DatabaseFact, Fact},
        observed::Observed,
    },
};

use super::hosts::Hosts;

/// The helper gives up on a bucket sooner.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the hosts also list the buckets of their schedules.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Buckets {
    Listed,
    Skipped,
}

pub(crate) fn request(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    buckets: Buckets,
) -> ReadCopiesRequest {
    ReadCopiesRequest {
        data_path: observed.located(desired, key).paths(key).data,
        cluster_id: if buckets == Buckets::Listed { desired.id.clone() } else { String::new() },
    }
}

pub(crate) fn fact(response: ReadCopiesResponse) -> CopiesFact {
    let databases = response.databases.into_iter().map(|database| DatabaseFact {
        path: database.path,
        error: database.error,
        revision: database.revision,
        raft_index: database.raft_index,
        size_bytes: database.size_bytes,
        peer_urls: database.peer_urls,
        member_ids: database.member_ids.into_iter().collect(),
        modified_ms: Some(database.modified_ms).filter(|at_ms| *at_ms != 0),
        log_error: database.log_error,
    });
    let buckets = response.buckets.iter().filter_map(|text| serde_json::from_str(text).ok());
    CopiesFact {
        databases: databases.collect(),
        buckets: buckets.collect(),
        member_revision: None,
        revoked: response
            .has_revocation_list
            .then(|| formats::pki::revocation::from_wire(&response.revoked)),
        has_built_data: response.has_built_data,
    }
}

/// Adds the copies to the facts of each observed host. After a failure, and with the read-only
/// login, they stay unknown.
pub(crate) async fn add(
    hosts: &Hosts,
    desired: &Desired,
    observed: &mut Observed,
    buckets: Buckets,
) {
    let can_read =
        |key: &&NodeKey| observed.host(key).is_some() && !hosts.target(key).profile.is_read_only;
    let reads = desired.nodes.keys().filter(can_read).map(|key| {
        let request = request(desired, observed, key, buckets);
        let read = hosts.call(key, "ReadCopies", rpc!(read_copies, request));
        async move { (key, tokio::time::timeout(TIMEOUT, read).await) }
    });
    let reads: Vec<_> = reads.collect();
    for (key, response) in join_all(reads).await {
        if let Ok(Ok(response)) = response
            && let Some(Fact::Known(host)) = observed.hosts.get_mut(key)
        {
            let member_revision =
                host.etcd.as_ref().and_then(|member| member.revision.observed().copied());
            host.copies = Some(CopiesFact { member_revision, ..fact(response) });
        }
    }
}
