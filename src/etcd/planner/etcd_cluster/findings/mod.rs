//! Differences between each host and the configuration, each with its remedy.
//!
//! Both the drift and the plan derive from this list, so every drift sentence has a step and every
//! step has a cause.

mod certificates;
pub(crate) mod drift;
pub(crate) mod files;
mod gateway;
mod host;
mod member;
mod revocation;
pub(crate) mod space;
mod tmpfiles;
mod token_key;

use std::collections::BTreeMap;

use formats::pki::role::Role;

use crate::{
    config::node::Node,
    etcd_cluster::{
        change::Desired,
        findings::space::SpaceRemedy,
        names,
        render::{
            files::InitialState,
            layout::layout,
            running::{former_user, running_config, step_version},
        },
        state::cluster::ClusterState,
    },
    host::layout::Cause,
    name::NodeKey,
    observation::facts::HostFacts,
};

/// One difference between a host and the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    /// The drift sentence, without the node prefix. `None` for work caused by a configuration
    /// change.
    pub(crate) drift: Option<String>,
    pub(crate) remedy: Remedy,
}

impl Finding {
    fn all(causes: Vec<Cause>, remedy: Remedy) -> Vec<Self> {
        causes.into_iter().map(|cause| Self { drift: cause.into_drift(), remedy }).collect()
    }
}

/// What repairs a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remedy {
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
    FreeSpace(SpaceRemedy),
    Relocate,
    Rebuild,
    Revoke,
    Finish,
    Claim,
}

fn drifted(sentence: String, remedy: Remedy) -> Finding {
    Finding { drift: Some(sentence), remedy }
}

fn requested(remedy: Remedy) -> Finding {
    Finding { drift: None, remedy }
}

/// The findings on all hosts that were observed.
#[derive(Clone, Debug)]
pub(crate) struct Findings<'a>(BTreeMap<&'a NodeKey, Vec<Finding>>);

impl<'a> Findings<'a> {
    pub(crate) fn all(state: &ClusterState<'a>) -> Self {
        let of_node = |(key, node)| Some((key, findings(state, key, node, state.host(key)?)));
        Self(state.desired.nodes.iter().filter_map(of_node).collect())
    }

    /// The findings that can be repaired without the CA. Excludes certificate issuance, and all
    /// work on nodes whose members cannot run without new certificates.
    pub(crate) fn without_ca(state: &ClusterState<'a>) -> Self {
        let mut all = Self::all(state);
        all.0.retain(|key, _| {
            let desired = running_config(state, key);
            let host = state.host(key);
            host.is_some_and(|host| certificates::are_valid(&desired, key, host))
        });
        all.retain(|_, remedy| !matches!(remedy, Remedy::Issue(_)));
        all
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&NodeKey, Remedy) -> bool) {
        for (key, found) in &mut self.0 {
            found.retain(|finding| keep(key, finding.remedy));
        }
    }

    /// Adds work that is not drift. Does nothing if the host was not observed.
    pub(crate) fn request(&mut self, key: &NodeKey, remedy: Remedy) {
        if let Some(found) = self.0.get_mut(key) {
            found.push(requested(remedy));
        }
    }

    pub(crate) fn by_node(&self) -> impl Iterator<Item = (&'a NodeKey, &[Finding])> {
        self.0.iter().map(|(key, found)| (*key, found.as_slice()))
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &'a NodeKey> {
        self.0.keys().copied()
    }

    pub(crate) fn nodes_with(&self, remedy: Remedy) -> impl Iterator<Item = &'a NodeKey> {
        self.nodes().filter(move |key| self.has(key, remedy))
    }

    /// The first finding of a node with this remedy.
    pub(crate) fn get(&self, key: &NodeKey, remedy: Remedy) -> Option<&Finding> {
        self.0.get(key)?.iter().find(|finding| finding.remedy == remedy)
    }

    pub(crate) fn has(&self, key: &NodeKey, remedy: Remedy) -> bool {
        self.get(key, remedy).is_some()
    }

    pub(crate) fn needs_restart(&self, key: &NodeKey) -> bool {
        self.has(key, Remedy::Restart) || self.has(key, Remedy::WriteAndRestart)
    }
}

