//! The user that members run as. Any process of this user can read their keys and data.

use std::borrow::Cow;

use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::files::has_fingerprint,
        state::{cluster::ClusterState, inputs::manifest::disks_on},
    },
    host::drop_in,
    name::NodeKey,
    observation::facts::HostFacts,
    release::tools,
};

/// The user that a member runs or crash-loops as, if it differs from the configured user and still
/// owns the data.
pub(crate) fn former_user<'a>(
    desired: &Desired,
    key: &NodeKey,
    host: &'a HostFacts,
) -> Option<&'a str> {
    let name = names::unit(&desired.name, key);
    let unit = host.units.get(&name)?;
    let data = host.files.get(&disks_on(desired, host).paths(&desired.name, key).data)?;
    let user = match unit.runs_as.as_str() {
        "" if unit.is_up() => unit.user.as_str(),
        user => user,
    };
    // A deleted user is reported as a numeric ID, and cannot be given files.
    let is_named = !user.is_empty() && user.parse::<u32>().is_err();
    let has_data = is_named && data.user == user;
    // A restart does not change the user if a drop-in overrides it.
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = drop_in::overriding(unit, file).is_some();
    (has_data && user != desired.user && !is_overridden).then_some(user)
}

/// Whether a member has yet to change to the configured user.
pub(crate) fn has_former_user(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    running_config(state, key).user != state.desired.user
}

/// Whether a member cannot start because its unit's user does not match the current or next owner
/// of its data.
pub(crate) fn has_ownership_mismatch(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let name = names::unit(&state.desired.name, key);
    let unit = state.host(key).and_then(|host| host.units.get(&name));
    let expected = running_config(state, key);
    let has_other_user =
        unit.is_some_and(|unit| !unit.user.is_empty() && unit.user != expected.user);
    has_other_user && !state.is_healthy(key)
}

/// The configuration that currently applies to a node's host. A member keeps its previous user,
/// names and directories until it is restarted. Otherwise all members would lose access to their
/// data and keys at once.
pub fn running_config<'a>(state: &ClusterState<'a>, key: &NodeKey) -> Cow<'a, Desired> {
    let former = state.host(key).and_then(|host| former_user(state.desired, key, host));
    let started_with_desired_options = state.desired.change.former_places.contains_key(key)
        && started_with_desired_options(state, key);
    let located = state.located(key);
    let step = state.host(key).map(|host| step_version(state.desired, host));
    let step = step.filter(|version| *version != located.step_version);
    if former.is_none() && !started_with_desired_options && step.is_none() {
        return located;
    }
    let mut now = located.into_owned();
    if let Some(version) = step {
        now.step_version = version;
    }
    if let Some(user) = former {
        user.clone_into(&mut now.user);
    }
    if started_with_desired_options {
        now.change.former_places.remove(key);
    }
    Cow::Owned(now)
}

/// The version of the step CLI for a host.
pub(crate) fn step_version(desired: &Desired, host: &HostFacts) -> Version {
    tools::STEP.version_on(host, &names::owner(&desired.name))
}

/// Whether a member has been restarted with its configured options, including its addresses.
pub(crate) fn started_with_desired_options(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let manifest = state.manifest(key);
    manifest.is_some_and(|manifest| has_fingerprint(&manifest.started_with, state.desired, key))
}

/// The members that may be why there is no quorum: their peers expect them at a new address, but
/// they have not been restarted with it.
pub(crate) fn awaiting_restart_at_new_address<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let desired = state.desired;
    if state.members().is_some() {
        return Vec::new();
    }
    let is_halfway = |key: &&NodeKey| {
        let url = desired.peer_url(&desired.nodes[*key]);
        let former = desired.change.former_places.get(*key);
        former.is_some_and(|former| former.peer_url != url)
            && state.is_recorded_peer_url(key, &url)
            && state.has_data(key)
            && !started_with_desired_options(state, key)
    };
    state.nodes().filter(is_halfway).collect()
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
