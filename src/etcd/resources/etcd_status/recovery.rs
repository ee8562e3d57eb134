//! What `doctor` reads about a cluster that may need a recovery. It changes nothing.

use futures::future::join_all;
use host::{Node, rpc};
use planner::{
    backup::BucketCopy,
    etcd_backup_schedule, etcd_cluster,
    observation::{facts::Fact, observed::Observed},
};

use super::{access::HostAccess, resource::Resource};
use crate::remote::copies::{self, Buckets};

/// The facts of a cluster, with the copies of its data on each host.
pub(super) async fn with_copies(
    access: &HostAccess,
    (resource, observed): &(Resource, Observed),
    desired: &etcd_cluster::Desired,
) -> Observed {
    let reads = desired.nodes.keys().filter(|key| observed.host(key).is_some()).map(|key| {
        let request = copies::request(desired, observed, key, Buckets::Listed);
        let read = |node: Node| async move {
            node.call_within(copies::TIMEOUT, "ReadCopies", rpc!(read_copies, request.clone()))
                .await
        };
        async move { (key, access.call_any(vec![(&resource.nodes[key.as_str()], read)]).await) }
    });
    let mut completed = observed.clone();
    for (key, response) in join_all(reads).await {
        if let Some(Ok(response)) = response
            && let Some(Fact::Known(host)) = completed.hosts.get_mut(key)
        {
            host.copies = Some(copies::fact(response));
        }
    }
    completed
}

/// Lists a schedule's bucket with the controller's credentials, unless a host could read all of it.
pub(super) async fn bucket(
    schedule: &etcd_backup_schedule::Desired,
    observed: &Observed,
) -> Option<BucketCopy> {
    let s3 = schedule.s3.as_ref()?;
    let hosts = observed.hosts.values().filter_map(Fact::known);
    let mut reported = hosts.flat_map(|host| &host.copies).flat_map(|copies| &copies.buckets);
    let is_same = |other: &BucketCopy| {
        (&other.s3.endpoint, &other.s3.bucket, &other.s3.prefix)
            == (&s3.endpoint, &s3.bucket, &s3.prefix)
    };
    let point = match reported.find(|other| is_same(other) && other.is_complete()) {
        Some(complete) => complete.point.clone(),
        None => store::newest_point(s3, None, &schedule.cluster.name, &schedule.cluster.id).await,
    };
    Some(BucketCopy::new(s3, &schedule.encryption, point))
}
