//! A cluster as it was seen.

use std::borrow::Cow;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{
            manifest::{Manifest, disks_on},
            origin::Origin,
        },
    },
    name::{Name, NodeKey},
    observation::{
        facts::{EtcdFact, Fact, MemberFact, PortConflict},
        observed::Observed,
    },
};

impl Observed {
    /// What the member of a node answers, if it answers. The answer of another service on its port does not count.
    pub fn member(&self, key: &NodeKey) -> Option<&EtcdFact> {
        let etcd = self.host(key)?.etcd.as_ref();
        etcd.filter(|etcd| etcd.reachable && self.port_holder(key).is_none())
    }

    /// Other services that compete for the ports of a member, once a unit of this provider is to run it.
    pub(crate) fn port_conflicts(&self, key: &NodeKey) -> &[PortConflict] {
        let is_ours = || {
            self.manifest(key)
                .is_some_and(|manifest| manifest.origin.is_none())
        };
        match self.host(key) {
            Some(host) if !host.port_conflicts.is_empty() && is_ours() => &host.port_conflicts,
            _ => &[],
        }
    }

    /// The one among them that listens now.
    pub(crate) fn port_holder(&self, key: &NodeKey) -> Option<&PortConflict> {
        let mut conflicts = self.port_conflicts(key).iter();
        conflicts.find(|conflict| conflict.held_address.is_some())
    }

    /// Whether the host of a node was seen, and has the data of its member.
    pub fn has_data(&self, desired: &Desired, key: &NodeKey) -> bool {
        self.host(key).is_some_and(|host| {
            disks_on(desired, host)
                .paths(&desired.name, key)
                .missing(host)
                .is_none()
        })
    }

    /// Whether the member of a node has its data elsewhere than it should.
    pub fn is_on_other_disks(&self, desired: &Desired, key: &NodeKey) -> bool {
        self.host(key)
            .is_some_and(|host| disks_on(desired, host) != desired.disks)
    }

