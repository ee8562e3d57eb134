//! Plans the next wave of an apply, and checks that it may run.

use std::time::Duration;

use formats::etcd::alarm::Alarm;
use model::Diagnostic;

use crate::{
    consent::{Consent, Disruption},
    etcd_cluster::{
        blocker::{Blocker, sentences},
        change::Desired,
        lint::check_safety,
        phases::{
            operation::remaining_after,
            plan::{plan, plan_without_ca},
        },
        plan::Plan,
        spec::trust::Trust,
        state::{
            cluster::ClusterState,
            hosts::{machines::wrong_machine, unmanaged::forgotten},
            revocation::awaits_restart,
            status::{raised, status},
        },
        step::Step,
    },
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};

/// How long members may be without a leader after a step of the change itself. Elections take
/// seconds.
const ELECTION: Duration = Duration::from_secs(30);

/// Why a blocked plan is worth repeating, `elapsed` after a step has changed something. A restart
/// causes an election, and opens a port between the probes of two hosts.
pub fn transient_fault(
    plan: &Plan,
    observed: &Observed,
    elapsed: Duration,
) -> Option<&'static str> {
    match plan.blocked[..] {
        _ if elapsed >= ELECTION => None,
        _ if observed.members().is_none() => Some("no member reports a quorum yet"),
        [Blocker::PeerPortRejected { .. }] => Some("a restarted member is not reachable yet"),
        _ => None,
    }
}

/// Whether a member exits because it was removed, which only the restored quorum can report. The
/// next plan rejoins it, so nothing should wait for it.
pub fn awaits_rejoin(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    state.desired.trust != Trust::PreviousTool && state.absent().contains(&key)
}

/// Why an apply stops before a step that its plan could not know without quorum.
fn revealed(state: &ClusterState<'_>, step: &Step) -> String {
    let is_full = raised(state).iter().any(|(_, alarm)| *alarm == Alarm::NoSpace);
    let alarm = if is_full { ". The NOSPACE alarm is raised, so writes still fail" } else { "" };
    format!("the quorum is back, and has revealed work that no plan could see: {step}{alarm}")
}

/// A change in progress.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Run {
    /// The machines that the change started on.
    machines: Observed,
    /// The disruptions that the plan announced; `None` while the cluster is being created.
    pub(super) announced: Option<Consent>,
    /// The plan could not read the member list and the alarms.
    pub(super) was_planned_without_quorum: bool,
    completed: Vec<Step>,
    /// An apply compacts the history at most once, in all its stages.
    has_compacted: bool,
    defers_step_cli: bool,
    /// Signing has failed, so steps that need no certificate come first.
    is_ca_unavailable: bool,
}

impl Run {
    /// A change that starts on `machines`. A creation has no consent, and needs none.
    pub fn new(machines: Observed, announced: Option<Consent>) -> Self {
        let completed = Vec::new();
        Self {
            machines,
            announced,
            was_planned_without_quorum: false,
            completed,
            has_compacted: false,
            defers_step_cli: false,
            is_ca_unavailable: false,
        }
    }

    /// This run as the stage that follows `previous`.
    #[must_use]
    pub fn after(self, previous: &Self) -> Self {
        Self { has_compacted: previous.has_compacted, ..self }
    }

    /// Whether the cluster is being created.
    pub fn is_creation(&self) -> bool {
        self.announced.is_none()
    }

    /// Records that a step has succeeded.
    pub fn complete(&mut self, step: &Step) {
        self.has_compacted |= matches!(step, Step::Compact { .. });
        self.completed.push(step.clone());
    }

    pub(crate) fn has_completed(&self, step: &Step) -> bool {
        self.completed.contains(step)
    }

    /// Records that the CA has failed to sign.
    pub fn lose_ca(&mut self) {
        self.is_ca_unavailable = true;
    }

    /// Whether a certificate should wait for steps that need no CA.
    pub fn defers_signing(&self, desired: &Desired, observed: &Observed) -> bool {
        self.is_ca_unavailable && !plan_without_ca(desired, observed).steps.is_empty()
    }

    /// Whether every host must be observed first. During a creation, a missing host would never get
    /// its member.
    pub fn needs_every_host(&self, observed: &Observed) -> bool {
        self.awaits_first_quorum(observed)
    }

