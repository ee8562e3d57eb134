//! The facts that are expected after a wave of steps.
//!
//! A plan must announce steps that an apply will only find after earlier ones. So the forecast runs
//! the apply's loop, and calls [`expect`] where the apply would observe the hosts. The phases see
//! ordinary facts, and cannot tell the difference.
//!
//! For example, member 2 is stopped, and node 3 has a new host because its own is dead. No member
//! returns the member list. The first wave starts member 2, and the second waits for it. Its
//! expected facts have a quorum and a list of the previous nodes, so the third removes member 3.
//!
//! An apply observes the hosts before each wave instead. Only the rollback of a join, which removes
//! a learner and stops it, lints its second step on these facts.

mod etcd;
mod host;

use formats::etcd::alarm::Alarm;

pub(crate) use self::etcd::{without_assumed_id, without_member_id};
use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::{
            files::InitialState,
            install::{before_promotion, tmpfiles_rule, written, written_without_restart},
            notes::{Note, Notes},
            proxy::written_with_proxy,
            running::running_config,
        },
        spec::restore::Restored,
        state::{cluster::ClusterState, interrupted_join::manifests_before_step},
        step::Step,
    },
    host::item::Item,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts, OwnerFact},
        observed::Observed,
    },
};

/// Facts while the effects of one wave are added to them.
struct Expected<'a> {
    desired: &'a Desired,
    /// The state before the wave. An apply renders the files of all its steps from that.
    before: ClusterState<'a>,
    facts: Observed,
}

/// The facts once a `wave` towards `desired` has succeeded, and nothing else has happened.
pub(crate) fn expect(desired: &Desired, wave: &[Step], facts: Observed) -> Observed {
    let mut expected = Expected { desired, before: ClusterState::new(desired, &facts), facts };
    for step in wave {
        expected.advance_clocks();
        expected.record_peer_url(step);
        expected.perform(step);
    }
    expected.facts.with_certificates_of(&Observed::default())
}

impl<'a> Expected<'a> {
    fn perform(&mut self, step: &Step) {
        let desired = self.desired;
        match step {
            Step::PrepareHost { node } => self.prepare(node),
            Step::InstallTmpfilesRule { node } => self.install(node, tmpfiles_rule(desired, node)),
            Step::InstallBinaries { node, version } => self.install_binaries(node, version),
            Step::IssueCertificate { node, role } => self.issue(node, *role),
            Step::WriteFiles { node, requires_restart: true } => {
                let current = running_config(&self.before, node);
                self.install(node, written(&current, node, self.phase()));
                self.note(node, Note::NeedsRestart);
            }
            Step::WriteFiles { node, requires_restart: false } => {
                self.install(node, written_without_restart(&self.before, node, self.phase()));
                self.note(node, Note::of_written_files(&self.before, node));
            }
            Step::FinishBootstrap { node } => {
                let items = written_without_restart(&self.before, node, InitialState::Existing);
                self.install(node, items);
                self.note(node, Note::Bootstrapped);
            }
            Step::EnableUnits { node } => self.enable_units(node),
            Step::KeepSnapshot { node, .. } => self.keep_snapshot(node),
            Step::Revoke { nodes } => self.revoke(nodes),
            Step::ClaimCreation { node } => self.on_host(node, |host| host.journal = None),

            Step::KeepCertificates { node, .. } => self.keep_certificates(node),
            Step::Adopt { node } => self.note(node, Note::Bootstrapped),
            Step::RetireJob { node, job } => {
                self.on_host(node, |host| host.jobs.retain(|other| other != job));
            }
            Step::TakeOver { node, .. } => self.take_over(node),

            Step::StartMembers { nodes } | Step::RestartTogether { nodes } => {
                for node in nodes {
                    self.start(node);
                }
            }
            Step::RestartMember { node, user, data_dir, .. } => {
                self.restart(node, user.is_some(), data_dir.is_some());
            }
            Step::Reconnect { nodes } => {
                for node in nodes {
                    self.install(node, written_with_proxy(&self.before, node));
                    self.note(node, Note::NeedsRestart);
                    self.start_process(node);
                }
            }
            Step::AwaitHealthy { nodes } => self.serve(nodes),
            Step::StopMember { node } => self.stop(node),
            Step::MoveLeader { to, .. } => self.elect(to),

            Step::AddLearner { node } => self.add_learner(node),
            Step::PromoteLearner { node, .. } => {
                self.fill_data_directory(node);
                self.promote(node);
                self.install(node, before_promotion(desired, node));
            }
            Step::UpdateMember { node, peer_url, .. } => self.update_member(node, peer_url),
            Step::RemoveMember { member_id, .. } => self.remove_member(*member_id),
            Step::RetireMember { member_id, .. } | Step::RemoveOldMember { member_id, .. } => {
                self.remove_member(Some(*member_id));
            }

            Step::SetDataAside { node } => self.set_data_aside(node),
            Step::ChangeDisks { node, .. } => self.change_disks(node),
            Step::SetOldDataAside { nodes } => {
                for node in nodes {
                    self.set_data_aside(node);
                }
            }
            Step::RestoreMembers { nodes, stops, .. } => self.restore(nodes, *stops),
            Step::ForceNewCluster { node } => self.force_new_cluster(node),

            Step::ChangeFormat { line, is_older, .. } => self.change_format(line, *is_older),
            Step::Compact { .. } => self.compact(),
            Step::Defragment { node, .. } => self.defragment(node),
            Step::Disarm { .. } => self.disarm(&Alarm::NoSpace),
            Step::DisarmCorrupt { .. } => self.disarm(&Alarm::Corrupt),
        }
    }

