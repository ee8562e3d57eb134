//! The observed state of a resource's hosts.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use formats::pki::{revocation, serial::Serial};
use planning::private_state::{self, TooNew};
use serde::{Deserialize, Serialize};

use crate::{
    consent::Consent,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, Transient},
        generation::Digests,
        holdings::{Holdings, UNSAVED_PREFIX},
    },
};

/// The facts of each node.
pub type Facts = BTreeMap<NodeKey, Fact<HostFacts>>;

/// The facts of all nodes. `Unknown` says why a host could not be observed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Observed {
    /// Facts by node key.
    pub hosts: BTreeMap<NodeKey, Fact<HostFacts>>,
    /// The last known machine IDs of nodes that were not found on their hosts this time.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    machines: BTreeMap<NodeKey, String>,
    /// The serial numbers that earlier observations found revoked. They are kept here so that they
    /// survive when every host is replaced.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    revoked: BTreeSet<Serial>,
    /// The certificates that the nodes have had, and that are not known to be revoked.
    #[serde(default, skip_serializing_if = "Holdings::is_empty")]
    pub holdings: Holdings,
    /// For a client certificate: whether its cluster can be destroyed while its hosts are down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cluster_disposable: bool,
    /// The triggers of completed restores that the observed hosts no longer record, for example
    /// because they were reinstalled.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    used_triggers: BTreeSet<String>,
    /// The revision at which a restore has started the cluster, if the observed hosts no longer
    /// record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restored_revision: Option<i64>,
    /// The controller's time from before to after the observation, if it was noted.
    #[serde(skip)]
    pub period_ms: Transient<RangeInclusive<i64>>,
}

/// What a plan passes to its apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Planned {
    /// The disruptions that it has announced.
    #[serde(default, skip_serializing_if = "Consent::is_empty")]
    pub consent: Consent,
    /// The digests of the plan's configuration, if the apply records a generation. The apply cannot
    /// recompute them, because Terraform passes it the configuration without `ignore_changes`
    /// applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digests: Option<Digests>,
    /// The record of the creation that the update completes, which no state has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsaved_record: Option<String>,
}

impl Planned {
    /// Reads planned private state.
    pub fn load(private: &[u8]) -> Self {
        private_state::load_planned(private)
    }
}

impl Observed {
    /// A fresh observation.
    pub fn of(hosts: BTreeMap<NodeKey, Fact<HostFacts>>) -> Self {
        Self { hosts, ..Self::default() }
    }

    /// A fresh observation, with the period against which the hosts' clocks are checked.
    pub fn during(hosts: Facts, period_ms: RangeInclusive<i64>) -> Self {
        Self { period_ms: period_ms.into(), ..Self::of(hosts) }
    }

    /// Adds the last known machine IDs of the nodes that were not found, so that a refresh during
    /// an outage or a change of addresses does not forget which machine a member is on. Revocations
    /// and what earlier restores have used are kept as well.
    #[must_use]
    pub fn with_last_known_machines(mut self, before: &Self) -> Self {
        let missing = self.hosts.keys().filter(|key| {
            self.machine(key).is_none()
                || (self.machine(key) != before.last_known_machine_id(key)
                    && self.host(key).and_then(HostFacts::node).as_ref() != Some(key))
        });
        let known = missing
            .filter_map(|key| Some((key.clone(), before.last_known_machine_id(key)?.to_owned())));
        let known: Vec<_> = known.collect();
        self.machines.extend(known);
        self.used_triggers = &before.used_triggers() - &self.triggers_on_hosts();
        self.succeeding(before)
    }

    /// Adds what a cluster must not forget when it is recovered: its revocations, and the revisions
    /// that it has used.
    #[must_use]
    pub fn succeeding(mut self, before: &Self) -> Self {
        self = self.with_certificates_of(before);
        self.is_cluster_disposable |= before.is_cluster_disposable;
        if before.restored_revision() > self.restored_revision() {
            self.restored_revision = before.restored_revision();
        }
        self
    }

    /// Adds the revocations and the certificates that another observation knows of.
    #[must_use]
    pub fn with_certificates_of(mut self, other: &Self) -> Self {
        self.revoked.extend(other.revoked());
        self.holdings.extend(other.holdings.iter().cloned());
        for (key, fact) in other.hosts.iter().chain(&self.hosts) {
            if let Fact::Known(host) = fact {
                self.holdings.observe(key, host);
            }
        }
        let listed = self.revoked_on_hosts();
        self.holdings.retain(|holding| {
            let may_be_in_use = matches!(self.hosts.get(&holding.node), Some(Fact::Unknown(_)));
            may_be_in_use || !listed.contains(&holding.serial)
        });
        self
    }

    /// Drops the holdings, and the facts from which they would be derived again.
    pub fn forget_certificates(&mut self) {
        self.holdings = Holdings::default();
        self.forget_unsaved_records();
        for fact in self.hosts.values_mut() {
            if let Fact::Known(host) = fact {
                host.certificates.clear();
            }
        }
    }

