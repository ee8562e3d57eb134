//! Remembers the clusters that this run creates without data. No client can be using one yet.

use model::Attr;
use planner::{config::cluster_handle::ClusterHandle, etcd_cluster::Config};

use crate::context::{Context, When};

/// Records a planned creation, unless it continues a cluster that has clients.
pub(super) fn note(context: &Context, planned: &Config) {
    if let Some(name) = planned.common.name.known()
        && planned.restore.is_null()
        && planned.join_endpoints.is_null()
        && matches!(planned.take_over, Attr::Null | Attr::Known(false))
    {
        context.names.reserve(When::Planned, &marker_name(name), [""]);
    }
}

/// Whether the `cluster` argument of another resource refers to a cluster that this run creates
/// without data. Core plans that resource again during the apply, when the cluster already has its
/// ID.
pub(crate) fn is_unused(context: &Context, cluster: &ClusterHandle) -> bool {
    cluster.name.known().is_some_and(|name| {
        let is_created = context.names.has(When::Created, &format!("etcd_cluster/{name}"));
        context.names.has(When::Planned, &marker_name(name))
            && (cluster.id.is_unknown() || is_created)
    })
}

fn marker_name(name: &str) -> String {
    format!("empty cluster {name}")
}
