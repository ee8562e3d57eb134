//! Checks before a CA rotation.

use formats::etcd::quorum::Quorum;
use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::{Desired, ca_rotation::OVERLAP_BUNDLE_SUFFIX},
        phases::transitions::rotate_ca::configurations,
        preflight::View,
        spec::{config::Config, trust::Trust},
        state::{
            cluster::ClusterState, hosts::root_certificate::peer_roots, inputs::voters::tolerance,
        },
    },
    name::NodeKey,
};

/// Whether an interrupted rotation left some member trusting only a CA other than the configured
/// one. If a quorum trusts the configured CA, that member is behind instead: its host was down
/// during the rotation. An empty host trusts no CA, so it then suffices that half of the remaining
/// members do.
pub(crate) fn has_unfinished_rotation(state: &ClusterState<'_>) -> bool {
    let desired = state.desired;
    let path = |key: &NodeKey| peer_roots(state, key);
    let paths: Vec<String> = state.nodes().filter_map(path).collect();
    let is_own = |path: &&String| **path == desired.issuer.root_path();
    let own = paths.iter().filter(is_own).count();
    let is_other_ca = |path: &String| !is_own(&path) && !path.ends_with(OVERLAP_BUNDLE_SUFFIX);
    let is_empty = |key: &&NodeKey| {
        state.host(key).is_some_and(|host| host.owner.is_none())
            && state.configuration(key).is_none()
    };
    let empty = state.nodes().filter(is_empty).count();
    // Members that this change removes or moves may trust either CA.
    let members = desired.nodes.len() - empty + desired.change.former.len();
    let is_behind = empty > 0 && 2 * own >= members;
    desired.change.former_issuer.is_none()
        && !is_behind
        && own < Quorum::of(desired.nodes.len()).size()
        && paths.iter().any(is_other_ca)
}

/// Refuses to issue certificates from the new CA while a member may not have loaded
/// `trusted_roots`.
pub(crate) fn check_roots(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let path = desired.trusted_roots.path(&desired.name);
    if path.is_some() && (desired.trust != Trust::Issuer || desired.change.ends_takeover) {
        diagnostics
            .error(
                Config::TRUSTED_ROOTS,
                "trusted_roots cannot be set during a takeover",
                "The members still use the certificates of the previous tool. Nothing was changed.",
            )
            .hint("Remove take_over and apply, then set trusted_roots.");
    }
    let Some(former) = &desired.change.former_issuer else {
        return;
    };
    let is_behind = |key| state.roots(key) != path.as_deref() || state.requires_restart(key);
    let mut observed_nodes = state.nodes().filter(|key| state.host(key).is_some());
    // Without trusted_roots the rotation runs in a single apply, which does not need the old CA.
    if path.is_some() && (desired.change.has_new_roots || observed_nodes.any(is_behind)) {
        diagnostics
            .error(
                Config::TRUSTED_ROOTS,
                "trusted_roots and the CA cannot change in one apply",
                format!(
                    "Some members of {} have not loaded these trusted_roots yet. Nothing was \
                     changed.",
                    desired.name
                ),
            )
            .hint(format!(
                "Apply with {} as the issuer first, then change the issuer. If that CA is lost, \
                 remove trusted_roots.",
                former.name
            ));
    }
}

/// Warns if the cluster loses quorum while a member restarts.
pub(crate) fn warn(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let stages = configurations(state);
    let first = &stages[0];
    let members = desired.nodes.len();
    let Some(exceptions) = &first.change.exceptions else {
        return;
    };
    let former = desired.change.former_issuer.as_ref();
    let former = former.map_or("the previous CA", |former| former.name.as_str());
    if exceptions.is_full_restart {
        if !state.is_unavailable() {
            warn_of_full_restart(desired, former, diagnostics);
        }
        return;
    }
    if members == 1 || tolerance(first).is_some() {
        return;
    }
    let hint = if exceptions.without.is_empty() {
        "add a third member"
    } else {
        "bring the unavailable members back, or move their nodes to other hosts,"
    };
    diagnostics
        .warning(
            Config::ISSUER,
            format!(
                "Cluster {} will be unavailable for a few seconds at each restart",
                desired.name
            ),
            format!(
                "{} of {members} members are available, and quorum requires {}. Each restarts up \
                 to twice, one at a time. No acknowledged write is lost.",
                members - exceptions.without.len(),
                Quorum::of(members).size()
            ),
        )
        .hint(format!(
            "If {former} can still issue certificates, {hint} before this change to avoid the \
             downtime."
        ));
}

fn warn_of_full_restart(desired: &Desired, former: &str, diagnostics: &mut Diagnostics) {
    diagnostics
        .warning(
            Config::ISSUER,
            format!("Cluster {} will be unavailable while all members restart", desired.name),
            format!(
                "Too few members have usable certificates to form a quorum after a restart, so \
                 they cannot restart one at a time. The apply gives all of them certificates from \
                 {}, and restarts them together. No acknowledged write is lost.",
                desired.issuer.name
            ),
        )
        .hint(format!(
            "If {former} can still issue certificates, apply with it as the issuer first. That \
             repairs the certificates and avoids the outage."
        ));
}
