//! The user that members run as. Any process of this user can read their keys and data.

use std::borrow::Cow;

use super::{
    desired::Desired, manifest::disks_on, names, observed::Observed, readdress::has_arrived,
};
use crate::{
    drop_in,
    facts::{Fact, HostFacts},
    name::NodeKey,
    problem::Problems,
    system_user,
};

/// Refuses a user that something else on a host runs as, as far as that can be told. `etcd` is the one that
/// clusters of older builds share.
pub(super) fn check_user(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let user = &desired.user;
    let own = names::owner(&desired.name);
    for (key, node) in &desired.nodes {
        let host = observed.hosts.get(key).and_then(Fact::known);
        let Some(account) = host.and_then(|host| host.accounts.get(user)) else {
            continue;
        };
        if account.uid == 0 {
            problems.error(
                &["user"],
                format!("{user} is root on {}", node.host),
                format!(
                    "Its uid is 0. {} Nothing was changed.",
                    system_user::OWNS_ALL
                ),
            );
            return;
        }
        let other = account.owners.iter().find(|owner| **owner != own);
        if let Some(other) = other.filter(|_| user != names::GROUP) {
            problems.error(
                &["user"],
                format!("{other} on {} runs as {user}", node.host),
                format!(
                    "Each of the two could read the other's keys and data. Leave `user` out, or name a user \
                     that nothing else has, such as {}. Nothing was changed.",
                    names::user(&desired.name)
                ),
            );
            return;
        }
    }
}

/// The user that a member runs as, or is started as again and again, if it is another one than it should be, and
/// still has the data.
pub(super) fn former_user<'a>(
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
pub(super) fn is_torn(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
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
        desired.former_places.contains_key(key) && has_arrived(desired, observed, key);
    let located = observed.located(desired, key);
    if former.is_none() && !has_arrived {
        return located;
    }
    let mut now = located.into_owned();
    if let Some(user) = former {
        user.clone_into(&mut now.user);
    }
    if has_arrived {
        now.former_places.remove(key);
    }
    Cow::Owned(now)
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
