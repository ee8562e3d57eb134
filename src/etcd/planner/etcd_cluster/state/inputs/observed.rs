//! Queries on the observed facts of a cluster.

use std::{borrow::Cow, collections::BTreeSet};

use formats::etcd::configuration::Configuration;

use crate::{
    etcd_cluster::{
        change::Desired,
        spec::restore::Restored,
        state::inputs::{
            manifest::{Manifest, disks_on},
            origin::Origin,
        },
    },
    name::NodeKey,
    observation::{
        facts::{EtcdFact, Fact, FileKind, MemberFact, PortConflict},
        observed::Observed,
    },
};

impl Observed {
    /// The status of a node's member, if it is reachable. A response from another service on its
    /// port does not count.
    pub fn member(&self, key: &NodeKey) -> Option<&EtcdFact> {
        let etcd = self.host(key)?.etcd.as_ref();
        etcd.filter(|etcd| etcd.reachable && self.port_holder(key).is_none())
    }

    /// Other services that compete for a member's ports. Empty while the previous tool still runs
    /// the member.
    pub(crate) fn port_conflicts(&self, key: &NodeKey) -> &[PortConflict] {
        let is_ours = || self.manifest(key).is_some_and(|manifest| manifest.origin.is_none());
        match self.host(key) {
            Some(host) if !host.port_conflicts.is_empty() && is_ours() => &host.port_conflicts,
            _ => &[],
        }
    }

    /// The conflicting service that is currently listening.
    pub(crate) fn port_holder(&self, key: &NodeKey) -> Option<&PortConflict> {
        let mut conflicts = self.port_conflicts(key).iter();
        conflicts.find(|conflict| conflict.held_address.is_some())
    }

    /// Whether a node's host was observed and has its member's data.
    pub fn has_data(&self, desired: &Desired, key: &NodeKey) -> bool {
        self.host(key).is_some_and(|host| {
            disks_on(desired, host).paths(&desired.name, key).missing(host).is_none()
        })
    }

    /// Whether a member's data is not in the configured directories.
    pub fn is_on_other_disks(&self, desired: &Desired, key: &NodeKey) -> bool {
        self.host(key).is_some_and(|host| disks_on(desired, host) != desired.disks)
    }

    /// Whether a member's data reaches the configured directories by a rename.
    pub fn moves_by_rename(&self, desired: &Desired, key: &NodeKey) -> bool {
        self.host(key).is_some_and(|host| {
            let target = host.files.get(&desired.paths(key).data);
            Some(disks_on(desired, host)) == desired.disks.in_other_home()
                && desired.disks.allows_rename(&desired.name, key, host)
                && target.is_none_or(|file| file.kind == FileKind::Directory && !file.populated)
        })
    }

    /// The configuration with the directories that a node's member currently uses.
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

    /// Whether any host has recorded that an apply assigns this peer URL to a node's member.
    pub(crate) fn is_recorded_peer_url(&self, key: &NodeKey, url: &str) -> bool {
        let mut manifests = self.hosts.keys().filter_map(|host| self.manifest(host));
        manifests.any(|manifest| manifest.entered.get(url) == Some(key))
    }

