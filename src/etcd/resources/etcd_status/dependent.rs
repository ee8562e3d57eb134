//! Completes the status of what belongs to a cluster with calls that follow the observation.

use host::{
    Node,
    proto::{ListBackupsRequest, ReadRbacRequest},
    rpc,
};
use planner::{
    etcd_backup_schedule, etcd_cluster, etcd_rbac,
    etcd_status::Dependent,
    observation::{facts::Authentication, observed::Observed},
};

use super::{
    access::HostAccess,
    resource::{Depth, Resource},
};
use crate::etcd_rbac::rules;

/// The listing includes other schedules, which may run every minute for a week in between.
const LISTED_BACKUPS: u32 = 12_000;

/// Only commands send a request to the bucket, and no plan does.
pub(super) async fn schedule(
    access: &HostAccess,
    (resource, observed): &(Resource, Observed),
    desired: &etcd_backup_schedule::Desired,
    depth: Depth<'_>,
) -> Dependent {
    let lacks_record = desired.nodes.keys().any(|key| observed.host(key).is_none());
    let is_needed =
        depth.diagnoses(&desired.cluster.name) || (depth == Depth::StatusCommand && lacks_record);
    let lists_bucket = is_needed && desired.is_enabled && desired.s3.is_some();
    let schedule = desired.name.to_string();
    let request = &ListBackupsRequest {
        schedule,
        in_bucket: true,
        limit: LISTED_BACKUPS,
        windows_period_s: None,
    };
    let has_schedule = |key: &&_| observed.host(key).is_some_and(|host| host.owner.is_some());
    let keys = desired.nodes.keys().filter(|key| lists_bucket && has_schedule(key));
    let list = |node: Node| async move {
        node.call("ListBackups", rpc!(list_backups, request.clone())).await
    };
    let calls = keys.map(|key| (&resource.nodes[key.as_str()], list));
    let calls = calls.collect();
    let listing = access
        .call_any(calls)
        .await
        .map(|response| Ok(response?.latest.into_iter().map(|backup| backup.path).collect()));
    Dependent::backup_schedule(desired, observed, listing.as_ref())
}

/// `None` if the cluster is not known to have users. `configured` is its `etcd_rbac`, if a given
/// state has one.
pub(super) async fn users(
    access: &HostAccess,
    (resource, observed): &(Resource, Observed),
    cluster: &etcd_cluster::Desired,
    configured: Option<&etcd_rbac::Desired>,
) -> Option<Dependent> {
    let any_member_has = |state| {
        let mut members = observed.hosts.values().filter_map(|host| host.known()?.etcd.as_ref());
        members.any(|etcd| etcd.authentication == state)
    };
    if configured.is_none() && !any_member_has(Authentication::Disabled) {
        return any_member_has(Authentication::Enabled).then(|| Dependent::users(None, None));
    }
    let calls = cluster.nodes.keys().filter(|key| observed.is_healthy(key)).map(|key| {
        let request =
            ReadRbacRequest { etcd: resource.request(key, Depth::Status).etcd.into_iter().next() };
        let read = |node: Node| async move { node.read_rbac(access.timeout, request).await };
        (&resource.nodes[key.as_str()], read)
    });
    let calls = calls.collect();
    let response = access.call_any(calls).await;
    Some(Dependent::users(configured, response.map(|response| response.map(rules))))
}
