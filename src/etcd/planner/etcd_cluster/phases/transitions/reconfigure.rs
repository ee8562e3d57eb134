//! Any other change, and a creation: the phases run once for each etcd version on the way.

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::{
            remove_members::with_former_health,
            transitions::{
                change_version,
                renew_certificates::{renewing, verification},
                rotate_ca::clean_up,
                stage::{Halt, Progress, Stage, Transition},
            },
        },
    },
    lifecycle::on_hosts::View,
    observation::observed::Observed,
};

pub(crate) const TRANSITION: Transition = Transition {
    applies: |_| true,
    stages,
};

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    let desired = &target(progress.view, desired, progress.observed);
    let mut stages = vec![Stage::decide(change_version::stages, desired)];
    stages.extend(verification(desired));
    if desired.change.has_new_roots {
        stages.push(Stage::decide(update_links, desired));
    }
    Ok(stages)
}

/// The desired cluster, with its former members and the certificates to replace.
pub(crate) fn target(view: &View<Desired>, desired: &Desired, observed: &Observed) -> Desired {
    with_former_health(renewing(desired, observed), &view.known)
}

/// Links switch to the new roots only when the state does, so not while a host is unreachable.
fn update_links(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    if desired
        .nodes
        .keys()
        .any(|key| progress.observed.host(key).is_none())
    {
        return Ok(Vec::new());
    }
    clean_up(progress, desired)
}