    /// The contents of a member's configuration file on its host.
    pub(crate) fn configuration(
        &self,
        desired: &Desired,
        key: &NodeKey,
    ) -> Option<Configuration<'_>> {
        self.host(key)?.configuration(&desired.configuration_path(key))
    }

    /// The member that another tool still runs on a node.
    pub fn origin(&self, key: &NodeKey) -> Option<Origin> {
        self.manifest(key)?.origin
    }

    /// Whether any host has recorded that the cluster reached its first quorum.
    pub fn bootstrapped(&self) -> bool {
        self.hosts
            .keys()
            .any(|key| self.manifest(key).is_some_and(|manifest| manifest.bootstrapped))
    }

    /// The triggers of the completed restores that the observed hosts record.
    pub(crate) fn triggers_on_hosts(&self) -> BTreeSet<String> {
        let mut triggers = BTreeSet::new();
        for manifest in self.hosts.keys().filter_map(|key| self.manifest(key)) {
            let completed = manifest.restored.filter(|mark| mark.is_done);
            triggers.extend(completed.and_then(|mark| mark.trigger));
            triggers.extend(manifest.earlier_triggers);
        }
        triggers
    }

    /// The highest revision at which the observed hosts record that a restore has started.
    pub(crate) fn restored_revision_on_hosts(&self) -> Option<i64> {
        let marks = self.hosts.keys().filter_map(|key| self.manifest(key)?.restored);
        marks.map(|mark| mark.revision.unwrap_or(mark.revision_bump)).max()
    }

    /// The highest revision that a member, a copy or a restore is known to have reached.
    pub fn highest_revision(&self) -> i64 {
        let mut revisions = Vec::from_iter(self.restored_revision());
        for host in self.hosts.values().filter_map(Fact::known) {
            revisions.extend(host.etcd.as_ref().and_then(|member| member.revision.observed()));
            let Some(copies) = &host.copies else { continue };
            revisions.extend(copies.member_revision);
            revisions.extend(copies.databases.iter().map(|database| database.revision));
            let points = copies.buckets.iter().flat_map(|bucket| bucket.point.iter().flatten());
            revisions.extend(points.filter_map(|point| point.revision));
        }
        revisions.into_iter().max().unwrap_or_default()
    }

    /// The records of a restore on the hosts of the configured nodes.
    pub(crate) fn restore_marks(&self, desired: &Desired) -> Vec<Restored> {
        let keys = desired.nodes.keys();
        keys.filter_map(|key| self.manifest(key)?.restored).collect()
    }

    /// The member list, from a member with quorum. An empty list means that the request failed, and
    /// is ignored.
    pub fn members(&self) -> Option<&[MemberFact]> {
        let own = self.hosts.keys().filter_map(|key| self.member(key));
        let old = self.old_responses().map(|(_, _, etcd)| etcd);
        own.chain(old.filter(|etcd| etcd.reachable))
            .find(|etcd| etcd.linearizable && !etcd.members.is_empty())
            .map(|etcd| etcd.members.as_slice())
    }

    /// The responses from the old members of a migration, each with the node that queried it and
    /// the endpoint.
    pub(crate) fn old_responses(&self) -> impl Iterator<Item = (&NodeKey, &str, &EtcdFact)> {
        self.hosts.iter().flat_map(|(key, fact)| {
            let responses = fact.known().into_iter().flat_map(|host| &host.old_members);
            responses.map(move |(endpoint, etcd)| (key, endpoint.as_str(), etcd))
        })
    }

    /// Whether a response is from a healthy member that the member list has as a voter.
    pub(crate) fn is_serving_voter(&self, etcd: &EtcdFact) -> bool {
        let mut listed = self.members().into_iter().flatten();
        etcd.health().is_healthy()
            && listed.any(|member| member.id == etcd.member_id && !member.is_learner)
    }

    /// The responses of old members that are voters with quorum. A member appears once for each
    /// host that reached it.
    pub(crate) fn serving_old_members(&self) -> impl Iterator<Item = &EtcdFact> {
        let responses = self.old_responses().map(|(_, _, etcd)| etcd);
        responses.filter(|etcd| self.is_serving_voter(etcd))
    }

    /// Whether a node's member is known to be healthy.
    pub fn is_healthy(&self, key: &NodeKey) -> bool {
        self.member(key).is_some_and(|etcd| etcd.health().is_healthy())
    }

    /// Whether a node's member reports itself as the leader.
    pub fn leads(&self, key: &NodeKey) -> bool {
        self.member(key).is_some_and(|etcd| etcd.leader_id != 0 && etcd.leader_id == etcd.member_id)
    }

    pub(crate) fn responses_mut(&mut self) -> impl Iterator<Item = &mut EtcdFact> {
        self.hosts_mut().flat_map(|(_, host)| {
            let own = host.etcd.iter_mut().chain(&mut host.etcd_in_rotation);
            own.chain(host.old_members.values_mut())
        })
    }

    /// The same facts with the responses of members that an unfinished CA rotation or takeover has
    /// moved to other roots.
    pub(crate) fn with_members_in_rotation(&self) -> Self {
        let mut observed = self.clone();
        for fact in observed.hosts.values_mut() {
            if let Fact::Known(host) = fact {
                host.etcd = host.etcd_in_rotation.take().or_else(|| host.etcd.take());
            }
        }
        observed
    }

    /// The same facts with no node as the leader. Leadership can change at any time, so a forecast
    /// must not depend on it.
    #[must_use]
    pub fn without_leader(&self) -> Self {
        let mut observed = self.clone();
        for etcd in observed.responses_mut().filter(|etcd| etcd.leader_id != 0) {
            // Inverting the ID preserves agreement between members, and matches no member.
            etcd.leader_id = !etcd.leader_id;
        }
        observed
    }
}

