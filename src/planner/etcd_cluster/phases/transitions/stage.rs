//! What a transition consists of: stages for the apply, and announcements for the preview.

use semver::Version;

use crate::{
    consent::Consent,
    etcd_cluster::{
        blocker::{Blocker, sentences},
        change::{Desired, ca_rotation::Overlap},
        phases::draft::Ca,
        plan::Plan,
        refusal::Refusal,
        step::Step,
    },
    host::item::Item,
    lifecycle::on_hosts::{Outlook, View},
    name::NodeKey,
    observation::observed::Observed,
};

/// A kind of change, with its preview and its apply.
pub(crate) struct Transition {
    pub(crate) applies: fn(&Desired) -> bool,
    pub(crate) preview: fn(&View<Desired>, &mut Forecast),
    pub(crate) stages: Decision,
}

/// Decides the next stages towards a configuration, given the latest observation.
pub(crate) type Decision = fn(&Progress<'_>, &Desired) -> Result<Vec<Stage>, Halt>;

/// The stages that undo a part of a failed task, if any.
pub(crate) type Rollback = fn(&Progress<'_>, &Target, Failure) -> Vec<Stage>;

/// What is known between two stages.
pub(crate) struct Progress<'a> {
    /// What was known when the apply began.
    pub(crate) view: &'a View<Desired>,
    pub(crate) observed: &'a Observed,
    pub(crate) is_creation: bool,
}

/// One stage of an apply. It begins when the stage before it has succeeded.
pub(crate) enum Stage {
    Perform(Task),
    Decide(Decision, Box<Desired>),
}

impl Stage {
    pub(crate) fn decide(decision: Decision, desired: &Desired) -> Self {
        Self::Decide(decision, Box::new(desired.clone()))
    }
}

/// What the provider does next.
#[derive(Clone, Debug)]
pub enum Task {
    /// Runs waves of the phase table until no step is left.
    Converge(Box<Target>),
    /// Observes all hosts with the credentials of this configuration.
    Observe(Box<Desired>),
    /// Runs steps that were decided already, without observing in between.
    Run(Box<Desired>, Vec<Step>),
    /// Writes the bundle with the roots of both CAs to all reachable hosts.
    InstallRoots(Box<Overlap>),
    /// Checks that each member presents the certificates in its files.
    VerifyCertificates(Box<Desired>),
    /// Updates links, and removes files that the change has made obsolete.
    CleanUp(Vec<(NodeKey, Vec<Item>)>),
}

/// A configuration that all members are brought to.
#[derive(Clone, Debug)]
pub struct Target {
    /// The configuration, with the version of this hop.
    pub desired: Desired,
    /// The version that the cluster must have settled on before the first step.
    pub awaits: Option<Version>,
    /// The configuration that this is a version hop of; `None` if a failure is not rolled back.
    pub(crate) hop_of: Option<Desired>,
    /// For a rollback, the restarts that it may perform unannounced.
    pub(crate) rollback: Option<Consent>,
}

/// Why an apply stops between two stages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Halt {
    /// An operator has to act.
    Refused(Refusal),
    /// The stage before did not reach all members.
    Blocked(Box<Blocker>),
}

/// How a task failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A step returned an error.
    Step,
    /// The time ran out.
    Deadline,
    /// The task was blocked, refused or cancelled.
    Other,
}

/// The preview of a change while it is written.
pub(crate) struct Forecast {
    pub(crate) outlook: Outlook,
    /// Walks the phase table, which imports the transitions and so cannot be imported by them.
    pub(crate) plan: fn(&Desired, &Observed, Ca) -> Plan,
}

impl Forecast {
    /// Adds a line that explains the steps and permits nothing.
    pub(crate) fn note(&mut self, line: String) {
        self.outlook.steps.push(line);
    }

    /// Announces the steps of a later stage, which cannot be planned yet.
    pub(crate) fn announce(&mut self, steps: impl IntoIterator<Item = Step>) {
        let steps: Vec<Step> = steps.into_iter().collect();
        self.outlook.steps.extend(sentences(&steps));
        self.permit(&steps);
    }

    /// Announces the steps that the phases plan, and returns what blocks them.
    pub(crate) fn phases(
        &mut self,
        desired: &Desired,
        observed: &Observed,
        ca: Ca,
    ) -> Vec<Blocker> {
        let plan = (self.plan)(desired, observed, ca);
        self.outlook.steps.extend(plan.sentences());
        self.permit(&plan.steps);
        plan.blocked
    }

    pub(crate) fn report(&mut self, blockers: &[Blocker]) {
        self.outlook.blocked.extend(sentences(blockers));
    }

    /// Whether a step was announced already, with no more than its fault tolerance.
    pub(crate) fn permits(&self, step: &Step) -> bool {
        step.grant().is_some_and(|needed| {
            let granted = self.outlook.consent.grant(&needed.disruption);
            granted.is_some_and(|granted| granted.tolerance <= needed.tolerance)
        })
    }

    fn permit(&mut self, steps: &[Step]) {
        self.outlook
            .consent
            .extend(steps.iter().filter_map(Step::grant).collect());
    }
}
