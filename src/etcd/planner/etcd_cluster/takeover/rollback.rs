//! Tells the destroy that rolls back a takeover from the one that deletes the cluster.
//!
//! Both are the same command. For example, a changed option converges an adopted cluster, and a
//! week later an operator follows the steps of a rollback, which now stop every member.

use model::Diagnostics;

use crate::etcd_cluster::{
    spec::{config::Config, trust::Trust},
    state::cluster::ClusterState,
};

/// Checks a planned destroy.
pub(crate) fn check_destroy(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let name = &desired.name;
    let summary = format!("This destroy stops cluster {name}");
    if desired.migration.joins() && !desired.is_migrating() {
        let cause = "The old members have been removed, so the migration cannot be rolled back.";
        diagnostics.warning(Config::CLIENTS_MOVED, summary, cause);
        return;
    }
    let has_converged = |key| {
        let manifest = state.manifest(key);
        manifest.is_some_and(|manifest| manifest.origin.is_none_or(|origin| !origin.is_untouched))
    };
    if desired.trust != Trust::PreviousTool || !state.nodes().any(has_converged) {
        return;
    }
    let cause = "Its members have converged, so a destroy does not return them to the previous \
                 tool.";
    // The apply that sets `converge` needs every member.
    if desired.adoption.converges || !state.nodes().all(|key| state.is_healthy(key)) {
        diagnostics.warning(Config::CONVERGE, summary, cause);
    } else {
        diagnostics
            .error(Config::CONVERGE, summary, format!("{cause} Nothing was changed."))
            .hint("To delete the cluster, set converge = \"now\", apply, and destroy it again.");
    }
}
