//! The way from the certificates of an older tool to those of the cluster's CA, stage by stage.

use futures::future::try_join_all;
use planner::etcd_cluster::{self as cluster, Desired};

use super::{other_ca::ensure, stages::Stages};
use crate::{
    executor::{Error, Limits},
    on_hosts::{Job, Ran},
};

/// Takes the cluster through all stages. The last one begins when every member shows the new certificates.
pub(super) async fn go_on(job: Job<'_, Desired>, limits: Limits) -> Ran {
    let mut way = Stages::new(&job, limits);
    for stage in cluster::stages_to_issuer(job.desired, &way.seen) {
        let is_last = stage.trust == job.desired.trust;
        if is_last && cluster::stages_to_issuer(job.desired, &way.seen).len() > 1 {
            let why = "not all members were seen to show new certificates, and the former are refused next";
            return way.stop(Error::Blocked(vec![why.to_owned()]));
        }
        if let Err(ended) = way.take(&stage).await {
            return ended;
        }
    }
    let keys = job.target.hosts.keys();
    let cleaned = keys.map(|key| ensure(&job, key, cluster::kept_before(job.desired, key)));
    let cleaned = try_join_all(cleaned).await.map(|_| ());
    way.end(cleaned)
}