    /// Drops the hosts' records of unsaved certificates, which a completed apply deletes.
    pub fn forget_unsaved_records(&mut self) {
        for fact in self.hosts.values_mut() {
            if let Fact::Known(host) = fact {
                host.files.retain(|path, _| !path.starts_with(UNSAVED_PREFIX));
            }
        }
    }

    /// The highest revision at which a restore is known to have started the cluster.
    pub(crate) fn restored_revision(&self) -> Option<i64> {
        self.restored_revision.max(self.restored_revision_on_hosts())
    }

    /// The ID of the machine on which a node was last found, even if its host is now another one.
    pub(crate) fn last_known_machine_id(&self, key: &NodeKey) -> Option<&str> {
        self.machines.get(key).map(String::as_str).or_else(|| self.machine(key))
    }

    /// Replaces all that is known about the machine of a node, except for its revocations and what
    /// its restores have used.
    pub fn replace_machine(&mut self, key: &NodeKey, host: Fact<HostFacts>) {
        self.revoked = self.revoked();
        self.used_triggers = self.used_triggers();
        self.restored_revision = self.restored_revision();
        self.machines.remove(key);
        self.hosts.insert(key.clone(), host);
    }

    /// Adds serial numbers that are known to be revoked.
    #[must_use]
    pub fn with_revoked(mut self, serials: &BTreeSet<Serial>) -> Self {
        self.revoked.extend(serials);
        self
    }

    /// The serial numbers in the revocation lists of the observed hosts, and of their data disks.
    fn revoked_on_hosts(&self) -> BTreeSet<Serial> {
        let hosts = self.hosts.values().filter_map(Fact::known);
        let on_disks = hosts.clone().filter_map(|host| host.copies.as_ref()?.revoked.as_ref());
        let files = hosts.flat_map(|host| &host.files);
        let lists = files.filter(|(path, _)| path.ends_with(revocation::LIST_END));
        let texts = lists.filter_map(|(_, file)| file.content.as_deref());
        texts.flat_map(revocation::parse).chain(on_disks.flatten().copied()).collect()
    }

    /// Every serial number that is known to be revoked.
    pub fn revoked(&self) -> BTreeSet<Serial> {
        &self.revoked | &self.revoked_on_hosts()
    }

    /// The trigger of every restore that is known to have completed.
    pub(crate) fn used_triggers(&self) -> BTreeSet<String> {
        &self.used_triggers | &self.triggers_on_hosts()
    }

    /// The current or last known machine ID of a node's host.
    pub fn machine(&self, key: &NodeKey) -> Option<&str> {
        let observed = self.host(key).map(|host| host.machine_id.as_str());
        observed.filter(|id| !id.is_empty()).or_else(|| self.machines.get(key).map(String::as_str))
    }

    /// The facts of a node, if it was observed.
    pub fn host(&self, key: &NodeKey) -> Option<&HostFacts> {
        self.hosts.get(key).and_then(Fact::known)
    }

    /// Mutable access to the facts of the observed nodes.
    pub(crate) fn hosts_mut(&mut self) -> impl Iterator<Item = (&NodeKey, &mut HostFacts)> {
        self.hosts.iter_mut().filter_map(|(key, fact)| match fact {
            Fact::Known(host) => Some((key, host)),
            Fact::Unknown(_) => None,
        })
    }

    /// Whether all hosts were observed and none has the resource.
    pub fn is_gone(&self) -> bool {
        let mut hosts = self.hosts.values();
        hosts.all(|fact| fact.known().is_some_and(|host| host.owner.is_none()))
    }

    /// Whether both remember the same machine IDs for unobserved nodes.
    pub(crate) fn remembers_same_machines(&self, other: &Self) -> bool {
        self.machines == other.machines
    }

    /// Whether both know the same for a later revocation.
    pub fn remembers_same_certificates(&self, other: &Self) -> bool {
        self.holdings == other.holdings && self.is_cluster_disposable == other.is_cluster_disposable
    }

    /// Encodes the facts as private state.
    pub fn store(&self) -> Vec<u8> {
        private_state::store(self)
    }

    /// The planned private state: these facts, and what the plan passes on.
    pub fn store_planned(&self, planned: &Planned) -> Vec<u8> {
        private_state::store_with(self, Some(planned))
    }

    /// The facts in private state, or none. Only a plan reports that it cannot be decoded.
    pub fn stored(bytes: &[u8]) -> Self {
        Self::load(bytes).ok().flatten().unwrap_or_default()
    }

    /// Decodes private state. Returns `None` if it is empty or unreadable, and [`TooNew`] if a
    /// newer provider wrote it.
    pub fn load(bytes: &[u8]) -> Result<Option<Self>, TooNew> {
        private_state::load(bytes)
    }
}
