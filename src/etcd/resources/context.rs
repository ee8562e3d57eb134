//! What the etcd resources of one run share.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use formats::pki::serial::Serial;
use host::{HostKey, Secret, SshTarget};
use model::Diagnostic;
use parking_lot::Mutex;
use planner::{
    config::nodes::Nodes, lifecycle::dead_host::Reported, observation::holdings::Holding,
    pki::certificate::Certificate, release::checksums::Archives,
};
use provisioner::token::Signer;
use runtime::{session::Session, setup};

use crate::{download::Downloads, state_index::StateIndex};

/// The keys of external CAs that this run has decrypted, which is slow by design: by root,
/// provisioner and password.
pub(crate) type Signers = tokio::sync::Mutex<HashMap<(String, String, Secret), Arc<Signer>>>;

pub(crate) struct Context {
    pub(crate) session: Arc<Session>,
    pub(crate) downloads: Downloads,
    /// Expected checksums of the release archives.
    pub(crate) archives: Archives,
    /// `state_name`; empty if it is not set.
    pub(crate) state_name: String,
    /// Whether Core has read a resource. Core reads none with `-refresh=false`, or when it plans
    /// again during an apply.
    pub(crate) has_refreshed: AtomicBool,
    /// The resources that this run has planned or created.
    pub(crate) names: Names,
    /// The objects in the state that this run has encountered.
    pub(crate) in_state: StateIndex,
    /// The errors of the hosts that a refresh found with another key than their `host_key`.
    pub(crate) wrong_keys: Mutex<HashMap<(String, HostKey), Diagnostic>>,
    pub(crate) dead_hosts: Mutex<Reported>,
    pub(crate) signers: Signers,
    /// The certificates that this run has requested and no state has yet, by resource ID.
    pub(crate) issued: Mutex<HashMap<String, Vec<Holding>>>,
    /// Held while `issued` is written to hosts.
    pub(crate) recording: tokio::sync::Mutex<()>,
    /// The certificates of the CAs that this run has planned, by their URLs.
    pub(crate) authorities: Mutex<HashMap<Vec<String>, Vec<Certificate>>>,
    /// The revocation list of each cluster that this run has refreshed, by its ID.
    pub(crate) revoked: Mutex<HashMap<String, BTreeSet<Serial>>>,
    /// For each cluster, held while a snapshot is taken.
    pub(crate) snapshots: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

impl Context {
    /// Records that this run generates the root of the CA with this name.
    pub(crate) fn note_generated_root(&self, ca: &str) {
        self.names.reserve(When::Planned, &format!("generated root {ca}"), [""]);
    }

    pub(crate) fn generates_root(&self, ca: &str) -> bool {
        self.names.has(When::Planned, &format!("generated root {ca}"))
    }

    /// Records that a refresh has found a cluster that can be destroyed while its hosts are down.
    pub(crate) fn note_disposable(&self, id: &str) {
        self.names.reserve(When::Planned, &format!("disposable {id}"), [""]);
    }

    pub(crate) fn is_disposable(&self, id: &str) -> bool {
        self.names.has(When::Planned, &format!("disposable {id}"))
    }

    pub(crate) fn is_revoked(&self, cluster_id: &str, serial: Serial) -> bool {
        self.revoked.lock().get(cluster_id).is_some_and(|list| list.contains(&serial))
    }

    /// Whether a plan leaves this host unobserved instead of failing, as for a pull request: it has
    /// refreshed nothing, and has no credential for the host. With an empty state, Core does not
    /// refresh either, so a key that is named must then exist.
    pub(crate) fn is_preview(&self, target: &SshTarget) -> bool {
        let identities = &target.profile.identities;
        self.uses_ssh
            && !self.has_refreshed.load(Ordering::Relaxed)
            && identities.iter().all(runtime::ssh::is_missing)
            && (identities.is_empty() || !self.in_state.is_empty())
    }

    /// The hosts of `nodes` for which this plan is a [preview](Self::is_preview).
    pub(crate) fn previewed_hosts(&self, nodes: &Nodes) -> Vec<String> {
        // Resolving a target may run `ssh -G`.
        if self.has_refreshed.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let targets = nodes.values().filter_map(|node| self.logins.known_target(node).ok());
        targets.filter(|target| self.is_preview(target)).map(|target| target.host).collect()
    }

    /// Whether this may be the plan that Core repeats during an apply, which has credentials.
    pub(crate) fn may_repeat_plan(&self, nodes: &Nodes) -> bool {
        !self.has_refreshed.load(Ordering::Relaxed) && self.previewed_hosts(nodes).is_empty()
    }
}

/// The phase in which a name is reserved. They are separate because Core plans a creation again
/// just before it applies it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum When {
    Planned,
    Created,
}

/// The names of new resources, by host. Two resources with the same name would own the same files.
#[derive(Debug, Default)]
pub(crate) struct Names(Mutex<BTreeSet<(When, String, String)>>);

impl Names {
    /// Reserves an owner name on hosts. Returns `false` if another creation in this run has it on
    /// any of them.
    pub(crate) fn reserve<'a>(
        &self,
        when: When,
        owner: &str,
        hosts: impl IntoIterator<Item = &'a str>,
    ) -> bool {
        let mut taken = self.0.lock();
        let requested: BTreeSet<_> =
            hosts.into_iter().map(|host| (when, owner.to_owned(), host.to_owned())).collect();
        if requested.iter().any(|name| taken.contains(name)) {
            return false;
        }
        taken.extend(requested);
        true
    }

    /// Whether a creation in this run has reserved a name on any host.
    pub(crate) fn has(&self, when: When, name: &str) -> bool {
        let taken = self.0.lock();
        taken.iter().any(|(at, own, _)| *at == when && own == name)
    }
}

pub(crate) type Setup = setup::Setup<Context>;
pub(crate) type Shared = setup::Shared<Context>;

/// The known checksums of release archives; the defaults until the provider is configured.
pub(crate) fn known_archives(setup: &Setup) -> Archives {
    match setup {
        Setup::Ready(context) => context.archives.clone(),
        Setup::Missing | Setup::Unknown => Archives::default(),
    }
}

impl Deref for Context {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.session
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_can_be_reserved_once_per_host() {
        let names = Names::default();
        let owner = "etcd_cluster/k8s";
        assert!(names.reserve(When::Planned, owner, ["a", "b"]));
        assert!(names.reserve(When::Created, owner, ["a", "b"]));
        assert!(names.reserve(When::Planned, owner, ["c", "d"]), "other hosts");
        assert!(names.reserve(When::Planned, "etcd_cluster/events", ["a"]));
        for when in [When::Planned, When::Created] {
            assert!(!names.reserve(when, owner, ["b", "e"]));
        }
        assert!(
            names.reserve(When::Planned, owner, ["e"]),
            "a failed reservation reserves nothing"
        );
    }
}
