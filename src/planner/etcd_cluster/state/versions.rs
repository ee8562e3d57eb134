//! The etcd versions that members run.

use semver::Version;

use crate::{
    etcd_cluster::{change::Desired, names},
    name::NodeKey,
    observation::observed::Observed,
    release::version,
};

/// The version that a member reports or, if it is unreachable, that its unit starts.
pub(crate) fn running(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Version> {
    let reported = observed.member(key).map(|etcd| etcd.version.as_str());
    let started = || {
        let unit = names::unit(&desired.name, key);
        let commands = &observed.host(key)?.units.get(&unit)?.exec_start;
        let binary = commands
            .iter()
            .find_map(|command| command.strip_prefix(names::BINARY_PREFIX))?;
        binary.split_whitespace().next()
    };
    // Third-party builds may add a suffix to the version.
    version::plain(reported.or_else(started)?)
}

/// Whether a member runs a version other than the configured one.
pub(crate) fn runs_another(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    running(desired, observed, key).is_some_and(|running| running != desired.version)
}
