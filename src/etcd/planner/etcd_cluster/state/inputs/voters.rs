//! The voting members and their health, as observed and as the steps of a plan leave them.

use std::collections::{BTreeMap, BTreeSet};

use formats::etcd::quorum::Quorum;
use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        state::inputs::membership::{
            Standing, listed_former, old_members, standing, unknown_members,
        },
        step::Step,
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// The voters, each with whether it is known to be healthy.
#[derive(Clone, Debug)]
pub(crate) struct Voters {
    nodes: BTreeMap<NodeKey, bool>,
    /// Former, old and unmanaged members, by ID.
    others: BTreeMap<u64, bool>,
}

impl Voters {
    /// Without a member list, every node counts as one.
    pub(crate) fn observed(desired: &Desired, observed: &Observed) -> Self {
        let nodes = desired.nodes.keys().filter_map(|key| {
            let is_own = match standing(desired, observed, key) {
                Standing::Absent | Standing::Learner(_) => return None,
                Standing::Unknown => true,
                Standing::Voter(member) => {
                    observed.member(key).is_some_and(|etcd| etcd.member_id == member.id)
                }
            };
            let is_healthy =
                is_own && observed.is_healthy(key) && !is_skipped_by_rotation(desired, key);
            Some((key.clone(), is_healthy))
        });
        let healthy = healthy_ids(desired, observed);
        let former = listed_former(desired, observed).into_iter().map(|(_, member)| member);
        let others = former
            .chain(unknown_members(desired, observed))
            .chain(old_members(desired, observed))
            .filter(|member| !member.is_learner)
            .map(|member| (member.id, healthy.contains(&member.id)));
        Self { nodes: nodes.collect(), others: others.collect() }
    }

    /// Lowers the fault tolerance that `step` states from that of a healthy cluster to what these
    /// voters leave.
    pub(crate) fn with_remaining_tolerance(&self, step: Step) -> Step {
        if let Some((node, nominal)) = step.outage() {
            return step.with_tolerance(nominal.min(self.tolerance_without(node)));
        }
        let Step::RetireMember { member_id, tolerance, .. } = step else {
            return step;
        };
        let after = self.without(member_id);
        let left = Quorum::of(after.total()).spare(after.healthy());
        step.with_tolerance(left.min(Some(tolerance)))
    }

    /// The voters without a member that belongs to no node.
    pub(crate) fn without(&self, member_id: u64) -> Self {
        let mut left = self.clone();
        left.others.remove(&member_id);
        left
    }

    /// Whether the member of a node is a healthy voter.
    pub(crate) fn serves(&self, key: &NodeKey) -> bool {
        self.nodes.get(key) == Some(&true)
    }

    pub(crate) fn total(&self) -> usize {
        self.nodes.len() + self.others.len()
    }

    pub(crate) fn healthy(&self) -> usize {
        let all = self.nodes.values().chain(self.others.values());
        all.filter(|is_healthy| **is_healthy).count()
    }

    /// How many must be healthy for etcd of this version to add a member.
    pub(crate) fn needed_to_add(&self, version: Option<&Version>) -> usize {
        let total = self.total();
        let needs_all = version.is_some_and(needs_all_voters) || total == 1;
        if needs_all { total } else { Quorum::of(total + 1).size() }
    }

    /// The voters that belong to no configured node.
    pub(crate) fn others(&self) -> usize {
        self.others.len()
    }

    /// The healthy voters that belong to no configured node.
    pub(crate) fn healthy_others(&self) -> usize {
        self.others.values().filter(|is_healthy| **is_healthy).count()
    }

    /// Nodes whose members vote and are not known to be healthy.
    pub(crate) fn unhealthy(&self) -> impl Iterator<Item = &NodeKey> {
        let nodes = self.nodes.iter();
        nodes.filter_map(|(key, is_healthy)| (!is_healthy).then_some(key))
    }

    /// Further failures that the cluster tolerates while `node` is down; `None` if it has no quorum
    /// then.
    fn tolerance_without(&self, node: &NodeKey) -> Option<usize> {
        let own = usize::from(self.serves(node));
        Quorum::of(self.total()).spare(self.healthy() - own)
    }
}

/// Whether a release adds a member only while every voter is connected. 3.5.30 and 3.6.11 relaxed
/// this to a quorum.
pub(crate) fn needs_all_voters(version: &Version) -> bool {
    matches!((version.minor, version.patch), (5, ..30) | (6, ..11))
}

/// Whether a CA rotation proceeds without the member of a node.
fn is_skipped_by_rotation(desired: &Desired, key: &NodeKey) -> bool {
    let exceptions = desired.change.exceptions.as_ref();
    exceptions.is_some_and(|exceptions| exceptions.without.contains(key))
}

/// Failures that a healthy cluster tolerates while one member is down; `None` if the others are not
/// a quorum. This is an upper bound: [`Voters::with_remaining_tolerance`] lowers it for each step
/// of a plan.
pub(crate) fn tolerance(desired: &Desired) -> Option<usize> {
    let members = desired.nodes.len();
    let exceptions = desired.change.exceptions.as_ref();
    let down = 1 + exceptions.map_or(0, |exceptions| exceptions.without.len());
    Quorum::of(members).spare(members.saturating_sub(down))
}

/// The IDs of members that are known to have quorum.
pub(crate) fn healthy_ids(desired: &Desired, observed: &Observed) -> BTreeSet<u64> {
    let ids = |key: &NodeKey| observed.member(key).map(|etcd| etcd.member_id);
    let nodes = desired.nodes.keys();
    // A removed node is still observed by the refresh, and later through the other members.
    let removed = desired.change.former.iter().map(|former| &former.key);
    let removed = removed.filter(|key| !desired.nodes.contains_key(*key));
    let healthy = nodes.chain(removed).filter(|key| observed.is_healthy(key));
    let hosts = observed.hosts.values().filter_map(|fact| fact.known());
    let remote = hosts.flat_map(|host| host.healthy_remote_voters.iter().copied());
    let old = observed.serving_old_members().map(|etcd| etcd.member_id);
    healthy.filter_map(ids).chain(remote).chain(old).collect()
}
