//! The key with which members sign and verify tokens, and with which the helper authenticates to
//! them, if clients need no certificate (ADR 25). All members must have the same one, because
//! clients send a token to any member.

use std::cmp::Reverse;

use crate::{
    etcd_cluster::{
        names, render::running::started_with_desired_options, state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::FileFact,
};

/// What to do with the token key on a node's host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenKeyAction {
    /// Leave the host as it is.
    Keep,
    /// Install the key of this node, which may be the same one.
    CopyFrom(NodeKey),
    /// No host has an intact key. One generates it, and the others copy it.
    Generate,
    /// No member uses the key any more.
    Remove,
}

/// Decides what preparing a node's host does with the token key.
pub fn token_key_action(state: &ClusterState<'_>, key: &NodeKey) -> TokenKeyAction {
    if state.desired.is_password_only {
        let source = source(state).map(|(source, _)| source.clone());
        return source.map_or(TokenKeyAction::Generate, TokenKeyAction::CopyFrom);
    }
    // Timers also connect to other members, and the helper refuses to disable authentication while
    // it has the key.
    let requires_certificates = |key: &NodeKey| {
        started_with_desired_options(state, key) && state.is_password_only(key) == Some(false)
    };
    if file(state, key).is_some() && state.nodes().all(requires_certificates) {
        TokenKeyAction::Remove
    } else {
        TokenKeyAction::Keep
    }
}

/// The key file that the provider wrote on a node's host.
pub(crate) fn file<'a>(state: &'a ClusterState<'_>, key: &NodeKey) -> Option<&'a FileFact> {
    let path = state.desired.token_key_path(key);
    let file = state.host(key)?.files.get(&path);
    file.filter(|file| file.owner == names::owner(&state.desired.name))
}

/// A node that has the cluster's key, and the key's hash. Hosts can disagree after an interrupted
/// apply, and then the key that the most members run with is kept.
pub(crate) fn source<'a>(state: &'a ClusterState<'_>) -> Option<(&'a NodeKey, &'a str)> {
    let intact = |key: &'a NodeKey| {
        let file = file(state, key).filter(|file| !file.is_edited())?;
        Some((key, file.sha256.as_str()))
    };
    let holders: Vec<(&NodeKey, &str)> = state.nodes().filter_map(intact).collect();
    let runs_with_it =
        |key: &NodeKey| state.member(key).is_some() && state.is_password_only(key) == Some(true);
    holders.iter().copied().min_by_key(|(_, hash)| {
        let same = || holders.iter().filter(|(_, other)| other == hash);
        let running = same().filter(|(key, _)| runs_with_it(key)).count();
        Reverse((running, same().count()))
    })
}
