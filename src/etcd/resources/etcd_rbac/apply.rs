//! Applies a plan: reads the rules, performs the planner's steps, and repeats until none is left.

use std::time::Duration;

use model::{Problem, Problems, field::Field as _};
use planner::etcd_rbac::{
    Config, Desired, Rules, Step, check_announced, check_cluster_version, needs_all_members, plan,
    unobservable,
};
use runtime::{
    diagnostics::{self, HostError, ToProblem as _},
    executor::Retry,
};
use tokio::time::{sleep, timeout};

use super::{baseline::Baseline, members::Members};
use crate::etcd_cluster::migration::is_cutover_planned;

/// One round is enough, unless something else changes users or roles at the same time.
const MAX_ROUNDS: usize = 3;
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const RESUMES: &str =
    "Completed steps stay in effect, and the next apply performs the remaining ones.";

pub(super) struct Run<'a> {
    pub(super) members: Members,
    pub(super) desired: &'a Desired,
    pub(super) baseline: Baseline,
    /// The configuration, which has the passwords.
    pub(super) config: &'a Config,
}

enum Failure {
    /// With the action that failed.
    Host(String, HostError),
    Refused(Problems),
}

impl Run<'_> {
    /// Returns the rules as last observed.
    pub(super) async fn finish(&self, limit: Duration) -> Result<Rules, Problems> {
        let mut stop = self.members.hosts.context().stop.subscribe();
        let mut last_failure = String::new();
        let why = tokio::select! {
            result = timeout(limit, self.retry(&mut last_failure)) => match result {
                Ok(result) => return result,
                Err(_) => format!("timed out after {} s", limit.as_secs()),
            },
            _ = stop.wait_for(|is_stopped| *is_stopped) => "was cancelled".to_owned(),
        };
        Err(Problem::error(
            format!("{}: the apply {why}", self.config.what()),
            last_failure + RESUMES,
        )
        .into())
    }

    async fn retry(&self, last_failure: &mut String) -> Result<Rules, Problems> {
        loop {
            match self.converge().await {
                Ok(rules) => return Ok(rules),
                Err(Failure::Refused(diagnostics)) => return Err(diagnostics),
                Err(Failure::Host(action, error)) => {
                    if matches!(self.members.hosts.retry(&error), Retry::Permanent) {
                        return Err(error
                            .problem(format!("{}: cannot {action}", self.config.what()))
                            .into());
                    }
                    *last_failure = format!(
                        "Cannot {action}: {}\n",
                        diagnostics::sentence(&error.line())
                    );
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn converge(&self) -> Result<Rules, Failure> {
        let (mut applied, mut rounds) = (&self.baseline.applied, 0);
        loop {
            let read = self.members.read().await;
            let (key, observed) =
                read.map_err(|error| Failure::Host("read users and roles".to_owned(), error))?;
            let differences = plan(self.desired, &observed.rules, applied);
            let mut steps = differences.clone();
            if rounds == 0 {
                let announced = self.baseline.steps(self.desired);
                steps.extend(unobservable(
                    self.desired,
                    &observed.rules,
                    &announced,
                    self.baseline.is_restored,
                ));
                steps.sort();
                steps.dedup();
            }
            let Some(first) = steps.first() else {
                return Ok(observed.rules);
            };
            if rounds == MAX_ROUNDS {
                let summary = format!("{}: the changes do not persist", self.config.what());
                let detail = format!(
                    "After {MAX_ROUNDS} attempts, the provider would still have to {first}. {RESUMES}"
                );
                let hint = "Make sure that \
                     nothing else manages the users and roles of this cluster.";
                return Err(Failure::Refused(
                    Problem::error(summary, detail).with_hint(hint).into(),
                ));
            }
            let mut problems = Problems::default();
            check_cluster_version(
                &self.config.what(),
                &steps,
                &observed.cluster_version,
                &mut problems,
            );
            if problems.has_errors() {
                if !is_cutover_planned(self.members.hosts.context(), &self.config.cluster.encode())
                {
                    return Err(Failure::Refused(problems));
                }
                // The cluster version rises a few seconds after the last old member has left.
                let why = format!(
                    "the cluster version stays {} until all members are up",
                    observed.cluster_version
                );
                return Err(Failure::Host(first.to_string(), HostError::NotYet(why)));
            }
            self.check(&differences).await.map_err(Failure::Refused)?;
            for step in &steps {
                tracing::info!(%step, "changing users and roles");
                let taken = self.members.take(key, step, self.config).await;
                taken.map_err(|error| Failure::Host(step.to_string(), error))?;
            }
            (applied, rounds) = (&self.desired.password_versions, rounds + 1);
        }
    }

    async fn check(&self, steps: &[Step]) -> Result<(), Problems> {
        let (announced, mut problems) = (self.baseline.steps(self.desired), Problems::default());
        if !self.baseline.is_restored {
            check_announced(
                &self.config.what(),
                steps,
                &announced,
                self.baseline.is_creation,
                &mut problems,
            );
        }
        if needs_all_members(steps) {
            self.members.verify(&mut problems).await;
        }
        if problems.has_errors() {
            return Err(problems);
        }
        Ok(())
    }
}
