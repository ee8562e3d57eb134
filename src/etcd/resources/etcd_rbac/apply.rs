//! Applies a plan: reads the rules, and gives the planner's steps to the executor until none is
//! left.

use std::{fmt, mem, time::Duration};

use futures::future::BoxFuture;
use model::{Diagnostic, Diagnostics};
use parking_lot::Mutex;
use planner::{
    etcd_rbac::{
        Config, Desired, Rules, Step, batches, check_announced, check_cluster_version,
        ends_reading, needs_all_members, plan, unobservable_steps,
    },
    name::NodeKey,
};
use runtime::{
    diagnostics::{self, HostError, ToDiagnostic as _},
    executor::{self, Ensure, Error, Limits, Next, Retry, Work},
};
use tokio::time::timeout;

use super::{baseline::Baseline, members::Members};
use crate::etcd_cluster::migration::is_cutover_planned;

/// One round is enough, unless something else changes users or roles at the same time.
const MAX_ROUNDS: usize = 3;
const RESUME_NOTE: &str =
    "Completed steps stay in effect, and the next apply performs the remaining ones.";

pub(super) struct Run<'a> {
    pub(super) members: Members,
    pub(super) desired: &'a Desired,
    pub(super) baseline: Baseline,
    /// The configuration, which has the passwords.
    pub(super) config: &'a Config,
    pub(super) progress: Mutex<Progress>,
}

#[derive(Default)]
pub(super) struct Progress {
    waves: usize,
    /// The waves since the last failure.
    rounds: usize,
    last_failure: String,
    /// The rules as last observed.
    pub(super) rules: Rules,
    /// Whether the steps have taken read access away, as they may after a restore.
    pub(super) has_ended_reading: bool,
}

/// A batch of steps, for the member that reported the rules.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Request {
    /// Not empty.
    steps: Vec<Step>,
    node: NodeKey,
    /// Makes each wave distinct, so that [`MAX_ROUNDS`] limits repetitions instead of the executor.
    wave: usize,
}

impl fmt::Display for Request {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.steps.len() - 1 {
            0 => self.steps[0].fmt(formatter),
            others => write!(formatter, "{}, and {others} more of its kind", self.steps[0]),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Transient(HostError),
    #[error("the apply cannot continue")]
    Permanent(Diagnostics),
}

impl Work for Run<'_> {
    type Step = Request;
    type Error = Failure;

    fn next(&self) -> BoxFuture<'_, Result<Next<Request>, Failure>> {
        Box::pin(async move {
            let read = self.members.read().await;
            let (node, observed) =
                read.map_err(|error| self.classify_failure("read users and roles", error))?;
            let rounds = self.progress.lock().rounds;
            let applied = match rounds {
                0 => &self.baseline.applied,
                _ => &self.desired.password_versions,
            };
            let differences = plan(self.desired, &observed.rules, applied);
            let mut steps = differences.clone();
            if rounds == 0 {
                let announced = self.baseline.steps(self.desired);
                steps.extend(unobservable_steps(
                    self.desired,
                    &observed.rules,
                    &announced,
                    self.baseline.is_restored,
                ));
                steps.sort();
                steps.dedup();
            }
            if let Some(first) = steps.first() {
                if rounds == MAX_ROUNDS {
                    return Err(Failure::Permanent(self.not_persistent_error(first).into()));
                }
                self.check_version(first, &steps, &observed.cluster_version)?;
                self.check(&differences).await.map_err(Failure::Permanent)?;
            }
            let mut progress = self.progress.lock();
            progress.has_ended_reading |= ends_reading(&observed.rules, &self.desired.rules, &[]);
            progress.rules = observed.rules;
            progress.rounds += 1;
            progress.waves += 1;
            let request = |steps: &[Step]| Request {
                steps: steps.to_vec(),
                node: node.clone(),
                wave: progress.waves,
            };
            let wave: Vec<Request> = batches(&steps).map(request).collect();
            Ok(Next { left: wave.clone(), wave, blocked: Vec::new() })
        })
    }

    fn apply<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<Ensure, Failure>> {
        Box::pin(async move {
            let result = self.members.perform(&request.node, &request.steps, self.config).await;
            result.map(|()| Ensure::Updated).map_err(|error| {
                let step = error.failure().and_then(|at| request.steps.get(at.completed as usize));
                let action = step.map_or_else(|| request.to_string(), Step::to_string);
                self.classify_failure(&action, error)
            })
        })
    }

    fn lane(&self, request: &Request) -> String {
        request.node.to_string()
    }

    fn retry(&self, error: &Failure) -> Retry {
        match error {
            Failure::Transient(_) => Retry::Transient,
            Failure::Permanent(_) => Retry::Permanent,
        }
    }

    /// Another member may have to take over, and the checks must hold when the remaining steps run.
    fn invalidates_plan(&self, _request: &Request, error: &Failure) -> bool {
        matches!(error, Failure::Transient(_))
    }

    fn is_interruptible(&self, _request: &Request) -> bool {
        true
    }
}

