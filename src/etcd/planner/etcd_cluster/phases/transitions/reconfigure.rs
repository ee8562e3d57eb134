//! Any other change, and a creation: the phases run once for each etcd version on the way.

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::{
            members::remove_members::with_former_health,
            transitions::{
                change_version,
                renew_certificates::{renewing, verification},
                rotate_ca::clean_up,
                stage::{Halt, Progress, Stage, Transition},
            },
        },
        state::cluster::ClusterState,
    },
    lifecycle::on_hosts::View,
};

pub(crate) const TRANSITION: Transition = Transition { applies: |_| true, stages };

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(progress: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let desired = &target(progress.view, state);
    let mut stages = vec![Stage::decide(change_version::stages, desired)];
    stages.extend(verification(desired));
    if desired.change.has_new_roots {
        stages.push(Stage::decide(update_links, desired));
    }
    Ok(stages)
}

/// The desired cluster, with its former members and the certificates to replace.
pub(crate) fn target(view: &View<Desired>, state: &ClusterState<'_>) -> Desired {
    with_former_health(renewing(state), &view.known)
}

/// Points the links to the new roots. They must change together with the state, so nothing is
/// updated while a host is unreachable.
fn update_links(progress: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    if state.nodes().any(|key| state.host(key).is_none()) {
        return Ok(Vec::new());
    }
    clean_up(progress, state)
}
