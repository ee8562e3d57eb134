//! A token key that is missing, differs from that of the other members, or is no longer needed.

use crate::{
    etcd_cluster::{
        findings::{Finding, Remedy, drifted, requested},
        names,
        render::{
            certificate::KEY_MODE,
            token_key::{TokenKeyAction, file, source, token_key_action},
        },
        state::cluster::ClusterState,
    },
    host::managed::Managed,
    name::NodeKey,
};

/// `user` is the one that the member currently runs as. etcd reads the key only at startup, so
/// restoring the file needs a restart only if the edit was loaded.
pub(super) fn finding(state: &ClusterState<'_>, user: &str, key: &NodeKey) -> Option<Finding> {
    match token_key_action(state, key) {
        TokenKeyAction::Keep => return None,
        TokenKeyAction::Remove => return Some(requested(Remedy::Prepare)),
        TokenKeyAction::CopyFrom(_) | TokenKeyAction::Generate => {}
    }
    let path = state.desired.token_key_path(key);
    let is_used = state.is_password_only(key) == Some(true);
    let common = source(state).map(|(_, hash)| hash);
    let sentence = match file(state, key) {
        None if !is_used => return Some(requested(Remedy::Prepare)),
        Some(file) if !file.is_edited() && common != Some(file.sha256.as_str()) => {
            format!("{path} differs from the key of the other members")
        }
        _ => Managed::new(&path, KEY_MODE, user, names::GROUP).drift(state.host(key)?)?,
    };
    Some(drifted(sentence, Remedy::Prepare))
}
