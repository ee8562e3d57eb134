//! Hosts that `etcd-node drain` has taken out of service (ADR 43).

use model::{Path, Problems};

use crate::{
    etcd_cluster::{names, preflight::View, state::cluster::ClusterState},
    lifecycle::timer_helper::is_only_step,
};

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
            .hint(format!(
                "A reboot or `sudo {} resume` on that host ends it.",
                names::TIMER_HELPER
            ));
    }
    problems
}

/// An update of the timers' helper takes no lock and restarts nothing, so it may proceed.
pub(crate) fn refuse(view: &View, state: &ClusterState<'_>, problems: &mut Problems) {
    if !is_only_step(view) {
        problems.extend(errors(state));
    }
}
