//! Resources whose steps depend only on earlier steps on the same host.

use std::{
    fmt::{Debug, Display},
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use async_trait::async_trait;
use formats::mutex::held;
use planner::{name::NodeKey, observation::observed::Observed};
use runtime::{
    diagnostics::HostError,
    executor::{Ensure, Limits, Next, Retry, Work},
};

use super::{Job, Kind, RunResult, observe_all, run};

/// A resource with independent steps per host.
#[async_trait]
pub(crate) trait Steps: Kind {
    type Step: Clone + Debug + Display + PartialEq + Send + Sync + 'static;

    /// The remaining steps, and the reasons why others are blocked.
    fn plan(desired: &Self::Desired, observed: &Observed) -> (Vec<Self::Step>, Vec<String>);

    /// The node on whose host the step runs.
    fn node(step: &Self::Step) -> &NodeKey;

    /// Whether the step closes a creation's journal, which must wait until the object is stored in
    /// a state.
    fn is_claim(step: &Self::Step) -> bool;

    async fn take(job: &Job<'_, Self>, step: &Self::Step) -> Result<Ensure, HostError>;
}

struct StepRunner<'a, K: Steps> {
    job: Job<'a, K>,
    last: Mutex<Observed>,
    is_first: AtomicBool,
}

/// Performs steps until none is left.
pub(crate) async fn run_steps<K: Steps>(job: Job<'_, K>, limits: Limits) -> RunResult {
    let last = Mutex::new(job.view.observed.clone());
    let taking = StepRunner::<K> { job, last, is_first: true.into() };
    let result = run(&taking, limits).await;
    RunResult::of(result, taking.last.into_inner().unwrap_or_default())
}

#[async_trait]
impl<K: Steps> Work for StepRunner<'_, K> {
    type Step = K::Step;
    type Error = HostError;

    async fn next(&self) -> Result<Next<K::Step>, HostError> {
        let Job { target, desired, locked, announced, .. } = &self.job;
        let (observed, failure) = observe_all::<K>(&target.hosts, desired, locked).await?;
        let (mut steps, blocked) = K::plan(desired, &observed);
        steps.retain(|step| announced.is_some() || !K::is_claim(step));
        // Apply the change to reachable hosts before waiting for the rest, so that a dead host
        // delays no other.
        let skips_unreachable_hosts = self.is_first.swap(false, Ordering::Relaxed)
            && announced.is_some()
            && !steps.is_empty();
        if let Some(error) = failure.filter(|_| !skips_unreachable_hosts) {
            return Err(error);
        }
        *held(&self.last) = observed;
        Ok(Next { wave: steps.clone(), left: steps, blocked })
    }

    async fn apply(&self, step: &K::Step) -> Result<Ensure, HostError> {
        K::take(&self.job, step).await
    }

    fn lane(&self, step: &K::Step) -> String {
        K::node(step).to_string()
    }

    fn retry(&self, error: &HostError) -> Retry {
        self.job.target.hosts.retry(error)
    }
}
