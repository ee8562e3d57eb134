//! The members on this host, according to the ledger.

use std::time::Duration;

use formats::{member, name::Name};

use crate::{
    etcd::local,
    failure::Failed,
    files::root::Root,
    proto::{EtcdQuery, control_unit_request::Verb, failure::Kind},
    state::{ledger::Ledger, lock},
    system::unit,
};

/// The time that systemd may take to accept or finish a job.
const JOB_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Clone)]
pub(super) struct Member {
    pub(super) cluster: Name,
    pub(super) name: String,
    /// `None` while another tool runs the member, or if its configuration file is unusable.
    pub(super) query: Option<EtcdQuery>,
}

/// In the order of the clusters' names, which is the order in which all hosts take their leases.
pub(super) fn all(root: &Root) -> Result<Vec<Member>, Failed> {
    if !rustix::process::geteuid().is_root() {
        return Err(
            Failed::new(Kind::PermissionDenied, "", "this command needs root").hint("Use sudo.")
        );
    }
    let ledger = Ledger::load(root)?;
    let clusters = ledger.owners.iter().filter_map(|(name, owner)| {
        let cluster = member::cluster_of(name)?;
        let mut files =
            owner.items.keys().filter(|path| path.ends_with(member::CONFIGURATION_SUFFIX));
        let placed = files.find_map(|path| local::read(root, path).ok());
        let placed = placed.filter(|_| !member::is_run_by_another_tool(&owner.manifest));
        let name = placed.as_ref().map(|placed| placed.member.clone()).unwrap_or_default();
        Some(Member { cluster, name, query: placed.as_ref().map(local::query) })
    });
    Ok(clusters.collect())
}

impl Member {
    fn unit(&self) -> String {
        format!("{}.service", self.name)
    }

    /// A member that cannot be inspected counts as running.
    pub(super) fn is_up(&self) -> Result<bool, Failed> {
        Ok(self.query.is_none() || unit::is_up(&unit::one(&self.unit())?))
    }

    /// Takes the lock that an apply holds on every host of the cluster.
    pub(super) fn lock(&self, root: &Root, holder: &str) -> Result<lock::Lock, Failed> {
        lock::take(root, &member::owner(&self.cluster), holder, Duration::ZERO)
    }

    pub(super) fn stop(&self, version: &str) -> Result<(), Failed> {
        let limits_drain = member::survives_a_crash(version);
        unit::interrupt(&self.unit(), Verb::Stop, limits_drain, JOB_TIMEOUT).map(drop)
    }

    /// Starts the member as a boot would: not if an apply or an operator has disabled it.
    pub(super) fn start(&self) -> Result<(), Failed> {
        if unit::one(&self.unit())?.unit_file_state == "enabled" {
            unit::apply_verb(&self.unit(), Verb::Start, true, JOB_TIMEOUT)?;
        }
        Ok(())
    }
}
