//! The stages of one apply: the provider asks for a task, performs it, and asks again.

use semver::Version;

use crate::{
    consent::Consent,
    etcd_cluster::{
        apply::run::Run,
        change::Desired,
        phases::{
            plan::stages,
            table::ROLLBACKS,
            transitions::stage::{Convergence, DueStage, Failure, Halt, Progress, Stages, Task},
        },
    },
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::observed::Observed,
};

/// An apply in progress.
pub struct Rollout<'a> {
    view: &'a View<Desired>,
    /// `None` for a creation, which needs no consent.
    consent: Option<Consent>,
    stages: Stages,
    /// The machines that the nodes were observed on.
    machines: Observed,
    /// The target of the current task, if it has one.
    target: Option<Box<Convergence>>,
    has_failed: bool,
}

impl<'a> Rollout<'a> {
    /// Begins an apply towards `desired`.
    pub fn new(view: &'a View<Desired>, desired: &Desired, consent: Option<Consent>) -> Self {
        Self {
            view,
            consent,
            stages: stages(desired),
            machines: view.known.clone(),
            target: None,
            has_failed: false,
        }
    }

    /// The next task, given the latest observation; `None` when the apply is finished.
    pub fn next_task(&mut self, observed: &Observed) -> Option<Result<Task, Halt>> {
        self.target = None;
        let progress = progress(self.view, self.consent.as_ref(), observed);
        let task = loop {
            match self.stages.advance(&progress)? {
                DueStage::Task(task) => break task,
                DueStage::Halt(halt) => return Some(Err(halt)),
                DueStage::Note(_) => {}
            }
        };
        if let Task::Converge(target) = &task {
            self.remember_machines(&target.desired, observed);
            self.target = Some(target.clone());
        }
        Some(Ok(task))
    }

    /// The guards for the waves of the current task.
    pub fn guards(&self) -> Run {
        let mut announced = self.consent.clone();
        if let Some(rollback) = self.target.as_ref().and_then(|target| target.rollback.clone()) {
            announced.get_or_insert_default().extend(rollback);
        }
        let mut run = Run::new(self.machines.clone(), announced);
        run.was_planned_without_quorum =
            self.view.known.with_members_in_rotation().members().is_none();
        run
    }

    /// Replaces the remaining stages by the rollbacks. A rollback that fails does not stop the next
    /// one.
    pub fn fail(&mut self, failure: Failure, observed: &Observed) {
        if std::mem::replace(&mut self.has_failed, true) {
            return;
        }
        let progress = &progress(self.view, self.consent.as_ref(), observed);
        let undo = |target: &Convergence| -> Vec<_> {
            ROLLBACKS.iter().flat_map(|rollback| rollback(progress, target, failure)).collect()
        };
        self.stages = self.target.as_deref().into_iter().flat_map(undo).collect();
    }

    /// The version that the current task rolls a member back to, if it is such a rollback.
    pub fn rollback_version(&self) -> Option<Version> {
        let target = self.target.as_ref().filter(|target| target.rollback.is_some())?;
        Some(target.desired.version.clone())
    }

    fn remember_machines(&mut self, desired: &Desired, observed: &Observed) {
        // A node that moves is identified by the machine that it was on.
        let moves = |key: &NodeKey| desired.change.former.iter().any(|former| former.key == *key);
        let observed =
            observed.hosts.iter().filter(|(key, fact)| fact.known().is_some() && !moves(key));
        self.machines.hosts.extend(observed.map(|(key, fact)| (key.clone(), fact.clone())));
    }
}

fn progress<'a>(
    view: &'a View<Desired>,
    consent: Option<&'a Consent>,
    observed: &'a Observed,
) -> Progress<'a> {
    Progress { view, observed, is_creation: consent.is_none(), consent }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, etcd_mut, observed, silence, unit_mut},
        lifecycle::on_hosts::OnHosts as _,
        name::Name,
    };

    fn view(before: &Desired, edit: impl FnOnce(&mut Desired)) -> View<Desired> {
        View {
            before: Some(before.clone()),
            ..View::of(before.with(edit).with_previous(before), observed(before))
        }
    }

    fn next(rollout: &mut Rollout<'_>, observed: &Observed) -> String {
        match rollout.next_task(observed) {
            Some(Ok(Task::Converge(target))) => format!(
                "converge {} after {:?}",
                target.desired.version,
                target.awaits.map(|version| version.minor)
            ),
            Some(Ok(Task::Observe(_))) => "observe".to_owned(),
            Some(Ok(Task::InstallRoots(_))) => "install roots".to_owned(),
            other => format!("{other:?}"),
        }
    }

    fn upgrade() -> View<Desired> {
        let before = desired(3).with(|next| next.version = Version::new(3, 5, 37));
        view(&before, |next| next.version = Version::new(3, 7, 5))
    }

    #[test]
    fn each_version_hop_waits_for_the_one_before() {
        let view = upgrade();
        let mut rollout = Rollout::new(&view, &view.desired, Some(Consent::default()));
        let tasks = [(); 4].map(|()| next(&mut rollout, &view.observed));
        assert_eq!(
            tasks,
            [
                "converge 3.6.18 after None",
                "converge 3.7.5 after Some(6)",
                "converge 3.7.5 after Some(7)",
                "None"
            ]
        );
    }

    #[test]
    fn only_a_failed_step_rolls_the_first_upgraded_member_back() {
        let view = upgrade();
        let mut observed = view.observed.clone();
        silence(&mut observed, "2");
        unit_mut(&mut observed, "2").exec_start = vec!["/opt/bin/etcd-3.6.18".to_owned()];
        let failed = |failure| {
            let mut rollout = Rollout::new(&view, &view.desired, Some(Consent::default()));
            next(&mut rollout, &view.observed);
            rollout.fail(failure, &view.observed);
            rollout
        };
        assert_eq!(next(&mut failed(Failure::Other), &observed), "None");

        let mut rollout = failed(Failure::Step);
        assert_eq!(next(&mut rollout, &observed), "observe");
        assert_eq!(next(&mut rollout, &observed), "converge 3.5.37 after None");
        assert_eq!(rollout.rollback_version(), Some(Version::new(3, 5, 37)));
        assert_ne!(rollout.guards().announced, Some(Consent::default()));
        assert_eq!(next(&mut rollout, &observed), "None");

        // A second member runs the new version, so the first one is no canary.
        "3.6.18".clone_into(&mut etcd_mut(&mut observed, "3").version);
        let mut rollout = failed(Failure::Step);
        assert_eq!([(); 2].map(|()| next(&mut rollout, &observed)), ["observe", "None"]);
    }

    #[test]
    fn a_ca_rotation_issues_nothing_until_all_members_trust_both_roots() {
        let view = view(&desired(3), |next| {
            next.issuer.name = Name::parse("next").expect("a name");
        });
        let mut rollout = Rollout::new(&view, &view.desired, Some(Consent::default()));
        assert_eq!(next(&mut rollout, &view.observed), "install roots");
        assert_eq!(next(&mut rollout, &view.observed), "observe");
        assert!(next(&mut rollout, &view.observed).starts_with("converge"));
        assert_eq!(next(&mut rollout, &view.observed), "Some(Err(Blocked(BothRootsNotTrusted)))");
    }
}
