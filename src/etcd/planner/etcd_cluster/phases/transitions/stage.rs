//! What a transition consists of: a list of stages, which the forecast and the apply both follow.

use std::collections::VecDeque;

use model::Diagnostic;
use semver::Version;

use crate::{
    consent::Consent,
    etcd_cluster::{
        blocker::Blocker,
        change::{Desired, ca_rotation::Overlap},
        state::cluster::ClusterState,
        step::Step,
    },
    host::item::Item,
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::observed::Observed,
};

/// A kind of change.
pub(crate) struct Transition {
    pub(crate) applies: fn(&Desired) -> bool,
    pub(crate) stages: Decision,
}

/// Decides the next stages towards a configuration, given the latest observation.
pub(crate) type Decision = fn(&Progress<'_>, &ClusterState<'_>) -> Result<Vec<Stage>, Halt>;

/// The stages that undo a part of a failed task, if any.
pub(crate) type Rollback = fn(&Progress<'_>, &Convergence, Failure) -> Vec<Stage>;

/// What is known between two stages.
pub(crate) struct Progress<'a> {
    /// What was known when the apply began.
    pub(crate) view: &'a View<Desired>,
    /// The latest observation, for the linter. Decisions read the state that is derived from it.
    pub(crate) observed: &'a Observed,
    pub(crate) is_creation: bool,
    /// What the plan announced; `None` in a forecast and in a creation.
    pub(crate) consent: Option<&'a Consent>,
}

/// One stage of an apply. It begins when the stage before it has succeeded.
pub(crate) enum Stage {
    Perform(Task),
    Decide(Decision, Box<Desired>),
    /// A line of `change_plan` that explains the stages after it.
    Note(String),
}

impl Stage {
    pub(crate) fn decide(decision: Decision, desired: &Desired) -> Self {
        Self::Decide(decision, Box::new(desired.clone()))
    }
}

/// The remaining stages of an update.
pub(crate) struct Stages(VecDeque<Stage>);

/// A stage after all decisions before it have been made.
pub(crate) enum DueStage {
    Task(Task),
    Note(String),
    Halt(Halt),
}

impl Stages {
    /// Makes the decisions that are due, and removes the stage after them.
    pub(crate) fn advance(&mut self, progress: &Progress<'_>) -> Option<DueStage> {
        loop {
            match self.0.pop_front()? {
                Stage::Perform(task) => return Some(DueStage::Task(task)),
                Stage::Note(line) => return Some(DueStage::Note(line)),
                Stage::Decide(decision, desired) => {
                    match decision(progress, &ClusterState::new(&desired, progress.observed)) {
                        Ok(stages) => self.0 = stages.into_iter().chain(self.0.drain(..)).collect(),
                        Err(halt) => return Some(DueStage::Halt(halt)),
                    }
                }
            }
        }
    }
}

impl FromIterator<Stage> for Stages {
    fn from_iter<I: IntoIterator<Item = Stage>>(stages: I) -> Self {
        Self(stages.into_iter().collect())
    }
}

/// What the provider does next.
#[derive(Clone, Debug)]
pub enum Task {
    /// Runs waves of the phase table until no step is left.
    Converge(Box<Convergence>),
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
pub struct Convergence {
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
    Refused(Diagnostic),
    /// The desired etcd version cannot be reached now.
    NoVersionPath(Diagnostic),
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
