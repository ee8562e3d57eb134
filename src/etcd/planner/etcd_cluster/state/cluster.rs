//! The state of a cluster, derived once for each observation.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use formats::{etcd::quorum::Quorum, pki::serial::Serial};
use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        state::inputs::{
            membership::{Standing, standing},
            versions::{change_format, running},
            voters::Voters,
        },
        step::Step,
    },
    lifecycle::{
        leave::{self, AsOf},
        on_hosts::OnHostsExt as _,
    },
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// The observed state of one member.
#[derive(Clone, Debug)]
struct Member {
    /// Its entry in the member list.
    entry: Option<MemberFact>,
    is_healthy: bool,
    has_data: bool,
    version: Option<Version>,
}

/// A cluster as it was observed. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ClusterState<'a> {
    pub(crate) desired: &'a Desired,
    /// Other modules read it through the methods in `facts`.
    pub(super) observed: Arc<Observed>,
    members: Arc<BTreeMap<NodeKey, Member>>,
    has_member_list: bool,
    is_bootstrapped: bool,
    quorum: Quorum,
    voters: Voters,
    format_change: Option<Step>,
    /// The serial numbers that every revocation list must have, once a node has asked for them.
    pub(super) required_revocations: OnceLock<BTreeSet<Serial>>,
}

impl<'a> ClusterState<'a> {
    /// Derives the state from an observation.
    pub fn new(desired: &'a Desired, observed: &Observed) -> Self {
        Self::derive(desired, &Arc::new(observed.clone()))
    }

    /// The same facts, for another configuration.
    pub(crate) fn towards<'b>(&self, desired: &'b Desired) -> ClusterState<'b>
    where
        'a: 'b,
    {
        if std::ptr::eq(desired, self.desired) {
            return self.clone();
        }
        ClusterState::derive(desired, &self.observed)
    }

    fn derive(desired: &'a Desired, facts: &Arc<Observed>) -> Self {
        let observed = &**facts;
        // A refresh also observes the hosts of nodes that are being removed.
        let keys: BTreeSet<&NodeKey> = desired.nodes.keys().chain(observed.hosts.keys()).collect();
        let member = |key| Member {
            entry: match standing(desired, observed, key) {
                Standing::Voter(entry) | Standing::Learner(entry) => Some(entry.clone()),
                Standing::Absent | Standing::Unknown => None,
            },
            is_healthy: observed.is_healthy(key),
            has_data: observed.has_data(desired, key),
            version: running(desired, observed, key),
        };
        let list = observed.members();
        let voters = list.map(|list| list.iter().filter(|entry| !entry.is_learner).count());
        Self {
            desired,
            observed: Arc::clone(facts),
            members: Arc::new(keys.into_iter().map(|key| (key.clone(), member(key))).collect()),
            has_member_list: list.is_some(),
            // The members of an unfinished creation that serve change as those of any running
            // cluster do: one at a time, and others can only join them.
            is_bootstrapped: observed.bootstrapped()
                || (desired.change.alters_members
                    && observed.hosts.keys().any(|key| observed.is_healthy(key))),
            quorum: Quorum::of(voters.unwrap_or(desired.nodes.len()).max(1)),
            voters: Voters::observed(desired, observed),
            format_change: change_format(desired, observed),
            required_revocations: OnceLock::new(),
        }
    }

    /// The keys of the configured nodes.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &'a NodeKey> + Clone + use<'a> {
        self.desired.nodes.keys()
    }

    /// The role of a node in the member list.
    pub(crate) fn standing(&self, key: &NodeKey) -> Standing<'_> {
        match self.members.get(key).and_then(|member| member.entry.as_ref()) {
            Some(entry) if entry.is_learner => Standing::Learner(entry),
            Some(entry) => Standing::Voter(entry),
            None if self.has_member_list => Standing::Absent,
            None => Standing::Unknown,
        }
    }

    /// Nodes that are known not to be in the member list.
    pub fn absent(&self) -> Vec<&'a NodeKey> {
        let is_absent = |key: &&NodeKey| self.standing(key) == Standing::Absent;
        self.nodes().filter(is_absent).collect()
    }

    /// Whether the member of a node was observed to vote and to see a quorum.
    pub(crate) fn is_healthy(&self, key: &NodeKey) -> bool {
        self.members.get(key).is_some_and(|member| member.is_healthy)
    }

    /// The configured nodes whose members are healthy.
    pub(crate) fn healthy_nodes(&self) -> impl Iterator<Item = &'a NodeKey> {
        self.nodes().filter(|key| self.is_healthy(key))
    }

    /// The nodes whose healthy members would leave in a change to `next`.
    pub(crate) fn healthy_leaving(&self, next: &Desired) -> Vec<NodeKey> {
        let mut leaving = self.desired.leaving(next);
        leaving.retain(|key| self.is_healthy(key));
        leaving
    }

    /// Whether no member is known to serve.
    pub(crate) fn is_unavailable(&self) -> bool {
        self.healthy_nodes().next().is_none()
    }

    /// Whether the host of a node was observed with the data of its member.
    pub(crate) fn has_data(&self, key: &NodeKey) -> bool {
        self.members.get(key).is_some_and(|member| member.has_data)
    }

    /// The guard of a command that removes what was observed on the host of a node.
    pub(crate) fn as_observed(&self, key: &NodeKey) -> AsOf {
        self.host(key).map_or(AsOf(0), leave::as_observed)
    }

    /// Whether the cluster has run, every host answers, and none has its data.
    pub(crate) fn has_lost_all_data(&self) -> bool {
        let is_empty = |key| self.host(key).is_some() && !self.has_data(key);
        self.is_bootstrapped()
            && self.nodes().all(is_empty)
            && self.is_unavailable()
            && self.serving_old_members().next().is_none()
    }

    /// The etcd version that the member of a node runs, or that its unit starts.
    pub(crate) fn version(&self, key: &NodeKey) -> Option<Version> {
        self.members.get(key)?.version.clone()
    }

    /// Whether the member of a node runs another etcd version than the desired one.
    pub(crate) fn runs_other_version(&self, key: &NodeKey) -> bool {
        self.version(key).is_some_and(|version| version != self.desired.version)
    }

    /// The step that enables or cancels a downgrade, if one is due.
    pub(crate) fn format_change(&self) -> Option<&Step> {
        self.format_change.as_ref()
    }

    /// Whether the cluster has reached its first quorum, and no host has recorded that yet.
    pub(crate) fn has_unrecorded_quorum(&self) -> bool {
        self.is_bootstrapped && !self.observed.bootstrapped()
    }

    /// Whether the cluster has reached its first quorum. Unless its members must change, that
    /// counts only once a host has recorded it.
    pub(crate) fn is_bootstrapped(&self) -> bool {
        self.is_bootstrapped
    }

    /// Whether the other members already form a cluster that this one must join, once the bootstrap
    /// is recorded. It has been removed, or has lost the data that it served.
    pub(crate) fn is_late_for_bootstrap(&self, key: &NodeKey) -> bool {
        match self.standing(key) {
            Standing::Absent => true,
            Standing::Voter(entry) => entry.has_served && !self.has_data(key),
            Standing::Learner(_) | Standing::Unknown => false,
        }
    }

    /// The quorum of the voters in the member list, or of all nodes if no member returned the list.
    pub(crate) fn quorum(&self) -> Quorum {
        self.quorum
    }

    pub(crate) fn voters(&self) -> &Voters {
        &self.voters
    }
}