    /// The cluster with the directories that the member of a node has now.
    pub fn located<'a>(&self, desired: &'a Desired, key: &NodeKey) -> Cow<'a, Desired> {
        match self.host(key).map(|host| disks_on(desired, host)) {
            Some(disks) if disks != desired.disks => {
                Cow::Owned(desired.with(|next| next.disks = disks))
            }
            _ => Cow::Borrowed(desired),
        }
    }

    /// The manifest on a node's host.
    pub fn manifest(&self, key: &NodeKey) -> Option<Manifest> {
        Manifest::on(self.host(key)?)
    }

    /// Whether some host has written down that an apply gives the member of a node this peer URL.
    pub(crate) fn is_entered(&self, key: &NodeKey, url: &str) -> bool {
        let mut manifests = self.hosts.keys().filter_map(|host| self.manifest(host));
        manifests.any(|manifest| manifest.entered.get(url) == Some(key))
    }

    /// The text of the configuration file of a member, as its host has it.
    pub(crate) fn configuration(&self, cluster: &Name, key: &NodeKey) -> Option<&str> {
        let path = names::configuration(cluster, key);
        self.host(key)?.files.get(&path)?.content.as_deref()
    }

    /// The member that another tool still runs in the place of that of a node.
    pub fn origin(&self, key: &NodeKey) -> Option<Origin> {
        self.manifest(key)?.origin
    }

    /// Whether the cluster is adopted and no more: another tool runs its members, and no apply has begun to stop one.
    pub(crate) fn is_adopted(&self) -> bool {
        let mut manifests = self
            .hosts
            .keys()
            .filter_map(|key| self.manifest(key))
            .peekable();
        manifests.peek().is_some()
            && manifests.all(|manifest| manifest.origin.is_some_and(|origin| origin.is_untouched))
    }

    /// Whether the cluster had its first quorum, by what any host wrote down.
    pub fn bootstrapped(&self) -> bool {
        self.hosts.keys().any(|key| {
            self.manifest(key)
                .is_some_and(|manifest| manifest.bootstrapped)
        })
    }

    /// The member list, as a member with a quorum sees it. One that sees a quorum and did not tell
    /// its list has an empty one here, which says nothing.
    pub fn members(&self) -> Option<&[MemberFact]> {
        self.hosts
            .keys()
            .filter_map(|key| self.member(key))
            .find(|etcd| etcd.linearizable && !etcd.members.is_empty())
            .map(|etcd| etcd.members.as_slice())
    }

    /// Whether the member of a node answers for another cluster than the one that has a quorum: it has data from
    /// before a restore.
    pub(crate) fn is_outdated(&self, key: &NodeKey) -> bool {
        let mut others = self.hosts.keys().filter_map(|other| self.member(other));
        let now = others.find(|etcd| etcd.linearizable);
        let own = self.member(key).filter(|etcd| !etcd.linearizable);
        own.zip(now)
            .is_some_and(|(own, now)| own.cluster_id != now.cluster_id && own.cluster_id != 0)
    }

    /// A member that votes, answers, and sees a quorum.
    pub fn is_healthy(&self, key: &NodeKey) -> bool {
        self.member(key)
            .is_some_and(|etcd| etcd.linearizable && !etcd.is_learner && etcd.leader_id != 0)
    }

    /// Whether the member of a node takes itself for the leader.
    pub fn leads(&self, key: &NodeKey) -> bool {
        self.member(key)
            .is_some_and(|etcd| etcd.leader_id != 0 && etcd.leader_id == etcd.member_id)
    }

    /// The facts after members have left the list, from which the rest of a plan is foreseen.
    pub(crate) fn without_members(&self, leaves: impl Fn(u64) -> bool) -> Self {
        let mut after = self.clone();
        for etcd in after.answers_mut() {
            etcd.members.retain(|member| !leaves(member.id));
            etcd.reachable &= !leaves(etcd.member_id);
        }
        after
    }

    /// What members have answered, to be changed.
    pub(crate) fn answers_mut(&mut self) -> impl Iterator<Item = &mut EtcdFact> {
        self.hosts.values_mut().filter_map(|fact| match fact {
            Fact::Known(host) => host.etcd.as_mut(),
            Fact::Unknown(_) => None,
        })
    }

    /// What was seen, led by none of the nodes. The leader changes by itself: what is said before a change
    /// must not depend on it.
    #[must_use]
    pub fn without_leader(&self) -> Self {
        let mut observed = self.clone();
        for etcd in observed.answers_mut().filter(|etcd| etcd.leader_id != 0) {
            // Members that agree on a leader still do, and no member has such an id.
            etcd.leader_id = !etcd.leader_id;
        }
        observed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{
        config, desired, etcd_mut, host_mut, key, lose, observed, read, silence,
    };

    #[test]
    fn unknown_is_never_healthy() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        assert!(seen.is_healthy(&key("2")));
        etcd_mut(&mut seen, "1").linearizable = false;
        etcd_mut(&mut seen, "2").leader_id = 0;
        etcd_mut(&mut seen, "3").is_learner = true;
        for node in ["1", "2", "3", "4"] {
            assert!(!seen.is_healthy(&key(node)), "{node}");
        }
        let mut seen = observed(&desired);
        silence(&mut seen, "1");
        host_mut(&mut seen, "2").etcd = None;
        lose(&mut seen, "3");
        for node in ["1", "2", "3"] {
            assert!(!seen.is_healthy(&key(node)), "{node}");
        }
    }

    #[test]
    fn one_manifest_is_enough_to_know_that_the_cluster_exists() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        for node in ["1", "2"] {
            host_mut(&mut seen, node).owner = None;
        }
        assert!(seen.bootstrapped());
        lose(&mut seen, "3");
        assert!(!seen.bootstrapped());
    }

    #[test]
    fn a_manifest_of_a_newer_format_is_not_read() {
        let desired = desired(1);
        let mut seen = observed(&desired);
        let owner = host_mut(&mut seen, "1").owner.as_mut().expect("an owner");
        owner.manifest = owner.manifest.replace("\"format\":1", "\"format\":2");
        assert_eq!(seen.manifest(&key("1")), None);
    }

    #[test]
    fn private_bytes_come_back() {
        let mut seen = observed(&desired(3));
        lose(&mut seen, "2");
        let bytes = seen.store();
        assert_eq!(bytes, seen.store());
        assert_eq!(Observed::load(&bytes), Ok(Some(seen)));
        assert_eq!(Observed::load(b""), Ok(None));
    }

    #[test]
    fn private_bytes_of_the_largest_cluster_stay_small() {
        let size = observed(&read(&config(9))).store().len();
        assert!(size < 32 * 1024, "{size}");
    }
}