    fn awaits_first_quorum(&self, observed: &Observed) -> bool {
        self.is_creation() && !observed.bootstrapped()
    }

    /// Whether a node's `next` step may run while `running` has not finished. A new cluster's
    /// certificates do not wait for the transfer of its binaries. Its files do, because they enable
    /// its unit.
    pub fn may_overlap(&self, observed: &Observed, running: &Step, next: &Step) -> bool {
        matches!(running, Step::InstallBinaries { .. })
            && matches!(next, Step::IssueCertificate { .. })
            && self.awaits_first_quorum(observed)
    }

    /// Whether the step CLI, which no member needs, is uploaded only after the members' start. The
    /// transfer then overlaps their first election. If it fails, it is planned again after the
    /// hosts have recorded the quorum, so that an error leaves a complete cluster in the state.
    pub fn defers_step_cli(&self) -> bool {
        self.defers_step_cli
    }

    /// Records that the next wave is taken from `plan`.
    pub fn follow(&mut self, desired: &Desired, observed: &Observed, plan: &Plan) {
        let election = Step::AwaitHealthy { nodes: desired.nodes.keys().cloned().collect() };
        self.defers_step_cli = self.awaits_first_quorum(observed)
            && (self.defers_step_cli || plan.steps.contains(&election));
    }

    /// Plans the remaining steps.
    ///
    /// # Errors
    /// The cluster is in a state that an operator must resolve.
    pub fn next(&self, desired: &Desired, observed: &Observed) -> Result<Plan, Diagnostic> {
        let mut desired = desired.clone();
        desired.change.restarts_for_revocation = self.restarts_for_revocation(&desired, observed);
        self.check_hosts(&desired, observed)?;
        let announced = self.announced.as_ref();
        let may_compact = announced.is_some_and(|all| all.grant(&Disruption::Compact).is_some());
        let mut plan = self.plan(&desired, observed, may_compact)?;
        if self.was_planned_without_quorum && announced.is_some() && plan.steps.is_empty() {
            // The apply must not succeed while an alarm that its plan could not see rejects writes.
            plan = self.plan(&desired, observed, true)?;
        }
        self.check_consent(&desired, observed, plan)
    }

    /// Like [`Self::next`], for the forecast from which the consent comes.
    pub(crate) fn forecast(&self, desired: &Desired, facts: &Observed) -> Result<Plan, Diagnostic> {
        self.plan(desired, facts, true)
    }

    fn plan(
        &self,
        desired: &Desired,
        observed: &Observed,
        may_compact: bool,
    ) -> Result<Plan, Diagnostic> {
        let desired = &remaining_after(desired, &self.completed);
        // Every deletion adds history, which must not stop other repairs.
        let observed = &mut observed.clone();
        for etcd in observed.responses_mut() {
            etcd.has_history &= may_compact && !self.has_compacted;
        }
        let rest = self.is_ca_unavailable.then(|| plan_without_ca(desired, observed));
        let rest = rest.filter(|plan| !plan.steps.is_empty());
        let mut plan = match rest {
            Some(rest) => rest,
            None if desired.has_outgoing_issuer() => plan_without_ca(desired, observed),
            None => plan(desired, observed),
        };
        if self.is_creation() || desired.change.unsaved_record.is_some() {
            // The resource is not in the state yet.
            plan.steps.retain(|step| !matches!(step, Step::ClaimCreation { .. }));
        }
        if self.defers_step_cli && !observed.bootstrapped() {
            plan.steps.retain(|step| {
                !(matches!(step, Step::InstallBinaries { .. }) && self.completed.contains(step))
            });
        }
        check_safety(desired, observed, &plan)?;
        Ok(plan)
    }

    /// The plan has decided this. It is not reconsidered when the apply has repaired a member, or
    /// is waiting for one.
    fn restarts_for_revocation(&self, desired: &Desired, observed: &Observed) -> Option<bool> {
        let announced = self.announced.as_ref()?;
        let state = ClusterState::new(desired, observed);
        let mut waiting = state.nodes().filter(|key| awaits_restart(&state, key));
        Some(waiting.all(|key| {
            let restart = Disruption::Restart { node: key.clone(), user: None, version: None };
            announced.grant(&restart).is_some()
        }))
    }

