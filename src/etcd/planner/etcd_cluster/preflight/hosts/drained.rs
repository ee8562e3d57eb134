//! Hosts that `etcd-node drain` has taken out of service (ADR 43).

use model::{Diagnostics, Severity};

use crate::{
    etcd_cluster::{names, preflight::View, state::cluster::ClusterState},
    lifecycle::{on_hosts::OnHostsExt as _, timer_helper::is_only_step},
    problem::{Action, Problem, ProblemKind},
};

/// One problem for each drained host. A refresh only warns about them, because the drain may end
/// before the apply.
pub(crate) fn problems(state: &ClusterState<'_>) -> Vec<Problem> {
    let problem = |key| {
        let host = &state.desired.nodes[key].host;
        Problem::new(ProblemKind::Drained, format!("{host} is drained"))
            .detail(
                "Until the drain has ended, an apply that changes the cluster fails before its \
                 first step, even one that removes this host.",
            )
            .hint(format!(
                "A reboot or `sudo {} resume` on that host ends it.",
                names::TIMER_HELPER
            ))
            .action(Action::Resume(host.clone()))
    };
    state.nodes().filter(|key| state.is_drained(key)).map(problem).collect()
}

/// Refuses a change while a host is drained. An update of the timers' helper takes no lock and
/// restarts nothing, so it may proceed.
pub(crate) fn refuse(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if !is_only_step(view) {
        let mut drains = state.desired.warnings(problems(state));
        drains.set_severity(Severity::Error);
        diagnostics.extend(drains);
    }
}