#[cfg(test)]
mod tests {
    use formats::etcd::alarm::Alarm;

    use super::*;
    use crate::etcd_cluster::fixture::{
        config, desired, etcd_mut, host_mut, key, lose, observed, read, silence, unlist,
    };

    #[test]
    fn unknown_is_never_healthy() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert!(facts.is_healthy(&key("2")));
        etcd_mut(&mut facts, "1").linearizable = false;
        etcd_mut(&mut facts, "2").leader_id = 0;
        etcd_mut(&mut facts, "3").is_learner = true;
        for node in ["1", "2", "3", "4"] {
            assert!(!facts.is_healthy(&key(node)), "{node}");
        }
        let mut facts = observed(&desired);
        silence(&mut facts, "1");
        host_mut(&mut facts, "2").etcd = None;
        lose(&mut facts, "3");
        for node in ["1", "2", "3"] {
            assert!(!facts.is_healthy(&key(node)), "{node}");
        }
    }

    #[test]
    fn facts_about_the_whole_cluster_do_not_make_a_member_unhealthy() {
        let changes: [fn(&mut EtcdFact); 3] = [
            |etcd| etcd.members.clear(),
            |etcd| etcd.error = "alarms: timed out".to_owned(),
            |etcd| etcd.alarms = vec![(0, Alarm::Corrupt)],
        ];
        for change in changes {
            let mut facts = observed(&desired(1));
            change(etcd_mut(&mut facts, "1"));
            assert!(facts.is_healthy(&key("1")), "{:?}", facts.member(&key("1")));
        }
    }

    #[test]
    fn an_old_member_counts_only_while_it_is_a_listed_voter() {
        let mut facts = observed(&desired(3));
        let response = etcd_mut(&mut facts, "3").clone();
        assert!(facts.is_serving_voter(&response));
        unlist(&mut facts, "3");
        assert!(!facts.is_serving_voter(&response));
    }

    #[test]
    fn one_manifest_is_enough_to_know_that_the_cluster_exists() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        for node in ["1", "2"] {
            host_mut(&mut facts, node).owner = None;
        }
        assert!(facts.bootstrapped());
        lose(&mut facts, "3");
        assert!(!facts.bootstrapped());
    }

    #[test]
    fn a_manifest_of_a_newer_format_is_not_read() {
        let desired = desired(1);
        let mut facts = observed(&desired);
        let owner = host_mut(&mut facts, "1").owner.as_mut().expect("an owner");
        owner.manifest = owner.manifest.replace("\"format\":1", "\"format\":2");
        assert_eq!(facts.manifest(&key("1")), None);
    }

    #[test]
    fn private_state_round_trips() {
        let mut facts = observed(&desired(3));
        lose(&mut facts, "2");
        let bytes = facts.store();
        assert_eq!(bytes, facts.store());
        assert_eq!(Observed::load(&bytes), Ok(Some(facts)));
        assert_eq!(Observed::load(b""), Ok(None));
    }

    #[test]
    fn private_state_of_the_largest_cluster_stays_small() {
        let size = observed(&read(&config(9))).store().len();
        assert!(size < 32 * 1024, "{size}");
    }
}
