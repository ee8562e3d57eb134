//! Remembers the clusters that this run creates without data. No client can be using one yet.

use model::Value;
use runtime::values::text;

use crate::context::{Context, When};

/// Records a planned creation, unless it continues a cluster that has clients.
pub(super) fn note(context: &Context, planned: &Value) {
    let is_unset =
        |name: &str| planned.get(name).is_null() || planned.get(name).as_bool() == Some(false);
    if let Some(name) = text(planned, "name")
        && ["restore", "take_over", "join_endpoints"]
            .into_iter()
            .all(is_unset)
    {
        context.names.take(When::Planned, &claim(&name), [""]);
    }
}

/// Whether the `cluster` argument of another resource refers to such a cluster. Core plans that resource again during the
/// apply, when the cluster already has its ID.
pub(crate) fn is_unused(context: &Context, cluster: &Value) -> bool {
    text(cluster, "name").is_some_and(|name| {
        let is_created = context
            .names
            .has(When::Created, &format!("etcd_cluster/{name}"));
        context.names.has(When::Planned, &claim(&name))
            && (cluster.get("id").is_unknown() || is_created)
    })
}

fn claim(name: &str) -> String {
    format!("empty cluster {name}")
}
