//! Members that an interrupted apply added, and whose nodes were then removed from the
//! configuration.
//!
//! Before a new node joins, the other hosts record its peer URL, which distinguishes its member
//! from one that an operator added. They do the same before a peer URL changes, because the state
//! does not have the new URL either. Removals are recorded too, which distinguishes an interrupted
//! scale-down from a split brain.

use std::collections::BTreeSet;

use formats::endpoint::Endpoint;

use crate::{
    config::address,
    etcd_cluster::{
        change::{Desired, former::Former},
        state::{cluster::ClusterState, inputs::manifest::Manifest},
        step::Step,
    },
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// The manifests that healthy members' hosts record before `step`, if it adds a node that `is_new`,
/// changes a peer URL, removes a node, or adds a removed node again.
pub fn manifests_before_step<'a>(
    step: &Step,
    desired: &'a Desired,
    observed: &Observed,
    is_new: impl Fn(&NodeKey) -> bool,
) -> Vec<(&'a NodeKey, Manifest)> {
    let entering = match step {
        Step::AddLearner { node }
            if is_new(node) || desired.change.former_places.contains_key(node) =>
        {
            Some(node)
        }
        Step::UpdateMember { node, .. } => Some(node),
        Step::AddLearner { .. } | Step::RetireMember { .. } => None,
        _ => return Vec::new(),
    };
    let listed = observed.members().unwrap_or_default();
    let is_listed = |url: &String| listed.iter().any(|member| member.peer_urls.contains(url));
    let extended = |key| {
        let mut manifest = observed.manifest(key)?;
        let before = manifest.removed.clone();
        manifest.removed.retain(|url| !is_listed(url));
        match step {
            Step::RetireMember { node, member_id, .. } if !desired.nodes.contains_key(node) => {
                let leaving = listed.iter().filter(|member| member.id == *member_id);
                manifest.removed.extend(leaving.flat_map(|member| member.peer_urls.clone()));
            }
            Step::AddLearner { node } => {
                manifest.removed.remove(&desired.peer_url(&desired.nodes[node]));
            }
            _ => {}
        }
        if let Some(node) = entering {
            let urls = if is_new(node) { &mut manifest.added } else { &mut manifest.entered };
            urls.retain(|url, _| is_listed(url));
            urls.insert(desired.peer_url(&desired.nodes[node]), node.clone());
        }
        (entering.is_some() || manifest.removed != before).then_some((key, manifest))
    };
    let healthy = desired.nodes.keys().filter(|key| observed.is_healthy(key));
    healthy.filter_map(extended).collect()
}

/// Converts an entry of the member list to a former member, if an apply added it.
pub(crate) fn as_interrupted_join(state: &ClusterState<'_>, member: &MemberFact) -> Option<Former> {
    let peer_url = member.peer_urls.first()?;
    let mut manifests = state.observed_nodes().filter_map(|key| state.manifest(key));
    let key = manifests.find_map(|mut manifest| manifest.added.remove(peer_url))?;
    let url = Endpoint::split(peer_url).filter(|url| url.scheme == "https")?;
    let client_host = member.client_host.as_deref().unwrap_or(url.host);
    Some(Former {
        key,
        host: url.authority.strip_suffix(&format!(":{}", url.port?))?.to_owned(),
        peer_url: peer_url.clone(),
        addresses: BTreeSet::new(),
        client_url: address::https(client_host, state.desired.client_port),
        is_live: state.hosts().any(|host| host.healthy_remote_voters.contains(&member.id)),
        is_unfinished: true,
    })
}

/// The members that an apply added and that `desired` does not contain.
pub fn added(state: &ClusterState<'_>) -> Vec<Former> {
    let unknown = state.unknown_members().into_iter();
    unknown.filter_map(|member| as_interrupted_join(state, member)).collect()
}
