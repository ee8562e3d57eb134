//! Updates peer URLs in the member list.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Obstacle},
        findings::Remedy,
        phases::draft::Draft,
        state::{cluster::ClusterState, network::peer_urls::update, permission::denied},
        step::Step,
    },
    name::NodeKey,
};

/// A member that also needs a restart is updated right before it, by `rolling_restart`.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    for key in findings.nodes_with(Remedy::Update).filter(|key| !findings.needs_restart(key)) {
        match peer_url_update(state, key) {
            Ok(Some(step)) => plan.push_once(step),
            Ok(None) => {}
            Err(blocker) => plan.block(blocker),
        }
    }
}

/// The step that corrects a member's peer URL if it differs, or why that is not possible.
pub(crate) fn peer_url_update(
    state: &ClusterState<'_>,
    key: &NodeKey,
) -> Result<Option<Step>, Blocker> {
    let desired = state.desired;
    let blocker = |why| Blocker::CannotUpdatePeerUrl { node: Location::of(desired, key), why };
    let url = desired.peer_url(&desired.nodes[key]);
    let moves = desired.change.former_places.get(key).is_some_and(|was| was.peer_url != url);
    if moves && state.is_healthy(key) && state.members().is_none() {
        return Err(blocker(Obstacle::NoMemberList));
    }
    match (update(state, key), denied(state)) {
        (Some(_), Some([why, commands])) => Err(blocker(Obstacle::Denied { why, commands })),
        (step, _) => Ok(step),
    }
}
