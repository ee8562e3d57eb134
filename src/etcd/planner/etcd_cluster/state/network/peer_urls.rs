//! Members whose peer URL or names differ from the configured ones.

use formats::endpoint::Endpoint;

use crate::{
    etcd_cluster::{
        state::{cluster::ClusterState, inputs::membership::Standing},
        step::Step,
    },
    name::NodeKey,
    observation::facts::MemberFact,
};

/// Whether a member's names or addresses differ from the configured ones. Its certificates are
/// replaced immediately before its restart. If all were replaced at once, members would reject any
/// peer that reconnects, and clients any member that has not restarted yet.
pub(crate) fn is_renamed(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    fn host(urls: &str) -> Option<(&str, &str)> {
        Endpoint::split(urls.split(',').next()?).map(|url| (url.scheme, url.host))
    }
    let desired = state.desired;
    let node = &desired.nodes[key];
    let differs = |option, configured: &str| {
        let is = state.written(key, option);
        is.is_some_and(|is| host(is) != host(configured))
    };
    let own = desired.peer_url_at(&node.address.to_string());
    differs("listen-peer-urls", &own)
        || differs("initial-advertise-peer-urls", &desired.peer_url(node))
        || differs("advertise-client-urls", &desired.client_url(node))
}

/// Whether the machine of a node no longer has the address at which its member listened before this
/// change.
pub(crate) fn has_lost_address(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let both = state.host(key).zip(state.desired.change.former_places.get(key));
    both.is_some_and(|(host, former)| host.lacks_address(former.listener.ip()))
}

/// Whether a member must start at its previous address: its peers expect it there, and the member
/// list cannot change without quorum.
pub(crate) fn must_start_at_old_address(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let desired = state.desired;
    let url = desired.peer_url(&desired.nodes[key]);
    let was = state.written(key, "initial-advertise-peer-urls");
    desired.nodes.len() > 1
        && state.members().is_none()
        && desired.change.former_places.contains_key(key)
        && was.is_some_and(|was| was != url)
        && !state.is_recorded_peer_url(key, &url)
}

/// The entry of a voter whose peer URL differs from the configured one. A learner rejoins instead,
/// because updating its URL clears the learner flag before etcd 3.5.31 and 3.6.12.
pub(crate) fn outdated<'a>(state: &'a ClusterState<'_>, key: &NodeKey) -> Option<&'a MemberFact> {
    let url = state.desired.peer_url(&state.desired.nodes[key]);
    match state.standing(key) {
        Standing::Voter(member) if member.peer_urls != [url] => Some(member),
        _ => None,
    }
}

/// The step that updates an outdated peer URL.
pub(crate) fn update(state: &ClusterState<'_>, key: &NodeKey) -> Option<Step> {
    let member = outdated(state, key)?;
    Some(Step::UpdateMember {
        node: key.clone(),
        member_id: Some(member.id),
        peer_url: state.desired.peer_url(&state.desired.nodes[key]),
    })
}