    /// The state with the effects so far.
    fn state(&self) -> ClusterState<'a> {
        ClusterState::new(self.desired, &self.facts)
    }

    fn owner(&self) -> String {
        names::owner(&self.desired.name)
    }

    /// Changes the facts of a host, unless it was not observed.
    fn on_host(&mut self, key: &NodeKey, change: impl FnOnce(&mut HostFacts)) {
        if let Some(Fact::Known(host)) = self.facts.hosts.get_mut(key) {
            change(host);
        }
    }

    fn install(&mut self, key: &NodeKey, items: impl IntoIterator<Item = Item>) {
        let owner = self.owner();
        self.on_host(key, |host| host.expect_items(&owner, items));
    }

    fn notes(&self) -> Notes {
        let mut notes = Notes::default();
        notes.take(&self.facts);
        notes
    }

    fn phase(&self) -> InitialState {
        self.notes().phase()
    }

    fn note(&mut self, key: &NodeKey, note: Note) {
        let manifest = self.notes().manifest(self.desired, key, note).to_json();
        let id = self.desired.id.clone();
        self.on_host(key, |host| host.owner = Some(OwnerFact { id, manifest }));
    }

    /// The mark of the configured restore.
    fn restored(&self) -> Note {
        let restore = self.desired.restore.as_ref();
        let from = restore.map_or_default(|restore| restore.from.clone());
        Note::Restored(Restored { is_done: true, ..Restored::begin(restore, from, 0) })
    }

    fn record_peer_url(&mut self, step: &Step) {
        let is_new = |key: &NodeKey| self.desired.change.new_nodes.contains(key);
        for (key, manifest) in manifests_before_step(step, self.desired, &self.facts, is_new) {
            self.on_host(key, |host| {
                if let Some(owner) = &mut host.owner {
                    owner.manifest = manifest.to_json();
                }
            });
        }
    }

    /// Orders the times of files and starts like the steps.
    fn advance_clocks(&mut self) {
        for (_, host) in self.facts.hosts_mut() {
            host.now_ms += 1;
        }
    }
}

#[cfg(test)]
mod tests;
