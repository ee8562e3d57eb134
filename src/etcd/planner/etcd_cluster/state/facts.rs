//! The facts that a [`ClusterState`] exposes. A method without documentation is described in
//! `observed` or `membership`.

use std::{borrow::Cow, collections::BTreeSet};

use formats::{etcd::configuration::Configuration, pki::serial::Serial};

use crate::{
    etcd_cluster::{
        change::{Desired, former::Former},
        names,
        spec::restore::Restored,
        state::{
            cluster::ClusterState,
            inputs::{manifest::Manifest, membership, origin::Origin, voters},
        },
    },
    name::NodeKey,
    observation::{
        facts::{EtcdFact, Fact, HostFacts, MemberFact, PortConflict, UnitFact},
        holdings::Holdings,
    },
};

impl<'a> ClusterState<'a> {
    /// The nodes that were probed, reachable or not. They can differ from the configured ones.
    pub(crate) fn observed_nodes(&self) -> impl Iterator<Item = &NodeKey> {
        self.observed.hosts.keys()
    }

    /// The reachable hosts.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = &HostFacts> {
        self.observed.hosts.values().filter_map(Fact::known)
    }

    /// The facts of a node's host, or why it was unreachable.
    pub(crate) fn fact(&self, key: &NodeKey) -> Option<&Fact<HostFacts>> {
        self.observed.hosts.get(key)
    }

    pub(crate) fn is_unreachable(&self, key: &NodeKey) -> bool {
        matches!(self.fact(key), Some(Fact::Unknown(_)))
    }

    /// The systemd unit of a node's member.
    pub(crate) fn unit(&self, key: &NodeKey) -> Option<&UnitFact> {
        self.host(key)?.units.get(&names::unit(&self.desired.name, key))
    }

    /// Whether that unit is running, or is being started.
    pub(crate) fn is_up(&self, key: &NodeKey) -> bool {
        self.unit(key).is_some_and(UnitFact::is_up)
    }

    /// Whether `etcd-node drain` holds the locks on the host of a node, or keeps its member
    /// stopped.
    pub(crate) fn is_drained(&self, key: &NodeKey) -> bool {
        let unit =
            self.host(key).and_then(|host| host.units.get(formats::etcd::member::DRAIN_UNIT));
        let mut drop_ins = self.unit(key).into_iter().flat_map(|unit| &unit.drop_ins);
        // While the unit is activating, the drain may still be refused.
        unit.is_some_and(UnitFact::is_active)
            || drop_ins.any(|path| path.ends_with(formats::etcd::member::DRAIN_DROP_IN))
    }

    /// The status of each configured member that is reachable.
    pub(crate) fn statuses(&self) -> impl Iterator<Item = &EtcdFact> {
        self.nodes().filter_map(|key| self.member(key))
    }

    /// The result of querying a node's member, even if the query failed.
    pub(crate) fn response(&self, key: &NodeKey) -> Option<&EtcdFact> {
        self.host(key)?.etcd.as_ref()
    }

    pub(crate) fn host(&self, key: &NodeKey) -> Option<&HostFacts> {
        self.observed.host(key)
    }

    pub(crate) fn member(&self, key: &NodeKey) -> Option<&EtcdFact> {
        self.observed.member(key)
    }

    pub(crate) fn manifest(&self, key: &NodeKey) -> Option<Manifest> {
        self.observed.manifest(key)
    }

    pub(crate) fn origin(&self, key: &NodeKey) -> Option<Origin> {
        self.observed.origin(key)
    }

    pub(crate) fn leads(&self, key: &NodeKey) -> bool {
        self.observed.leads(key)
    }

    pub(crate) fn port_holder(&self, key: &NodeKey) -> Option<&PortConflict> {
        self.observed.port_holder(key)
    }

    pub(crate) fn port_conflicts(&self, key: &NodeKey) -> &[PortConflict] {
        self.observed.port_conflicts(key)
    }

    pub(crate) fn configuration(&self, key: &NodeKey) -> Option<Configuration<'_>> {
        self.observed.configuration(self.desired, key)
    }

    pub(crate) fn is_on_other_disks(&self, key: &NodeKey) -> bool {
        self.observed.is_on_other_disks(self.desired, key)
    }

    pub(crate) fn moves_by_rename(&self, key: &NodeKey) -> bool {
        self.observed.moves_by_rename(self.desired, key)
    }

    pub(crate) fn located(&self, key: &NodeKey) -> Cow<'a, Desired> {
        self.observed.located(self.desired, key)
    }

    pub(crate) fn written(&self, key: &NodeKey, option: &str) -> Option<&str> {
        self.configuration(key)?.get(option)
    }

    /// The path of the roots that a member is configured to trust.
    pub(crate) fn roots(&self, key: &NodeKey) -> Option<&str> {
        self.configuration(key)?.roots()
    }

    /// Whether a member is configured to admit clients without a certificate, if that is known.
    pub(crate) fn is_password_only(&self, key: &NodeKey) -> Option<bool> {
        Some(self.configuration(key)?.is_password_only())
    }

    pub(crate) fn is_recorded_peer_url(&self, key: &NodeKey, url: &str) -> bool {
        self.observed.is_recorded_peer_url(key, url)
    }

    pub(crate) fn members(&self) -> Option<&[MemberFact]> {
        self.observed.members()
    }

    pub(crate) fn revoked(&self) -> BTreeSet<Serial> {
        self.observed.revoked()
    }

    pub(crate) fn holdings(&self) -> &Holdings {
        &self.observed.holdings
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.observed.is_gone()
    }

    pub(crate) fn serving_old_members(&self) -> impl Iterator<Item = &EtcdFact> {
        self.observed.serving_old_members()
    }

    pub(crate) fn old_responses(&self) -> impl Iterator<Item = (&NodeKey, &str, &EtcdFact)> {
        self.observed.old_responses()
    }

    pub(crate) fn restore_marks(&self) -> Vec<Restored> {
        self.observed.restore_marks(self.desired)
    }

    /// Whether a restore with this trigger is known to have completed.
    pub(crate) fn is_used_trigger(&self, trigger: &str) -> bool {
        self.observed.used_triggers().contains(trigger)
    }

    /// Whether the latest restore on a host, completed or not, has this trigger.
    pub(crate) fn is_latest_trigger(&self, trigger: Option<&str>) -> bool {
        self.restore_marks().iter().any(|mark| mark.trigger.as_deref() == trigger)
    }

    pub(crate) fn unknown_members(&self) -> Vec<&MemberFact> {
        membership::unknown_members(self.desired, &self.observed)
    }

    pub(crate) fn old_members(&self) -> Vec<&MemberFact> {
        membership::old_members(self.desired, &self.observed)
    }

    pub(crate) fn listed_former(&self) -> Vec<(&Former, &MemberFact)> {
        membership::listed_former(self.desired, &self.observed)
    }

    pub(crate) fn healthy_ids(&self) -> BTreeSet<u64> {
        voters::healthy_ids(self.desired, &self.observed)
    }

    /// Whether a member still runs with an earlier version of its files.
    pub(crate) fn requires_restart(&self, key: &NodeKey) -> bool {
        let manifest = self.manifest(key);
        manifest.is_some_and(|manifest| manifest.started_with.is_empty())
    }

    /// Whether the cluster is only adopted: another tool runs its members, and no apply has started
    /// to stop one.
    pub(crate) fn is_only_adopted(&self) -> bool {
        let mut manifests =
            self.observed.hosts.keys().filter_map(|key| self.manifest(key)).peekable();
        manifests.peek().is_some()
            && manifests.all(|manifest| manifest.origin.is_some_and(|origin| origin.is_untouched))
    }

    /// Whether a node's data predates a restore, and so has another cluster ID than the quorum.
    pub(crate) fn is_outdated(&self, key: &NodeKey) -> bool {
        let mut others = self.observed_nodes().filter_map(|other| self.member(other));
        let Some(now) = others.find(|etcd| etcd.linearizable) else { return false };
        match self.member(key).filter(|own| own.cluster_id != 0) {
            Some(own) => !own.linearizable && own.cluster_id != now.cluster_id,
            None => self.has_missed_restore(key),
        }
    }

    /// Whether a member has missed a restore. A member that starts without quorum answers no
    /// request, so its cluster ID is unknown. But it has never served in the restored cluster, and
    /// its host lacks the mark of that restore.
    fn has_missed_restore(&self, key: &NodeKey) -> bool {
        // A restore names its members at once. One that joins has no name until it has served.
        let is_unused = matches!(
            self.standing(key),
            membership::Standing::Voter(entry) if !entry.has_served && !entry.name.is_empty()
        );
        let mark = |node: &NodeKey| self.manifest(node)?.restored;
        let mut serving = self.healthy_nodes().filter_map(mark).peekable();
        is_unused
            && self.has_data(key)
            && serving.peek().is_some()
            && serving.all(|theirs| mark(key) != Some(theirs))
    }

    /// Whether a node's member cannot run with its data, as after its disk was reverted to a
    /// snapshot.
    pub(crate) fn has_stale_data(&self, key: &NodeKey) -> bool {
        !self.is_healthy(key)
            && self
                .host(key)
                .is_some_and(|host| host.units.values().any(|unit| unit.has_stale_data))
    }

    /// The response of an old member that is a voter with quorum.
    pub(crate) fn serving_old_member(&self, id: u64) -> Option<&EtcdFact> {
        self.serving_old_members().find(|etcd| etcd.member_id == id)
    }
}
