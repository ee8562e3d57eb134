//! What a configured provider has: ways to log in, a pool of connections, archives.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use host::{Pool, Target};
use planner::{archives::Archives, node::NodeConfig};
use tf_plugin::{Diagnostic, Diagnostics};
use tokio::sync::watch;

use crate::{
    common::held, download::Downloads, in_state::InState, services::Services, ssh::Logins,
    talos_artifact::Claims,
};

/// A configured provider. Each Configure makes one: what was stopped stays stopped, what comes after
/// is not, in a process that serves several runs too (`-debug`).
pub(crate) struct Context {
    pub(crate) pool: Pool,
    pub(crate) downloads: Downloads,
    /// What these must be.
    pub(crate) archives: Archives,
    pub(crate) services: Services,
    pub(crate) logins: Logins,
    /// False for the simulation's model hosts, which do not boot.
    pub(crate) waits_for_boot: bool,
    /// Names this run, for locks and logs on the hosts.
    pub(crate) operator: String,
    /// The user and the directory, for journals there: what comes from the same place again may be the
    /// same creation.
    pub(crate) origin: String,
    /// Turns true when Core asks to stop.
    pub(crate) stop: watch::Sender<bool>,
    /// Resources that were planned, and that were made, in this run.
    pub(crate) names: Names,
    /// Objects of the state that this run has met.
    pub(crate) in_state: InState,
    /// Files of Talos images that objects of this run want or have.
    pub(crate) claims: Claims,
}

/// When a name is taken: Core plans a creation once more just before it makes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum When {
    Planned,
    Made,
}

/// Names of new resources by host: two of one name would own the same things there.
#[derive(Debug, Default)]
pub(crate) struct Names(Mutex<BTreeSet<(When, String, String)>>);

impl Names {
    /// Takes the name of an owner on hosts; `false` if another creation of this run has it on one.
    pub(crate) fn take<'a>(
        &self,
        when: When,
        owner: &str,
        hosts: impl IntoIterator<Item = &'a str>,
    ) -> bool {
        let mut taken = held(&self.0);
        let wanted: BTreeSet<_> = hosts
            .into_iter()
            .map(|host| (when, owner.to_owned(), host.to_owned()))
            .collect();
        if wanted.iter().any(|name| taken.contains(name)) {
            return false;
        }
        taken.extend(wanted);
        true
    }
}

/// How far the provider is configured.
#[derive(Clone)]
pub(crate) enum Setup {
    /// Not at all: only validation is possible.
    Missing,
    /// Something in the configuration is known only after apply.
    Unknown,
    /// Ready to work.
    Ready(Arc<Context>),
}

impl Setup {
    /// What is known of release archives; nothing before the provider is configured.
    pub(crate) fn archives(&self) -> Archives {
        match self {
            Self::Ready(context) => context.archives.clone(),
            Self::Missing | Self::Unknown => Archives::default(),
        }
    }
}

/// A node names what is not there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BadTarget {
    /// Member of the node.
    pub(crate) member: &'static str,
    /// A sentence.
    pub(crate) why: String,
}

impl Context {
    /// How to reach a node.
    pub(crate) fn target(&self, node: &NodeConfig) -> Result<Target, BadTarget> {
        self.logins.target(node)
    }
}

/// The configured provider, or why there is none.
pub(crate) fn ready(setup: &Setup) -> Result<Arc<Context>, Diagnostics> {
    match setup {
        Setup::Ready(context) => Ok(Arc::clone(context)),
        Setup::Unknown => Err(Diagnostic::error(
            "The provider's configuration is not known yet",
            "Something in the provider block is made by this same apply. Apply that first (with \
             -target), or use values that are known.",
        )
        .into()),
        Setup::Missing => Err(Diagnostic::error(
            "The provider is not configured",
            "Core asked for work before it configured the provider. Please report this.",
        )
        .into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_taken_once_on_a_host() {
        let names = Names::default();
        let owner = "etcd_cluster/k8s";
        assert!(names.take(When::Planned, owner, ["a", "b"]));
        assert!(names.take(When::Made, owner, ["a", "b"]));
        assert!(names.take(When::Planned, owner, ["c", "d"]), "other hosts");
        assert!(names.take(When::Planned, "etcd_cluster/events", ["a"]));
        for when in [When::Planned, When::Made] {
            assert!(!names.take(when, owner, ["b", "e"]));
        }
        assert!(
            names.take(When::Planned, owner, ["e"]),
            "nothing was half taken"
        );
    }
}
