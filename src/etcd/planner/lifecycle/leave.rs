//! The printed commands that remove a resource from a host. Each expires with the next apply to
//! that host (see [`formats::leave`]).

pub use formats::leave::AsOf;
use formats::{etcd::member::TIMER_HELPER, leave::WORD};

use crate::observation::facts::HostFacts;

/// The guard of a command for a host that was just observed.
pub(crate) fn as_observed(host: &HostFacts) -> AsOf {
    AsOf(host.changed_ms)
}

/// Removes a resource from the host that it runs on, and moves its data aside.
pub fn command(owner: &str, id: &str, as_of: AsOf) -> String {
    format!("sudo {TIMER_HELPER} leave {owner} {id} {WORD} {as_of}")
}

/// Also removes the backup schedules of these resources. It must run as root.
pub fn forgotten_command<'a>(
    resources: impl IntoIterator<Item = (&'a str, &'a str)>,
    as_of: AsOf,
) -> String {
    let pairs: Vec<String> =
        resources.into_iter().map(|(owner, id)| format!("{owner} {id}")).collect();
    format!("{TIMER_HELPER} leave {} {WORD} {as_of} --forgotten", pairs.join(" "))
}

/// Makes a shell command for a host without a ledger entry fail once the resource is back there.
pub(crate) fn unless_managed(owner: &str, command: &str) -> String {
    let ledgers = "/var/lib/etcd-node/ledger.json /etc/etcd-node/ledger.json";
    let is_managed = format!("grep -qsF '\"{owner}\"' {ledgers}");
    unless_outdated(&is_managed, &format!("this host has {owner} again"), command)
}

/// Makes a shell command fail with `reason` if the shell command `is_outdated` succeeds.
pub(crate) fn unless_outdated(is_outdated: &str, reason: &str, command: &str) -> String {
    format!("if {is_outdated}; then echo 'outdated: {reason}' >&2; false; else {command}; fi")
}

/// A shell test of whether a time of `path` is after `host` was observed. `time` is a format of
/// `stat`.
pub(crate) fn is_newer(time: &str, path: &str, host: &HostFacts) -> String {
    format!("[ \"0$(stat -c {time} {path} 2>/dev/null)\" -gt {} ]", host.now_ms / 1000)
}
