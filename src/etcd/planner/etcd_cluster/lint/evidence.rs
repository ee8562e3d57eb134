//! What the members themselves have reported. The linter's rules rely on nothing else.

use std::collections::BTreeSet;

use formats::etcd::{alarm::Alarm, quorum::Quorum};

use crate::{
    etcd_cluster::{
        change::Desired,
        state::inputs::membership::{Standing, standing},
    },
    name::NodeKey,
    observation::{
        facts::{EtcdFact, Fact, MemberFact},
        observed::Observed,
    },
};

#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    pub(super) desired: &'a Desired,
    pub(super) observed: &'a Observed,
}

impl<'a> Evidence<'a> {
    pub(super) fn standing(self, node: &NodeKey) -> Standing<'a> {
        standing(self.desired, self.observed, node)
    }

    pub(super) fn is_learner(self, node: &NodeKey) -> bool {
        matches!(self.standing(node), Standing::Learner(_))
    }

    /// The member list; empty if no member with quorum returned it.
    pub(super) fn listed(self) -> &'a [MemberFact] {
        self.observed.members().unwrap_or_default()
    }

    pub(super) fn entry(self, id: u64) -> Option<&'a MemberFact> {
        self.listed().iter().find(|member| member.id == id)
    }

    /// The IDs of the voters in the member list.
    pub(super) fn voters(self) -> BTreeSet<u64> {
        let voters = self.listed().iter().filter(|member| !member.is_learner);
        voters.map(|member| member.id).collect()
    }

    /// The quorum of the listed voters, or of all nodes if the list is unknown.
    pub(super) fn quorum(self) -> Quorum {
        Quorum::of(match self.voters().len() {
            0 => self.desired.nodes.len(),
            voters => voters,
        })
    }

    /// The responses of the configured nodes' members.
    pub(super) fn responses(self) -> impl Iterator<Item = &'a EtcdFact> {
        let keys = self.desired.nodes.keys();
        keys.filter_map(move |key| self.observed.member(key))
    }

    /// The responses of those that have completed a linearizable read as voters.
    pub(super) fn healthy(self) -> impl Iterator<Item = &'a EtcdFact> {
        self.responses().filter(|etcd| has_quorum(etcd))
    }

    /// Like [`Self::healthy`], with the listed old members of a migration.
    pub(super) fn healthy_with_old(self) -> impl Iterator<Item = &'a EtcdFact> {
        self.healthy().chain(self.healthy_old())
    }

    fn healthy_old(self) -> impl Iterator<Item = &'a EtcdFact> {
        let hosts = self.observed.hosts.values().filter_map(Fact::known);
        let responses = hosts.flat_map(|host| host.old_members.values());
        responses.filter(move |etcd| has_quorum(etcd) && self.entry(etcd.member_id).is_some())
    }

    /// The IDs of the listed voters that are known to have quorum, including former and old
    /// members.
    pub(super) fn serving_voters(self) -> BTreeSet<u64> {
        let hosts = &self.observed.hosts;
        let local = hosts.keys().filter_map(|key| self.observed.member(key));
        let local = local
            .filter(|etcd| has_quorum(etcd))
            .chain(self.healthy_old())
            .map(|etcd| etcd.member_id);
        let remote = hosts.values().filter_map(Fact::known);
        let serving: BTreeSet<u64> = local
            .chain(remote.flat_map(|host| host.healthy_remote_voters.iter().copied()))
            .collect();
        &serving & &self.voters()
    }

    pub(super) fn has_corrupt_alarm(self) -> bool {
        self.responses().any(|etcd| etcd.has_alarm(&Alarm::Corrupt))
    }
}

pub(super) fn has_quorum(etcd: &EtcdFact) -> bool {
    etcd.linearizable && !etcd.is_learner && etcd.leader_id != 0
}
