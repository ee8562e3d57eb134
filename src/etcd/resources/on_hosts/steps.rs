//! Resources whose steps depend only on earlier steps on the same host.

use std::fmt::{Debug, Display};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::{lifecycle::on_hosts::OnHosts as _, observation::observed::Observed};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Limits, Next, Retry, Work},
};

use super::{Job, ResourceType, RunResult, observe_all, run};

/// A resource with independent steps per host.
pub(crate) trait Steps: ResourceType {
    type Step: Clone + Debug + Display + PartialEq + Send + Sync + 'static;

    /// The remaining steps, and the reasons why others are blocked.
    fn plan(desired: &Self::Desired, observed: &Observed) -> (Vec<Self::Step>, Vec<String>);

    /// Those of the remaining steps that may run now.
    fn wave(steps: &[Self::Step]) -> Vec<Self::Step> {
        steps.to_vec()
    }

    /// See [`Work::lane`].
    fn lane(desired: &Self::Desired, step: &Self::Step) -> String;

    /// Whether the step closes a creation's journal, which must wait until the object is stored in
    /// a state.
    fn is_claim(step: &Self::Step) -> bool;

    fn take<'a>(
        job: &'a Job<'a, Self>,
        step: &'a Self::Step,
    ) -> BoxFuture<'a, Result<Ensure, HostError>>;
}

struct StepRunner<'a, K: Steps> {
    job: Job<'a, K>,
    last_observed: Mutex<Observed>,
}

/// Performs steps until none is left.
pub(crate) async fn run_steps<K: Steps>(job: Job<'_, K>, limits: Limits) -> RunResult {
    let last_observed = Mutex::new(job.view.observed.clone());
    let runner = StepRunner::<K> { job, last_observed };
    let result = run(&runner, limits).await;
    RunResult::of(result, runner.last_observed.into_inner())
}

impl<K: Steps> Work for StepRunner<'_, K> {
    type Step = K::Step;
    type Error = HostError;

    fn next(&self) -> BoxFuture<'_, Result<Next<K::Step>, HostError>> {
        Box::pin(async move {
            let Job { target, desired, locked, announced, view, .. } = &self.job;
            let (observed, mut failure) = observe_all::<K>(&target.hosts, desired, locked).await?;
            let (mut steps, mut blocked) = K::plan(desired, &observed);
            // The plan has promised nothing for a host that its refresh found down.
            let lost = view.before.as_ref().map(|before| desired.lost(before, &view.observed));
            let mut down = desired.nodes().keys().filter(|key| observed.host(key).is_none());
            if lost.is_some_and(|lost| {
                down.all(|key| lost.contains(key) && view.known.host(key).is_none())
            }) {
                failure = None;
                blocked = Vec::new();
            }
            steps.retain(|step| announced.is_some() || !K::is_claim(step));
            // Apply the change to reachable hosts before waiting for the rest, so that a dead host
            // delays no other.
            let skips_unreachable_hosts = announced.is_some() && !steps.is_empty();
            if !skips_unreachable_hosts && let Some(error) = failure {
                return Err(error);
            }
            *self.last_observed.lock() = observed;
            Ok(Next { wave: K::wave(&steps), left: steps, blocked })
        })
    }

    fn apply<'a>(&'a self, step: &'a K::Step) -> BoxFuture<'a, Result<Ensure, HostError>> {
        Box::pin(async move {
            let ensure = K::take(&self.job, step).await?;
            self.job.locked.log_done(step, ensure);
            Ok(ensure)
        })
    }

    fn lane(&self, step: &K::Step) -> String {
        K::lane(self.job.desired, step)
    }

    /// A host that goes down during an update must not hold up the others of its lane.
    fn invalidates_plan(&self, _step: &K::Step, error: &HostError) -> bool {
        self.job.announced.is_some()
            && error.is_unreachable()
            && self.retry(error) == Retry::Permanent
    }

    fn retry(&self, error: &HostError) -> Retry {
        self.job.target.hosts.retry(error)
    }
}