/// The requirements that a certificate must meet. Each level includes the ones before it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CertificateLevel {
    /// The member can start with it and it is valid now, whatever names and issuer it has.
    Loadable,
    /// It has the name that others use for the member.
    Intact,
    /// It chains to a trusted root, and lists the host's source addresses.
    Accepted,
}

/// Whether the host of a node was observed with such a certificate of a role.
pub(crate) fn has_certificate(
    state: &ClusterState<'_>,
    key: &NodeKey,
    role: Role,
    level: CertificateLevel,
) -> bool {
    let desired = running_config(state, key);
    state.host(key).is_some_and(|host| match level {
        CertificateLevel::Loadable => certificates::loadable(&desired, key, host, role).is_some(),
        CertificateLevel::Intact => certificates::intact(&desired, key, host, role).is_some(),
        CertificateLevel::Accepted => certificates::is_accepted(&desired, key, host, role),
    })
}

/// Whether any of the cluster's binaries needs to be installed on a host.
pub(crate) fn lacks_binaries(desired: &Desired, key: &NodeKey, host: &HostFacts) -> bool {
    let desired = &desired.with(|next| next.step_version = step_version(desired, host));
    !host::binaries(desired, &layout(desired, key, InitialState::Existing, ""), host).is_empty()
}

/// Findings on the host of one node.
fn findings(
    state: &ClusterState<'_>,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
) -> Vec<Finding> {
    let bootstrapped = state.is_bootstrapped();
    let mut found = Vec::new();
    if !state.desired.converges() && state.is_only_adopted() {
        // The previous tool still manages the members.
        return found;
    }
    if let Some(origin) = state.origin(key) {
        // Nothing else is installed before the takeover.
        let sentence = format!("{} still runs its member", origin.unit);
        return vec![drifted(sentence, Remedy::TakeOver)];
    }
    match former_user(state.desired, key, host) {
        None => host::user(state.desired, host, &mut found),
        Some(user) => {
            let name = names::member(&state.desired.name, key);
            let sentence = format!("{name} runs as {user}, expected {}", state.desired.user);
            found.push(drifted(sentence, Remedy::Restart));
        }
    }
    if state.is_on_other_disks(key) {
        let now = &state.located(key).disks;
        let sentence = format!("its data is stored in {now}, expected {}", state.desired.disks);
        if state.moves_by_rename(key) {
            found.push(drifted(sentence, Remedy::Restart));
        } else {
            found.push(drifted(sentence, Remedy::Relocate));
            // Create the directories first, so that a failure occurs before any member is removed.
            let is_own =
                |path: &String| host.files.get(path).is_some_and(|it| !it.owner.is_empty());
            if !state.desired.paths(key).directories().iter().all(is_own) {
                found.push(requested(Remedy::Prepare));
            }
        }
    }
    let desired = &*running_config(state, key);
    let phase = if bootstrapped { InitialState::Existing } else { InitialState::New };
    let layout = layout(desired, key, phase, "");
    host::prepared(desired, &layout, host, &mut found);
    found.extend(revocation::lists(state, &layout, key, host));
    found.extend(token_key::finding(state, &desired.user, key));
    found.extend(tmpfiles::rule(desired, &layout, host));
    found.extend(host::binaries(desired, &layout, host));
    certificates::certificates(desired, key, host, &state.revoked(), &mut found);
    files::written(desired, &layout, key, host, bootstrapped, &mut found);
    found.extend(gateway::files(desired, key, host, bootstrapped));
    host::enabled(desired, key, host, &mut found);
    if bootstrapped {
        member::running(state, desired, key, node, host, &mut found);
        if !found.iter().any(|one| matches!(one.remedy, Remedy::Restart | Remedy::WriteAndRestart))
            && state.is_up(key)
        {
            let restart = || revocation::restart(state, key);
            found.extend(files::loaded_edit(desired, key, host).or_else(restart));
        }
    } else {
        member::starting(state, key, &mut found);
    }
    // Leave the journal entry of another cluster instance open.
    let ours = |id: &str| id == desired.id;
    if bootstrapped && host.journal.as_ref().is_some_and(|entry| ours(&entry.id)) {
        found.push(requested(Remedy::Claim));
    }
    found
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
