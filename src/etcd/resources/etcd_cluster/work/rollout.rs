//! The loop of an apply: asks the planner for the next task, and performs it.

use std::collections::BTreeMap;

use futures::future::{join_all, try_join_all};
use planner::etcd_cluster::{
    Observed,
    apply::{Rollout, Run, updated_records},
    phases::{Convergence, Failure, Halt, Task},
};
use runtime::{
    diagnostics::{HostError, chain},
    executor::{
        Limits, {self},
    },
};
use semver::Version;
use tf_plugin::provider::Progress;
use tokio::time::Instant;

use super::{ClusterWork, OBSERVE_TIMEOUT, restore, roots, signing};
use crate::{
    etcd_cluster::{EtcdCluster, observe},
    on_hosts::{
        Job, RunResult, {self},
    },
    remote::requests,
};

type Error = executor::Error<String, HostError>;

/// Performs tasks until the planner has none left. After a failure, the remaining tasks are
/// rollbacks.
pub(crate) async fn run(
    job: Job<'_, EtcdCluster>,
    limits: Limits,
    progress: Option<&Progress>,
) -> RunResult {
    let mut rollout = Rollout::new(&job.view, job.desired, job.announced.clone());
    let mut runner = TaskRunner::new(&job, limits, progress);
    let mut result = Ok(());
    while let Some(task) = rollout.next_task(&runner.observed) {
        let outcome = match task {
            Ok(task) => Box::pin(runner.perform(task, rollout.guards())).await,
            Err(Halt::Refused(refusal) | Halt::NoVersionPath(refusal)) => {
                Err(Error::Observe(refusal.into()))
            }
            Err(Halt::Blocked(blocker)) => Err(Error::Blocked(vec![blocker.to_string()])),
        };
        if let Err(error) = &outcome {
            rollout.fail(failure(error), &runner.observed);
        }
        match (&mut result, rollout.rollback_version()) {
            (Ok(()), _) => result = outcome,
            (Err(error), Some(version)) => runner.report_rollback(error, &version, &outcome),
            (Err(_), None) => {
                if let Err(error) = outcome {
                    tracing::warn!(error = chain(&error), "a rollback failed");
                }
            }
        }
    }
    if result.is_ok() && !job.is_partial {
        Box::pin(update_records(&job, &runner.observed)).await;
    }
    if !matches!(result, Err(Error::Cancelled(_))) {
        Box::pin(restore::back_up(&job, &runner.observed)).await;
    }
    runner.finish(result)
}

/// Records a changed configuration on the hosts that no step has written it to. The cluster does
/// not depend on that record, so a failure is only logged.
async fn update_records(job: &Job<'_, EtcdCluster>, observed: &Observed) {
    let Some(before) = &job.view.before else {
        return;
    };
    let manifests = updated_records(before, job.desired, observed);
    let writes = manifests.into_iter().map(|(key, manifest)| async move {
        let request = requests::ensure_request(job.desired, Vec::new(), Some(manifest.to_json()));
        if let Err(error) = requests::ensure(&job.target.hosts, &key, request).await {
            tracing::warn!(
                error = chain(&error),
                "node {key} still records the previous configuration"
            );
        }
    });
    join_all(writes).await;
}

/// Walks the phases for the job's configuration as it is, without stages or rollbacks.
pub(crate) async fn converge_once(job: &Job<'_, EtcdCluster>, limits: Limits) -> Result<(), Error> {
    let guards = Run::new(job.view.observed.clone(), job.announced.clone());
    let work = ClusterWork::new(job, job.desired, guards, &job.view.observed);
    on_hosts::run(&work, limits).await
}

fn failure(error: &Error) -> Failure {
    match error {
        Error::Step { .. } => Failure::Step,
        Error::Deadline { .. } => Failure::Deadline,
        Error::Observe(_) | Error::Blocked(_) | Error::Stuck(_) | Error::Cancelled(_) => {
            Failure::Other
        }
    }
}

