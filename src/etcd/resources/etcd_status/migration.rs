//! Observes the old members of a migration by joining, as a refresh does. They vote, so the fault
//! tolerance depends on them.

use std::collections::BTreeMap;

use futures::future::join_all;
use planner::{etcd_status::Dependent, lifecycle::read_only, observation::observed::Observed};

use super::{
    access::{HostAccess, HostResults},
    resource::{Desired, Resource},
};
use crate::etcd_cluster::{old_member_requests, store_old_members};

/// If the read-only login cannot query them, returns that problem with the cluster's ID.
pub(super) async fn add_old_members(
    access: &HostAccess,
    ledgers: &HostResults,
    resource: &Resource,
    observed: &mut Observed,
) -> Option<(String, Dependent)> {
    let Desired::Cluster(desired) = &resource.desired else { return None };
    let mut calls = Vec::new();
    for (key, request) in old_member_requests(desired, observed) {
        if let Ok(target) = access.reachable_target(&resource.nodes[key.as_str()], ledgers) {
            calls.push(async move { (key, access.observe(&target, request).await) });
        }
    }
    let mut unreported = BTreeMap::new();
    for (key, result) in join_all(calls).await {
        match result {
            Ok(response) => store_old_members(desired, observed, key, response),
            Err(error) if error.is_read_only_failure => {
                unreported.insert(key.clone(), error.reason);
            }
            // The old members are then not known to be healthy.
            Err(_) => {}
        }
    }
    let problem = read_only::unknown(&unreported, |key| &resource.nodes[key.as_str()].host)?;
    let problems = vec![problem.prefixed("old members")];
    Some((desired.id.clone(), Dependent { problems, ..Dependent::default() }))
}
