//! Remembers the clusters that this run restores from a backup. The users and roles in it are unknown at plan time.

use model::Value;
use runtime::values::text;

use crate::context::{Context, When};

pub(super) fn note(context: &Context, config: &Value) {
    if let Some(name) = text(config, "name").filter(|_| !config.get("restore").is_null()) {
        context.names.take(When::Planned, &claim(&name), [""]);
    }
}

/// Whether the `cluster` argument of another resource refers to such a cluster.
pub(crate) fn is_restored(context: &Context, cluster: &Value) -> bool {
    text(cluster, "name").is_some_and(|name| context.names.has(When::Planned, &claim(&name)))
}

fn claim(name: &str) -> String {
    format!("restored cluster {name}")
}
