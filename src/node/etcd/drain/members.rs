//! The members on this host, according to the ledger.

use std::time::Duration;

use formats::{etcd::member, name::Name, unit_state::UnitFileState};

use crate::{
    etcd::local,
    failure::Failed,
    files::root::Root,
    proto::{EtcdQuery, control_unit_request::Verb},
    state::lock,
    system::unit,
};

#[derive(Clone)]
pub(super) struct Member {
    pub(super) cluster: Name,
    pub(super) name: String,
    /// `None` while another tool runs the member, or if its configuration file is unusable.
    pub(super) query: Option<EtcdQuery>,
}

/// Lists the members in the order of their clusters' names, which is the order in which all hosts
/// take their leases.
pub(super) fn all(root: &Root) -> Result<Vec<Member>, Failed> {
    let ledger = local::ledger(root)?;
    let clusters = ledger.owners.iter().filter_map(|(name, owner)| {
        let cluster = member::cluster_of(name)?;
        if member::is_run_by_another_tool(&owner.manifest) {
            return Some(Member { cluster, name: String::new(), query: None });
        }
        let found = owner.items.keys().find_map(|path| {
            let name = path.rsplit('/').next()?.strip_suffix(member::CONFIGURATION_SUFFIX)?;
            Some((name.to_owned(), local::reach(root, owner, path)?))
        });
        let (name, query) = found.unzip();
        Some(Member { cluster, name: name.unwrap_or_default(), query })
    });
    Ok(clusters.collect())
}

impl Member {
    pub(super) fn unit(&self) -> String {
        format!("{}.service", self.name)
    }

    /// A member that cannot be inspected counts as running.
    pub(super) fn is_up(&self) -> Result<bool, Failed> {
        Ok(self.query.is_none() || unit::needs_stop(&unit::one(&self.unit())?))
    }

    /// Takes the lock that an apply holds on every host of the cluster.
    pub(super) fn lock(&self, root: &Root, holder: &str) -> Result<lock::Lock, Failed> {
        lock::take(root, &member::owner(&self.cluster), holder, Duration::ZERO)
    }

    pub(super) fn stop(&self, version: &str) -> Result<(), Failed> {
        let limits_shutdown = member::is_crash_safe(version);
        unit::interrupt(&self.unit(), Verb::Stop, limits_shutdown, unit::DEFAULT_TIMEOUT).map(drop)
    }

    pub(super) fn start(&self) -> Result<(), Failed> {
        unit::apply_verb(&self.unit(), Verb::Start, true, unit::DEFAULT_TIMEOUT).map(drop)
    }

    /// Starts the member as a boot would: not if an apply or an operator has disabled it. Fails
    /// while an apply has the lock, because that may have stopped it on purpose.
    pub(super) fn resume(&self, root: &Root) -> Result<(), Failed> {
        let _lock = self.lock(root, "etcd-node resume")?;
        if unit::file_state(&unit::one(&self.unit())?) == UnitFileState::Enabled {
            self.start()
        } else {
            Ok(())
        }
    }
}
