//! The state of a configured provider: SSH profiles, the connection pool and downloads.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Mutex},
};

use host::{HostKey, Pool, Target};
use planner::{
    config::node::NodeConfig, pki::certificate::Certificate, release::checksums::Archives,
};
use tf_plugin::{Diagnostic, Diagnostics};
use tokio::sync::watch;

use crate::{
    config::{services::Services, ssh::Logins},
    download::{Delivery, Downloads},
    lifecycle::state_index::InState,
    mutex::held,
    pki::external::Signers,
    talos_artifact::Claims,
};

/// A configured provider. Each Configure call creates a new one, so in a process that serves
/// several runs (`-debug`), stopping one run does not affect the next.
pub(crate) struct Context {
    pub(crate) pool: Pool,
    pub(crate) downloads: Downloads,
    /// Expected checksums of the release archives.
    pub(crate) archives: Archives,
    pub(crate) services: Services,
    pub(crate) logins: Logins,
    /// False for the simulation's model hosts, which do not boot.
    pub(crate) waits_for_boot: bool,
    /// Identifies this run in locks and logs on the hosts.
    pub(crate) operator: String,
    /// The user and working directory, for the hosts' journals.
    pub(crate) origin: String,
    /// Becomes `true` when Core asks the provider to stop.
    pub(crate) stop: watch::Sender<bool>,
    /// The resources that this run has planned or created.
    pub(crate) names: Names,
    /// The objects in the state that this run has encountered.
    pub(crate) in_state: InState,
    /// The errors of the hosts that a refresh found with another key than their `host_key`.
    pub(crate) wrong_keys: Mutex<HashMap<(String, HostKey), Diagnostic>>,
    /// The Talos image files that objects in this run use.
    pub(crate) claims: Claims,
    pub(crate) signers: Signers,
    /// The certificates of the CAs that this run has planned, by their URLs.
    pub(crate) authorities: Mutex<HashMap<Vec<String>, Vec<Certificate>>>,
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
    pub(crate) fn take<'a>(
        &self,
        when: When,
        owner: &str,
        hosts: impl IntoIterator<Item = &'a str>,
    ) -> bool {
        let mut taken = held(&self.0);
        let requested: BTreeSet<_> = hosts
            .into_iter()
            .map(|host| (when, owner.to_owned(), host.to_owned()))
            .collect();
        if requested.iter().any(|name| taken.contains(name)) {
            return false;
        }
        taken.extend(requested);
        true
    }

    /// Whether a creation in this run has reserved a name on any host.
    pub(crate) fn has(&self, when: When, name: &str) -> bool {
        let taken = held(&self.0);
        taken.iter().any(|(at, own, _)| *at == when && own == name)
    }
}

/// Whether the provider is configured.
#[derive(Clone)]
pub(crate) enum Setup {
    /// Not configured; only validation is possible.
    Missing,
    /// Part of the configuration is known only after apply.
    Unknown,
    Ready(Arc<Context>),
}

impl Setup {
    /// The known checksums of release archives; the defaults until the provider is configured.
    pub(crate) fn archives(&self) -> Archives {
        match self {
            Self::Ready(context) => context.archives.clone(),
            Self::Missing | Self::Unknown => Archives::default(),
        }
    }
}

/// An invalid SSH setting of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BadTarget {
    /// The attribute of the node.
    pub(crate) member: &'static str,
    /// The reason, as a sentence.
    pub(crate) why: String,
}

impl Context {
    /// Resolves a node's SSH settings. If `download.delivery` allows it, the host may also exchange the helper with other hosts.
    pub(crate) fn target(&self, node: &NodeConfig) -> Result<Target, BadTarget> {
        let target = self.logins.target(node)?;
        if self.downloads.delivery() != Delivery::Upload
            && let Ok(address) = node.address.as_ref().unwrap_or(&node.host).parse()
        {
            self.pool.relay_helper(&target, address);
        }
        Ok(target)
    }
}

/// The configured provider, or an error that says why there is none.
pub(crate) fn ready(setup: &Setup) -> Result<Arc<Context>, Diagnostics> {
    match setup {
        Setup::Ready(context) => Ok(Arc::clone(context)),
        Setup::Unknown => Err(Diagnostic::error(
            "The provider configuration is not known yet",
            "The provider block depends on a value that is known only after this apply. Apply \
             that dependency first with -target, or use values that are known at plan time.",
        )
        .into()),
        Setup::Missing => Err(Diagnostic::error(
            "The provider is not configured",
            "The CLI sent a request before configuring the provider. This is a bug; please report \
             it.",
        )
        .into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_can_be_reserved_once_per_host() {
        let names = Names::default();
        let owner = "etcd_cluster/k8s";
        assert!(names.take(When::Planned, owner, ["a", "b"]));
        assert!(names.take(When::Created, owner, ["a", "b"]));
        assert!(names.take(When::Planned, owner, ["c", "d"]), "other hosts");
        assert!(names.take(When::Planned, "etcd_cluster/events", ["a"]));
        for when in [When::Planned, When::Created] {
            assert!(!names.take(when, owner, ["b", "e"]));
        }
        assert!(
            names.take(When::Planned, owner, ["e"]),
            "a failed reservation reserves nothing"
        );
    }
}