    /// Checks that the hosts are those that the change started on, and that they still hold this
    /// cluster.
    fn check_hosts(&self, desired: &Desired, observed: &Observed) -> Result<(), Diagnostic> {
        let refuse = |why: String, hint: &str| {
            let hint = hint.to_owned();
            Err(Diagnostic::refusal(why, hint))
        };
        let state = &ClusterState::new(desired, observed);
        let forgotten = forgotten(state);
        if self.announced.is_some()
            && let Some(key) = forgotten.first()
        {
            let host = &desired.nodes[*key].host;
            return refuse(
                format!("the ledger on {host} no longer lists this cluster"),
                "run `tofu plan` again for recovery instructions.",
            );
        }
        let wrong = wrong_machine(state, &self.machines);
        if !wrong.is_empty() {
            return refuse(
                sentences(&wrong).join("; "),
                "set each node's `host` to its previous value, and run `tofu plan` again.",
            );
        }
        let mut hosts = observed.hosts.values().filter_map(Fact::known);
        let is_known = hosts.any(|host| {
            let owner = host.owner.as_ref();
            owner.is_some_and(|owner| owner.id == desired.id) && desired.is_on(host)
        });
        if self.announced.is_some() && !is_known {
            return refuse(
                "no reachable host has a record of this cluster".to_owned(),
                "check that the correct hosts are reachable and that their disks are mounted, \
                 then run `tofu plan` again.",
            );
        }
        Ok(())
    }

    /// Refuses a disruptive step that the plan did not announce, and blocks one that has become
    /// riskier than announced. A cluster that has become healthier since the plan needs no new
    /// consent.
    fn check_consent(
        &self,
        desired: &Desired,
        observed: &Observed,
        plan: Plan,
    ) -> Result<Plan, Diagnostic> {
        let Some(announced) = &self.announced else {
            return Ok(plan);
        };
        for step in plan.wave().iter().filter(|step| step.needs_consent()) {
            let grant = step.grant().and_then(|needed| announced.grant(&needed.disruption));
            let Some(promised) = grant.map(|grant| grant.tolerance) else {
                let why = if self.was_planned_without_quorum && observed.members().is_some() {
                    revealed(&ClusterState::new(desired, observed), step)
                } else {
                    format!("the cluster changed since the plan, which did not announce \"{step}\"")
                };
                let hint = "run `tofu plan` again, review the new steps, and apply.";
                return Err(Diagnostic::refusal(why, hint));
            };
            // Stopping a member that does not serve costs no fault tolerance.
            if let Some((node, tolerance)) = step.outage()
                && tolerance < promised
                && observed.is_healthy(node)
            {
                // The step is blocked and not refused, so that the apply waits for a host that is
                // unreachable only briefly.
                let reason = Blocker::LessToleranceThanAnnounced {
                    announced: Box::new(step.with_tolerance(promised)),
                    status: status(&ClusterState::new(desired, observed)),
                };
                return Ok(Plan { steps: Vec::new(), blocked: vec![reason] });
            }
        }
        Ok(plan)
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, collections::BTreeSet};

