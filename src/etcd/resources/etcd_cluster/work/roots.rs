//! The files with the members' trusted root certificates.

use futures::future::try_join_all;
use planner::{
    etcd_cluster::{Observed, change::Overlap},
    host::item::Item,
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use crate::{etcd_cluster::EtcdCluster, on_hosts::Job, pki::issuance, remote::requests};

/// The nodes whose hosts are reachable.
fn reachable_nodes<'a>(
    job: &'a Job<'_, EtcdCluster>,
    observed: &'a Observed,
) -> impl Iterator<Item = &'a NodeKey> {
    let keys = job.target.hosts.keys();
    keys.filter(|key| observed.host(key).is_some())
}

/// Writes the roots of both CAs to all reachable hosts. The old root is read from the members'
/// hosts, because its CA may be lost.
pub(super) async fn install_both(
    job: &Job<'_, EtcdCluster>,
    observed: &Observed,
    overlap: &Overlap,
) -> Result<(), HostError> {
    let hosts = &job.target.hosts;
    let mut former = None;
    for key in reachable_nodes(job, observed) {
        former = issuance::known_root(hosts, &overlap.former, key).await;
        if former.is_some() {
            break;
        }
    }
    let former = former.ok_or_else(|| {
        HostError::refused(
            format!("no host has the root certificate of {}", overlap.former.name),
            format!(
                "copy {} to one of the hosts from any client of the cluster.",
                overlap.former.root_path()
            ),
        )
    })?;
    let next = issuance::root(hosts, &job.target.ca, &overlap.next).await?;
    let items = [overlap.file(&former, &next)];
    let written = reachable_nodes(job, observed).map(|key| ensure(job, key, items.to_vec()));
    try_join_all(written).await.map(|_| ())
}

pub(super) async fn ensure(
    job: &Job<'_, EtcdCluster>,
    key: &NodeKey,
    items: Vec<Item>,
) -> Result<(), HostError> {
    let request = requests::ensure_request(job.desired, items, None);
    requests::ensure(&job.target.hosts, key, request).await.map(|_| ())
}
