//! The `OnHosts` implementation for a cluster.

use std::collections::BTreeMap;

use model::{AttributeName, Diagnostics};

use crate::{
    config::node::Node,
    etcd_cluster::{
        apply::creation::may_hold_data,
        change::{Change, Desired, nodes::forces_new_cluster},
        copies::has_unmanaged_data,
        diagnose::diagnose,
        forecast::forecast,
        phases::{members::bootstrap::announce_creation, transitions::move_nodes},
        preflight::{
            View, check,
            hosts::{machine_loss, quorum_returned, total_loss, unapplied::not_applied},
            new_cluster::unfinished_create::identified,
        },
        questions::Answers,
        render::notes::Notes,
        spec::trust::Trust,
        state::{
            cluster::ClusterState,
            lineage::{has_unfinished_recovery, recovering},
        },
        steady::is_same,
        takeover,
    },
    lifecycle::{
        check::CheckStage,
        diagnosis::Diagnosis,
        on_hosts::{Forecast, OnHosts, PartialUpdate},
    },
    name::{Name, NodeKey},
    observation::{facts::HostFacts, observed::Observed},
};

impl OnHosts for Desired {
    const KIND: &'static str = "etcd_cluster";
    const WHAT: &'static str = "cluster";
    const POSSIBLE_EFFECT: &'static str = "restart the members, one at a time";
    const MAY_LEAVE: bool = true;
    const LEAVES_LAST: bool = true;
    const HOLDS_DATA: bool = true;
    type Answers = Answers;

    fn name(&self) -> &Name {
        &self.name
    }

    fn nodes(&self) -> &BTreeMap<NodeKey, Node> {
        &self.nodes
    }

    fn id(&self) -> &str {
        &self.id
    }

    fn identified(&self, observed: &Observed, id: String) -> Self {
        identified(&ClusterState::new(self, observed), id)
    }

    fn creation_fingerprint(&self) -> String {
        self.fingerprint()
    }

    fn claimed_ports(&self) -> Vec<(AttributeName, u16)> {
        self.ports_by_attribute()
    }

    fn with_previous(mut self, before: &Self) -> Self {
        self.change = Change::between(before, &self);
        self.with_lineage_of(before)
    }

    fn may_hold_data(&self, observed: &Observed) -> bool {
        may_hold_data(self, observed, &Notes::default())
    }

    fn resuming(mut self, record: String) -> Self {
        self.change.unsaved_record = Some(record);
        self
    }

    fn check_returned(&self, before: &Self, known: &Observed) -> Diagnostics {
        let mut diagnostics = Diagnostics::default();
        quorum_returned::refuse(before, self, known, &mut diagnostics);
        diagnostics
    }

    fn check_destroy(&self, known: &Observed) -> Diagnostics {
        let mut diagnostics = Diagnostics::default();
        takeover::check_destroy(&ClusterState::new(self, known), &mut diagnostics);
        diagnostics
    }

    fn check_machine_loss(&self, nodes: &[String], known: &Observed) -> Diagnostics {
        machine_loss::check(&ClusterState::new(self, known), nodes)
    }

    fn recreated(&self, desired: &Self, known: &Observed, stage: CheckStage) -> Option<Self> {
        let is_accepted = total_loss::is_accepted(self, desired, known);
        let mut recovery = is_accepted.then(|| recovering(desired, self, known))?;
        // The state pins the backup of the last restore. A plan selects one again.
        if stage == CheckStage::PlanChange
            && let Some(restore) = &mut recovery.restore
        {
            restore.unpin();
        }
        Some(recovery)
    }

    fn is_on(&self, host: &HostFacts) -> bool {
        host.owner.is_some() && !has_unfinished_recovery(host, self.identity())
    }

    fn partial_updates(
        &self,
        desired: &Self,
        observed: &Observed,
        known: &Observed,
    ) -> Vec<PartialUpdate<Self>> {
        move_nodes::updates(self, desired, observed, known)
    }

    fn declared_lost(&self, before: &Self) -> Vec<NodeKey> {
        let forced = if forces_new_cluster(before, self) { self.restore.as_ref() } else { None };
        let lost_nodes = forced.into_iter().flat_map(|restore| &restore.lost_nodes);
        lost_nodes.filter_map(|key| NodeKey::parse(key).ok()).collect()
    }

    fn lost(&self, before: &Self, observed: &Observed) -> Vec<NodeKey> {
        let unlisted = ClusterState::new(self, observed).absent().into_iter().cloned();
        self.declared_lost(before).into_iter().chain(unlisted).collect()
    }

    fn settings(&self) -> Self {
        Self::settings(self)
    }

    fn announce_creation(&self, answers: &Answers) -> Vec<String> {
        if self.trust == Trust::PreviousTool {
            return takeover::announce(self);
        }
        let note = "keep the users and roles of the snapshot, because the saved ones are unusable";
        let note = answers.lacks_saved_rules.then(|| note.to_owned());
        let revocation = (self.checks_revocation && self.change.predecessor.is_some())
            .then(|| "revoke the certificates of the lost members".to_owned());
        announce_creation(self).into_iter().chain(note).chain(revocation).collect()
    }

    fn check(stage: CheckStage, view: &View) -> Diagnostics {
        check(stage, view)
    }

    fn forecast(view: &View) -> Forecast {
        forecast(view)
    }

    fn not_applied(&self, desired: &Self, observed: &Observed) -> Vec<String> {
        not_applied(self, &ClusterState::new(desired, observed))
    }

    fn diagnose(&self, observed: &Observed) -> Diagnosis {
        let has_surviving_data = has_unmanaged_data(self, observed);
        Diagnosis { has_surviving_data, ..diagnose(&ClusterState::new(self, observed)) }
    }

    fn is_same(&self, now: &Observed, before: &Observed) -> bool {
        is_same(self, now, before)
    }
}