impl Run<'_> {
    /// Performs steps until none is left.
    pub(super) async fn converge(&self, limit: Duration) -> Result<Progress, Diagnostics> {
        let stop = &self.members.hosts.context().stop;
        let limits = Limits { timeout: limit, stop: stop.subscribe() };
        // The executor does not abort an observation, at the deadline or when it is canceled.
        let mut signal = stop.subscribe();
        let result = tokio::select! {
            result = timeout(limit, executor::run(self, limits)) => result.ok(),
            _ = signal.wait_for(|is_stopped| *is_stopped) => None,
        };
        let progress = mem::take(&mut *self.progress.lock());
        let why = match result {
            Some(Ok(_)) => return Ok(progress),
            _ if *stop.borrow() => "was cancelled".to_owned(),
            Some(Err(
                Error::Observe(Failure::Permanent(diagnostics))
                | Error::Step { source: Failure::Permanent(diagnostics), .. },
            )) => return Err(diagnostics),
            _ => format!("timed out after {} s", limit.as_secs()),
        };
        let summary = format!("{}: the apply {why}", self.config.title());
        Err(Diagnostic::error(summary, progress.last_failure + RESUME_NOTE).into())
    }

    /// Classifies a failure, and records it if the run continues.
    fn classify_failure(&self, action: &str, error: HostError) -> Failure {
        if self.members.hosts.retry(&error) == Retry::Permanent {
            let summary = format!("{}: cannot {action}", self.config.title());
            return Failure::Permanent(error.diagnostic(summary).into());
        }
        let mut progress = self.progress.lock();
        progress.rounds = 0;
        progress.last_failure =
            format!("Cannot {action}: {}\n", diagnostics::sentence(&error.line()));
        Failure::Transient(error)
    }

    fn not_persistent_error(&self, first: &Step) -> Diagnostic {
        Diagnostic::error(
            format!("{}: the changes do not persist", self.config.title()),
            format!(
                "After {MAX_ROUNDS} attempts, the provider would still have to {first}. \
                 {RESUME_NOTE}"
            ),
        )
        .with_hint("Make sure that nothing else manages the users and roles of this cluster.")
    }

    fn check_version(&self, first: &Step, steps: &[Step], version: &str) -> Result<(), Failure> {
        let mut diagnostics = Diagnostics::default();
        check_cluster_version(&self.config.title(), steps, version, &mut diagnostics);
        if !diagnostics.has_errors() {
            return Ok(());
        }
        if !is_cutover_planned(self.members.hosts.context(), &self.config.cluster.or_default()) {
            return Err(Failure::Permanent(diagnostics));
        }
        // The cluster version rises a few seconds after the last old member has left.
        let why = format!("the cluster version stays {version} until all members are up");
        Err(self.classify_failure(&first.to_string(), HostError::NotYet(why)))
    }

    async fn check(&self, steps: &[Step]) -> Result<(), Diagnostics> {
        let announced = self.baseline.steps(self.desired);
        let mut diagnostics = Diagnostics::default();
        if !self.baseline.is_restored {
            check_announced(
                &self.config.title(),
                steps,
                &announced,
                self.baseline.is_creation,
                &mut diagnostics,
            );
        }
        if needs_all_members(steps) {
            self.members.verify(&mut diagnostics).await;
        }
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        Ok(())
    }
}
