//! A change that takes several stages, each a whole way to another configuration.

use planner::etcd_cluster::{Desired, Observed, View};
use tokio::time::Instant;

use super::through_versions;
use crate::{
    executor::{Error, Limits},
    on_hosts::{Job, Ran},
    report::HostError,
};

/// The stages of a change that is under way.
pub(super) struct Stages<'a, 'b> {
    job: &'a Job<'b, Desired>,
    limits: Limits,
    begun: Instant,
    /// What hosts said last.
    pub(super) seen: Observed,
    last: Option<Ran>,
}

impl<'a, 'b> Stages<'a, 'b> {
    /// Before the first stage. `limits` are those of all together.
    pub(super) fn new(job: &'a Job<'b, Desired>, limits: Limits) -> Self {
        Self {
            job,
            limits,
            begun: Instant::now(),
            seen: job.view.seen.clone(),
            last: None,
        }
    }

    /// Takes the cluster through one stage.
    ///
    /// # Errors
    /// How the change ended, because this stage did not come to its end.
    pub(super) async fn take(&mut self, stage: &Desired) -> Result<(), Ran> {
        let part = Job {
            desired: stage,
            view: View {
                seen: self.seen.clone(),
                ..self.job.view.clone()
            },
            announced: self.job.announced.clone(),
            ..*self.job
        };
        let rest = Limits {
            timeout: self.limits.timeout.saturating_sub(self.begun.elapsed()),
            ..self.limits.clone()
        };
        let ran = Box::pin(through_versions(part, rest)).await;
        if ran.result.is_err() {
            return Err(ran);
        }
        self.seen = ran.seen.clone();
        self.last = Some(ran);
        Ok(())
    }

    /// Ends the change before its next stage.
    pub(super) fn stop(self, error: Error<String, HostError>) -> Ran {
        Ran {
            result: Err(error),
            seen: self.seen,
            exists: true,
            found: Vec::new(),
        }
    }

    /// Ends the change after its last stage; `cleaned` is whether files that are not needed any more could be removed.
    pub(super) fn end(mut self, cleaned: Result<(), HostError>) -> Ran {
        match (cleaned, self.last.take()) {
            (Ok(()), Some(ran)) => ran,
            (Ok(()), None) => self.stop(Error::Blocked(Vec::new())),
            (Err(error), _) => self.stop(Error::Observe(error)),
        }
    }
}
