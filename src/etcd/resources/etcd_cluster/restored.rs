//! Remembers the clusters that this run restores from a backup. The users and roles in it are
//! unknown at plan time.

use planner::{config::cluster_handle::ClusterHandle, etcd_cluster::Config, name::Name};

use crate::context::{Context, When};

pub(super) fn note(context: &Context, config: &Config) {
    if let Some(name) = config.common.name.known()
        && !config.restore.is_null()
    {
        context.names.reserve(When::Planned, &marker_name(name), [""]);
    }
}

/// Whether the `cluster` argument of another resource refers to a cluster that this run restores.
pub(crate) fn is_restored(context: &Context, cluster: &ClusterHandle) -> bool {
    cluster.name.known().is_some_and(|name| context.names.has(When::Planned, &marker_name(name)))
}

/// Notes that the plan has warned that the saved users and roles of this cluster are unusable.
pub(super) fn note_lost_rules(context: &Context, name: &Name) {
    context.names.reserve(When::Planned, &format!("lost rules {name}"), [""]);
}

pub(super) fn are_lost_rules_announced(context: &Context, name: &Name) -> bool {
    context.names.has(When::Planned, &format!("lost rules {name}"))
}

fn marker_name(name: &str) -> String {
    format!("restored cluster {name}")
}