    use formats::{etcd::alarm::Alarm, pki::role::Role};
    use property::assert_error;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{
                bare, desired, host_mut, key, lose, lose_data, observed, observed_as, relist,
                silence, stop,
            },
            phases::transitions::roll_back::roll_back_join,
            render::{
                files::{InitialState, fingerprint},
                notes::{Note, Notes},
            },
            spec::restore::{Restore, Restored},
            state::inputs::healthy_peer::healthy_peer,
            step::Removal,
        },
        observation::observed::Planned,
    };

    fn run(announced: Option<&[&Step]>) -> Run {
        Run::new(
            Observed::default(),
            announced.map(|steps| steps.iter().filter_map(|step| step.grant()).collect()),
        )
    }

    #[test]
    fn only_certificates_of_a_new_cluster_overlap_its_binaries() {
        let desired = desired(3);
        let (new, existing) = (observed_as(&desired, bare), observed(&desired));
        let install = Step::InstallBinaries { node: key("1"), version: "3.6.18".to_owned() };
        let issue = Step::IssueCertificate { node: key("1"), role: Role::Peer };
        let write = Step::WriteFiles { node: key("1"), requires_restart: false };
        let (create, update) = (run(None), run(Some(&[])));
        assert!(create.may_overlap(&new, &install, &issue));
        assert!(!create.may_overlap(&new, &install, &write));
        assert!(!create.may_overlap(&new, &write, &issue));
        assert!(!create.may_overlap(&existing, &install, &issue));
        assert!(!update.may_overlap(&new, &install, &issue));
    }

    #[test]
    fn only_a_new_cluster_starts_without_the_step_cli() {
        let desired = desired(3);
        let install =
            Step::InstallBinaries { node: key("1"), version: desired.version.to_string() };
        let (new, mut running) = (observed_as(&desired, bare), observed(&desired));
        host_mut(&mut running, "1").files.retain(|path, _| !path.ends_with("/step"));
        let installs =
            |run: &Run, facts| run.next(&desired, facts).expect("a plan").steps.contains(&install);
        let mut create = run(None);
        assert!(installs(&create, &new));
        create.follow(&desired, &new, &plan(&desired, &new));
        create.complete(&install);
        assert!(!installs(&create, &new));
        assert!(installs(&create, &running));
    }

    #[test]
    fn a_removal_that_was_announced_without_an_id_covers_only_its_node() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        lose_data(&desired, &mut facts, "2");
        let is_permitted = |node, member_id| {
            let removal = Step::RemoveMember { node: key(node), member_id, why: Removal::Lost };
            run(Some(&[&removal])).next(&desired, &facts).is_ok()
        };
        assert!(is_permitted("2", None));
        assert!(!is_permitted("3", None));
        assert!(!is_permitted("2", Some(7)));
    }

    #[test]
    fn only_disruptive_steps_need_consent() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        stop(&mut facts, "2");
        assert!(run(Some(&[])).next(&desired, &facts).is_ok());
        lose_data(&desired, &mut facts, "3");
        let mut facts = observed(&desired);
        lose_data(&desired, &mut facts, "3");
        let plan = run(None).next(&desired, &facts).expect("a plan");
        let step = &plan.steps[0];
        let refused = run(Some(&[])).next(&desired, &facts);
        let refused = refused.expect_err("the step was not announced");
        assert!(refused.cause.contains(&step.to_string()), "{refused:?}");
        assert!(run(Some(&[step])).next(&desired, &facts).is_ok());
    }

    #[test]
    fn consent_survives_the_private_state_and_covers_one_target() {
        let (desired, node) = (desired(3), key("2"));
        let facts = observed(&desired);
        let restart = |version: &str| Step::RestartMember {
            node: node.clone(),
            tolerance: Some(0),
            user: None,
            version: Some(version.to_owned()),
            data_dir: None,
        };
        let consent: Consent = restart("3.6.18").grant().into_iter().collect();
        let passed = Planned { consent: consent.clone(), ..Planned::default() };
        let planned = facts.store_planned(&passed);
        assert_eq!(Observed::load(&planned), Ok(Some(facts.clone())));
        let loaded = Planned::load(&planned).consent;
        let covers =
            |step: Step| loaded.grant(&step.grant().expect("a disruption").disruption).is_some();
        assert!(covers(restart("3.6.18")) && !covers(restart("3.7.5")));
        // A failed apply leaves the planned private state behind, and the next plan must not
        // inherit its consent.
        assert_eq!(facts.store_planned(&Planned::default()), facts.store());
        assert_eq!(Planned::load(&facts.store()), Planned::default());
    }

    #[test]
    fn the_rollback_of_a_join_is_linted() {
        let desired = desired(3);
        let (mut facts, joining) = (observed(&desired), BTreeSet::from([key("3")]));
        assert_eq!(roll_back_join(&desired, &facts, &joining), Ok(Vec::new()));
        silence(&mut facts, "3");
        relist(&mut facts, |members| members[2].is_learner = true);
        let steps = roll_back_join(&desired, &facts, &joining).expect("a rollback");
        assert_matches!(steps[..], [Step::RemoveMember { .. }, Step::StopMember { .. }]);
        for node in ["1", "2", "3"] {
            host_mut(&mut facts, node).owner = None;
        }
        let refusal =
            roll_back_join(&desired, &facts, &joining).expect_err("no host knows the cluster");
        assert!(refusal.cause.contains("violates a safety rule"), "{refusal:?}");
    }

    #[test]
    fn refuses_hosts_without_a_record_of_the_cluster() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        for node in ["1", "2", "3"] {
            host_mut(&mut facts, node).owner = None;
            host_mut(&mut facts, node).files.clear();
        }
        let refused = run(Some(&[])).next(&desired, &facts);
        let refused = refused.expect_err("it may be another disk");
        assert!(refused.cause.starts_with("no reachable host"), "{refused:?}");
        assert!(run(None).needs_every_host(&facts));
        assert!(!run(None).needs_every_host(&observed(&desired)));
    }

    #[test]
    fn healthy_peer_prefers_the_leader_and_skips_unhealthy_members() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        let leader = facts.hosts.keys().find(|key| facts.leads(key));
        let leader = leader.expect("one leads").clone();
        let other = desired.nodes.keys().find(|key| **key != leader);
        let other = other.expect("another").clone();
        assert_eq!(healthy_peer(&desired, &facts, &other), Ok(&leader));
        assert_ne!(healthy_peer(&desired, &facts, &leader), Ok(&leader));
        lose(&mut facts, leader.as_str());
        for key in desired.nodes.keys().filter(|key| **key != leader) {
            silence(&mut facts, key.as_str());
        }
        assert_error(healthy_peer(&desired, &facts, &other), "no healthy member");
    }

    #[test]
    fn records_the_configuration_that_a_member_started_with() {
        let desired = desired(3);
        let (one, mut notes) = (key("1"), Notes::default());
        assert_eq!(notes.phase(), InitialState::New);
        notes.take(&observed(&desired));
        assert_eq!(notes.phase(), InitialState::Existing);
        let owed = notes.manifest(&desired, &one, Note::NeedsRestart);
        assert_eq!((&*owed.started_with, owed.bootstrapped), ("", true));
        notes.wrote(&one, &owed);
        assert_eq!(notes.manifest(&desired, &one, Note::Nothing).started_with, "");
        let started = notes.manifest(&desired, &one, Note::Started);
        assert_eq!(started.started_with, fingerprint(&desired, &one, &desired.nodes[&one]));
    }

    #[test]
    fn a_starting_member_inherits_the_restore_mark() {
        let restore =
            |trigger: &str| Restore { trigger: Some(trigger.to_owned()), ..Restore::default() };
        let desired = desired(3).with(|next| next.restore = Some(restore("new")));
        let mut notes = Notes::default();
        for (node, trigger) in [("1", "new"), ("2", "old")] {
            let done = Restored {
                is_done: true,
                ..Restored::begin(Some(&restore(trigger)), "a.db".to_owned(), 0)
            };
            let manifest = notes.manifest(&desired, &key(node), Note::Restored(done));
            notes.wrote(&key(node), &manifest);
        }
        let trigger = |node, note| notes.manifest(&desired, &key(node), note).restored?.trigger;
        // A host that was wiped during the restore still needs the backup.
        assert_eq!(trigger("3", Note::Nothing), None);
        for node in ["2", "3"] {
            assert_eq!(trigger(node, Note::Started).as_deref(), Some("new"));
        }

        // Without quorum nothing joins, so a member starts with the data that it has.
        notes.take(&Observed::default());
        assert_eq!(notes.manifest(&desired, &key("3"), Note::Started).restored, None);
    }

    #[test]
    fn compacts_only_with_a_grant_and_only_once() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        stop(&mut facts, "3");
        for etcd in facts.responses_mut().filter(|etcd| etcd.reachable) {
            etcd.alarms = vec![(etcd.member_id, Alarm::NoSpace)];
            (etcd.database_size_bytes, etcd.database_used_bytes) = (2040 << 20, 2040 << 20);
            etcd.has_history = true;
        }
        let first = |run: &Run| run.next(&desired, &facts).expect("a plan").wave();
        let compact = Step::Compact { node: key("1") };
        let granted = run(Some(&[&compact]));
        assert_eq!(first(&granted), [compact]);
        let mut compacted = granted.clone();
        compacted.complete(&first(&granted)[0]);
        for guards in [run(Some(&[])), granted.after(&compacted), compacted] {
            let nodes = vec![key("3")];
            assert!(first(&guards).contains(&Step::StartMembers { nodes }));
        }
    }
}
