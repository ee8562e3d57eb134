//! What is not as it should be on each host, each with what mends it.
//!
//! Drift and plan are both made from this one list, so every sentence has a step and no step
//! comes out of nowhere.

mod certificates;
mod files;
mod host;
mod member;
mod tmpfiles;

use super::{
    desired::Desired,
    maintenance::Relief,
    names,
    observed::Observed,
    role::Role,
    user::{as_it_runs, former_user},
};
use crate::{access::exposed, facts::HostFacts, name::NodeKey, node::Node};

/// Something on a host that is not as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    /// Without the node in front; empty for what is no drift but work that is wanted or owed.
    pub(super) sentence: String,
    /// What mends it.
    pub(super) remedy: Remedy,
}

/// What mends a finding, in the order in which it is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remedy {
    TakeOver,
    Prepare,
    InstallTmpfilesRule,
    Install,
    Issue(Role),
    Write,
    WriteAndRestart,
    Enable,
    Update,
    Start,
    Restart,
    Rejoin,
    Await,
    Relieve(Relief),
    Relocate,
    Rebuild,
    Finish,
    Claim,
}

fn drift(sentence: String, remedy: Remedy) -> Finding {
    Finding { sentence, remedy }
}

fn wanted(remedy: Remedy) -> Finding {
    Finding {
        sentence: String::new(),
        remedy,
    }
}

/// Findings on all hosts that were seen, by node.
pub(super) fn all<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> Vec<(&'a NodeKey, Vec<Finding>)> {
    let bootstrapped = observed.bootstrapped();
    let of_node = |(key, node)| {
        let host = observed.host(key)?;
        Some((
            key,
            findings(desired, observed, bootstrapped, key, node, host),
        ))
    };
    desired.nodes.iter().filter_map(of_node).collect()
}

/// The same without what waits for the CA: new certificates, and everything on nodes whose members cannot run
/// without them.
pub(super) fn without_ca<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> Vec<(&'a NodeKey, Vec<Finding>)> {
    let mut all = all(desired, observed);
    all.retain(|(key, _)| {
        let desired = as_it_runs(desired, observed, key);
        let host = observed.host(key);
        host.is_some_and(|host| certificates::are_valid(&desired, key, host))
    });
    for (_, found) in &mut all {
        found.retain(|finding| !matches!(finding.remedy, Remedy::Issue(_)));
    }
    all
}

/// Whether the programs of a cluster are not on a host as they should be.
pub(super) fn lacks_programs(desired: &Desired, host: &HostFacts) -> bool {
    let mut found = Vec::new();
    host::programs(desired, host, &mut found);
    !found.is_empty()
}

/// Findings on the host of one node.
fn findings(
    desired: &Desired,
    observed: &Observed,
    bootstrapped: bool,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
) -> Vec<Finding> {
    let mut found = Vec::new();
    if !desired.adoption.converges && observed.is_adopted() {
        // The older tool looks after its members.
        return found;
    }
    if let Some(origin) = observed.origin(key) {
        // Nothing else is there before.
        let sentence = format!("{} still runs its member", origin.unit);
        return vec![drift(sentence, Remedy::TakeOver)];
    }
    match former_user(desired, key, host) {
        None => host::user(desired, host, &mut found),
        Some(user) => {
            let name = names::member(&desired.name, key);
            let sentence = format!("{name} runs as {user}, wanted {}", desired.user);
            found.push(drift(sentence, Remedy::Restart));
        }
    }
    if observed.is_on_other_disks(desired, key) {
        let now = &observed.located(desired, key).disks;
        found.push(drift(
            format!("its data lies in {now}, wanted {}", desired.disks),
            Remedy::Relocate,
        ));
        // Whether they can be made shows before any member leaves.
        if !desired.paths(key).directories().iter().all(|path| {
            host.files
                .get(path)
                .is_some_and(|file| !file.owner.is_empty())
        }) {
            found.push(wanted(Remedy::Prepare));
        }
    }
    let desired = &*as_it_runs(desired, observed, key);
    host::prepared(desired, key, host, &mut found);
    found.extend(tmpfiles::rule(desired, host));
    host::programs(desired, host, &mut found);
    certificates::certificates(desired, key, host, &mut found);
    files::written(desired, key, node, host, bootstrapped, &mut found);
    host::enabled(desired, key, host, &mut found);
    if bootstrapped {
        member::running(desired, observed, key, node, host, &mut found);
    } else {
        member::starting(desired, observed, key, host, &mut found);
    }
    // An entry of another creation is not ours to close.
    let ours = |id: &str| id == desired.id;
    if bootstrapped && host.journal.as_ref().is_some_and(|entry| ours(&entry.id)) {
        found.push(wanted(Remedy::Claim));
    }
    found
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
