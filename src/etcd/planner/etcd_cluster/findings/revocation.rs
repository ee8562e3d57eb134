//! Revocation lists that are missing, edited or behind, and members that do not read them yet.

use crate::{
    etcd_cluster::{
        findings::{Finding, Remedy, drifted, requested},
        render::layout::Part,
        state::{
            cluster::ClusterState,
            revocation::{awaits_restart, deferral, is_behind},
        },
    },
    host::layout::Layout,
    name::NodeKey,
    observation::facts::HostFacts,
};

pub(super) fn lists(
    state: &ClusterState<'_>,
    layout: &Layout<Part>,
    key: &NodeKey,
    host: &HostFacts,
) -> Vec<Finding> {
    let mut found = Vec::new();
    for (path, cause) in layout.differences_by_path(Part::RevocationLists, host) {
        let is_new = !host.files.contains_key(path) && !host.deleted.iter().any(|one| one == path);
        found.push(match cause.into_drift() {
            Some(sentence) if !is_new => drifted(sentence, Remedy::Prepare),
            _ => requested(Remedy::Prepare),
        });
    }
    if is_behind(state, key) {
        let sentence = "its revocation list lacks certificates that were withdrawn".to_owned();
        let is_serving = state.is_bootstrapped() && state.is_up(key);
        found.push(drifted(sentence, if is_serving { Remedy::Revoke } else { Remedy::Prepare }));
    }
    found
}

/// The restart that makes a member check for revoked certificates, unless that has to wait.
pub(super) fn restart(state: &ClusterState<'_>, key: &NodeKey) -> Option<Finding> {
    let sentence = "the member accepts revoked certificates until it is restarted";
    (awaits_restart(state, key) && deferral(state).is_none())
        .then(|| drifted(sentence.to_owned(), Remedy::Restart))
}

#[cfg(test)]
mod tests;