/// What the tasks of an apply share.
struct TaskRunner<'a, 'b> {
    job: &'a Job<'b, EtcdCluster>,
    limits: Limits,
    progress: Option<&'a Progress>,
    started: Instant,
    /// The latest observation.
    observed: Observed,
    /// What the latest steps were based on. The state stores it.
    converged: Observed,
    exists: bool,
    has_started: bool,
    /// The guards of the previous stage.
    previous: Option<Run>,
    /// The checksums of the installed archives, by version and architecture.
    archives: BTreeMap<Version, BTreeMap<String, String>>,
}

impl<'a, 'b> TaskRunner<'a, 'b> {
    fn new(job: &'a Job<'b, EtcdCluster>, limits: Limits, progress: Option<&'a Progress>) -> Self {
        Self {
            job,
            limits,
            progress,
            started: Instant::now(),
            observed: job.view.observed.clone(),
            converged: job.view.observed.clone(),
            exists: job.announced.is_some(),
            has_started: false,
            previous: None,
            archives: BTreeMap::new(),
        }
    }

    async fn perform(&mut self, task: Task, guards: Run) -> Result<(), Error> {
        let job = self.job;
        let hosts = &self.job.target.hosts;
        let result = match task {
            Task::Converge(target) => return Box::pin(self.converge(&target, guards)).await,
            Task::Observe(desired) => {
                self.observed =
                    Observed::of(observe::all(hosts, &desired, OBSERVE_TIMEOUT).await.0);
                Ok(())
            }
            Task::Run(desired, steps) => {
                job.locked.keep().await.map_err(Error::Observe)?;
                let work = ClusterWork::new(job, &desired, guards, &self.observed);
                for step in &steps {
                    Box::pin(work.run_step(step)).await.map_err(Error::Observe)?;
                }
                Ok(())
            }
            Task::InstallRoots(overlap) => roots::install_both(job, &self.observed, &overlap).await,
            Task::VerifyCertificates(desired) => {
                signing::verify_served(hosts, &desired, &self.observed).await
            }
            Task::CleanUp(items) => {
                let calls = items.iter().map(|(key, items)| roots::ensure(job, key, items.clone()));
                try_join_all(calls).await.map(|_| ())
            }
        };
        result.map_err(Error::Observe)
    }

    async fn converge(&mut self, target: &Convergence, guards: Run) -> Result<(), Error> {
        let guards = self.previous.iter().fold(guards, Run::after);
        let mut work = ClusterWork::new(self.job, &target.desired, guards, &self.observed);
        work.steps.progress = self.progress;
        work.awaited_version.clone_from(&target.awaits);
        let limits = Limits {
            timeout: self.limits.timeout.saturating_sub(self.started.elapsed()),
            ..self.limits.clone()
        };
        let result = on_hosts::run(&work, limits).await;
        self.exists |= work.may_hold_data();
        self.has_started |= work.notes.lock().has_started_quorum(&target.desired);
        self.previous = Some(work.run.lock().clone());
        let archives = self.archives.entry(target.desired.version.clone()).or_default();
        archives.append(&mut work.archives.lock());
        self.observed = work.last_observed.into_inner();
        self.converged.clone_from(&self.observed);
        result
    }

    /// Adds to the error of a failed upgrade what the rollback to `version` has achieved.
    fn report_rollback(&self, error: &mut Error, version: &Version, rollback: &Result<(), Error>) {
        let Error::Step { source, .. } = error else {
            return;
        };
        let mut keys = self.job.desired.nodes.keys();
        let state = match rollback {
            _ if keys.all(|key| self.observed.is_healthy(key)) => {
                format!("all members were rolled back to etcd {version} and are healthy")
            }
            Err(error) => format!("the rollback to etcd {version} failed: {}", chain(error)),
            Ok(()) => format!("it is not yet healthy on etcd {version}"),
        };
        *source = HostError::refused(format!("{}; {state}", source.line()), source.hint());
    }

    fn finish(mut self, result: Result<(), Error>) -> RunResult {
        let archives = self.archives.remove(&self.job.desired.version).into_iter().flatten();

        RunResult {
            result,
            observed: self.converged,
            exists: self.exists,
            has_started: self.has_started,
            archives: archives.collect(),
            generation: None,
            has_all_holdings: false,
        }
    }
}
