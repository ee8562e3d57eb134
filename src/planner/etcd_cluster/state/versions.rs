//! The etcd versions that members run.

use semver::Version;

use crate::{
    etcd_cluster::{change::Desired, names},
    name::NodeKey,
    observation::observed::Observed,
    release::version,
};

/// What the member of a node runs, or what its unit starts if it does not answer.
pub(crate) fn running(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Version> {
    let told = observed.member(key).map(|etcd| etcd.version.as_str());
    let started = || {
        let unit = names::unit(&desired.name, key);
        let commands = &observed.host(key)?.units.get(&unit)?.exec_start;
        let program = commands
            .iter()
            .find_map(|command| command.strip_prefix(names::PROGRAM))?;
        program.split_whitespace().next()
    };
    // What others have built may have more in its version than numbers.
    version::plain(told.or_else(started)?)
}

/// Whether the member of a node runs another version than it should.
pub(crate) fn runs_another(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    running(desired, observed, key).is_some_and(|running| running != desired.version)
}
