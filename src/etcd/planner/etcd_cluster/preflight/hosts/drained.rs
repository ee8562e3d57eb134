//! Hosts that `etcd-node drain` has taken out of service (ADR 43).

use model::{Path, Problems};

use crate::etcd_cluster::{names, preflight::View, state::cluster::ClusterState};

/// One error for each drained host. A refresh reports them as warnings, because the drain may end
/// before the apply.
pub(crate) fn errors(state: &ClusterState<'_>) -> Problems {
    let (desired, mut problems) = (state.desired, Problems::new());
    for key in state.nodes().filter(|key| state.is_drained(key)) {
        problems
            .error(
                Path::NONE,
                format!("Cluster {}: {} is drained", desired.name, desired.nodes[key].host),
                "Until the drain has ended, an apply that changes the cluster fails before its \
                 first step, even one that removes this host.",
            )
            .hint(format!("A reboot or `sudo {}` on that host ends it.", names::RESUME_COMMAND));
    }
    problems
}

pub(crate) fn refuse(_: &View, state: &ClusterState<'_>, problems: &mut Problems) {
    problems.extend(errors(state));
}
