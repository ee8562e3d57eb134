//! The user that members run as. Any process of this user can read their keys and data.

use std::borrow::Cow;

use crate::{
    etcd_cluster::{change::Desired, names, render::files::fingerprint, state::manifest::disks_on},
    host::drop_in,
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
};

/// The user that a member runs as, or is started as again and again, if it is another one than it should be, and
/// still has the data.
pub(crate) fn former_user<'a>(
    desired: &Desired,
    key: &NodeKey,
    host: &'a HostFacts,
) -> Option<&'a str> {
    let name = names::unit(&desired.name, key);
    let unit = host.units.get(&name)?;
    let data = host
        .files
        .get(&disks_on(desired, host).paths(&desired.name, key).data)?;
    let user = match unit.runs_as.as_str() {
        "" if unit.is_up() => unit.user.as_str(),
        user => user,
    };
    // One that is gone from the host is told by its number, and nothing can be given to it.
    let is_named = !user.is_empty() && user.parse::<u32>().is_err();
    let has_data = is_named && data.user == user;
    // No restart makes it another one where a drop-in says so.
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = drop_in::overriding(unit, file).is_some();
    (has_data && user != desired.user && !is_overridden).then_some(user)
}

/// Whether a member cannot start because its unit names another user than has its data by now, or gets it next.
pub(crate) fn is_torn(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let name = names::unit(&desired.name, key);
    let unit = observed.host(key).and_then(|host| host.units.get(&name));
    let wanted = as_it_runs(desired, observed, key);
    let is_another = unit.is_some_and(|unit| !unit.user.is_empty() && unit.user != wanted.user);
    is_another && !observed.is_healthy(key)
}

/// The cluster as the host of a node should have it now: a member that runs as another user than it should keeps
/// that one until it is restarted. Without its data and keys it would end at once, and so would all others. In the same
/// way it keeps the names that it is called by, and its directories.
pub fn as_it_runs<'a>(
    desired: &'a Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Cow<'a, Desired> {
    let former = observed
        .host(key)
        .and_then(|host| former_user(desired, key, host));
    let has_arrived =
        desired.change.former_places.contains_key(key) && has_arrived(desired, observed, key);
    let located = observed.located(desired, key);
    if former.is_none() && !has_arrived {
        return located;
    }
    let mut now = located.into_owned();
    if let Some(user) = former {
        user.clone_into(&mut now.user);
    }
    if has_arrived {
        now.change.former_places.remove(key);
    }
    Cow::Owned(now)
}

/// Whether a member was restarted where it should be.
pub(crate) fn has_arrived(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let wanted = fingerprint(desired, key, &desired.nodes[key]);
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.started_with == wanted)
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
