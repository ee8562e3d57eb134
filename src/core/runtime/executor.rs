//! Observes, plans and runs the next wave of steps until none is left.
//!
//! The executor handles order, retries, deadlines and cancellation, and knows no resource type. The
//! planner decides what the steps are and whether they are safe, from a fresh observation before
//! every wave.

use std::{
    collections::BTreeMap,
    fmt::{Debug, Display},
    time::Duration,
};

use futures::future::{BoxFuture, join, join_all};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout_at},
};
use tracing::{Level, debug, enabled, info, warn};

use crate::progress::run_with_reporter;

/// The interface between a resource and the executor.
pub trait Work: Send + Sync {
    type Step: Clone + PartialEq + Debug + Display + Send + Sync;
    /// Why a step or an observation failed.
    type Error: std::error::Error + Send + Sync + 'static;

    /// Observes the hosts and plans the remaining steps.
    fn next(&self) -> BoxFuture<'_, Result<Next<Self::Step>, Self::Error>>;

    /// Performs one step.
    fn apply<'a>(&'a self, step: &'a Self::Step) -> BoxFuture<'a, Result<Ensure, Self::Error>>;

    /// Steps in the same lane run in order, and lanes run concurrently. The lane is usually the
    /// node key.
    fn lane(&self, step: &Self::Step) -> String;

    /// Whether `next` may run while `running`, an earlier step of its lane, has not finished.
    fn may_overlap(&self, _running: &Self::Step, _next: &Self::Step) -> bool {
        false
    }

    /// Whether to retry the step after this error.
    fn retry(&self, error: &Self::Error) -> Retry;

    /// Whether a step that fails with this error is followed by a new observation and a new plan,
    /// instead of being retried.
    fn invalidates_plan(&self, _step: &Self::Step, _error: &Self::Error) -> bool {
        false
    }

    /// Whether an interrupt may abort the step. Otherwise it runs to completion, and no further
    /// step starts.
    fn is_interruptible(&self, _step: &Self::Step) -> bool {
        false
    }

    /// Where the user can find out why a step does not complete.
    fn log_hint(&self, _step: &Self::Step) -> Option<String> {
        None
    }
}

/// The remaining work, according to the latest observation.
#[derive(Clone, Debug)]
pub struct Next<S> {
    /// The steps that may run now; empty if all are done or blocked.
    pub wave: Vec<S>,
    /// The remaining steps that are known now, including the wave, for error reports.
    pub left: Vec<S>,
    /// The reasons why steps are blocked.
    pub blocked: Vec<String>,
}

/// What a step did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ensure {
    /// Something was created.
    Added,
    /// Something was changed.
    Updated,
    /// Nothing had to change.
    NotNeeded,
}

impl Ensure {
    /// Combines the outcomes of two parts of a step.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        if self == Self::NotNeeded { other } else { self }
    }
}

/// Whether the same step can succeed without intervention.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// A dropped connection or a held lock: retry with backoff.
    Transient,
    /// The cluster is converging: poll until the deadline.
    NotYet,
    /// The user must intervene.
    Permanent,
}

/// Why a run did not complete.
#[derive(Debug, thiserror::Error)]
pub enum Error<S: Debug + Display, E: std::error::Error + 'static> {
    /// The hosts could not be observed.
    #[error("observing the current state failed")]
    Observe(#[source] E),
    /// A step failed permanently.
    #[error("{step} failed")]
    Step {
        step: S,
        #[source]
        source: E,
        /// The steps that did not run as a result.
        left: Vec<S>,
    },
    /// All remaining steps are blocked.
    #[error("no step can run now: {}", .0.join("; "))]
    Blocked(Vec<String>),
    /// The same steps ran repeatedly without a lasting effect.
    #[error("the step \"{0}\" was completed, but it is still needed")]
    Stuck(S),
    /// The configured timeout expired.
    #[error("timed out after {} s before completing: {}", .timeout.as_secs(), .left)]
    Deadline {
        timeout: Duration,
        /// The first step that was not finished.
        left: String,
        /// Where the user can find the cause.
        log_hint: Option<String>,
    },
    /// The user interrupted the run.
    #[error("interrupted before: {0}")]
    Cancelled(String),
}

impl<S: Debug + Display, E: std::error::Error + 'static> Error<S, E> {
    /// Converts the steps in the error to text.
    pub fn into_text(self) -> Error<String, E> {
        let to_strings = |steps: Vec<S>| steps.iter().map(ToString::to_string).collect();
        match self {
            Self::Observe(source) => Error::Observe(source),
            Self::Step { step, source, left } => Error::Step {
                // This becomes the error's summary, so it is only the action, without the plan's
                // caveat.
                step: format!("{step:#}"),
                source,
                left: to_strings(left),
            },
            Self::Blocked(reasons) => Error::Blocked(reasons),
            Self::Stuck(step) => Error::Stuck(step.to_string()),
            Self::Deadline { timeout, left, log_hint } => {
                Error::Deadline { timeout, left, log_hint }
            }
            Self::Cancelled(step) => Error::Cancelled(step),
        }
    }
}

/// Limits of a run.
#[derive(Clone, Debug)]
pub struct Limits {
    /// From the resource's `timeouts`.
    pub timeout: Duration,
    /// Turns true when Core asks to stop.
    pub stop: watch::Receiver<bool>,
}

/// Waves that undo each other would alternate forever, so a wave may change something only this
/// many times.
const MAX_REPEATS: usize = 3;

/// The delay before the first retry. It doubles up to [`MAX_RETRY_DELAY`].
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(2);

/// How long a step runs before the log first reports that it is still running.
const FIRST_REMINDER_DELAY: Duration = Duration::from_secs(2);
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);

/// Runs `work` to completion, and returns the steps that changed something, in order.
///
/// # Errors
/// See [`Error`]. Completed steps are kept, and the next run continues from there.
pub async fn run<W: Work>(
    work: &W,
    limits: Limits,
) -> Result<Vec<W::Step>, Error<W::Step, W::Error>> {
    let started = Instant::now();
    let deadline = started + limits.timeout;
    let mut done = Vec::new();
    let mut previous: Option<Vec<W::Step>> = None;
    let mut repeats: Vec<(Vec<W::Step>, usize)> = Vec::new();
    let mut round = 0_usize;
    let mut pause = FIRST_RETRY_DELAY;
    loop {
        let next = observe(work, deadline, &limits).await?;
        let Some(first) = next.wave.first() else {
            return if next.blocked.is_empty() {
                Ok(done)
            } else {
                Err(Error::Blocked(next.blocked))
            };
        };
        if *limits.stop.borrow() {
            return Err(Error::Cancelled(first.to_string()));
        }
        if Instant::now() >= deadline {
            return Err(Error::Deadline {
                timeout: limits.timeout,
                left: first.to_string(),
                log_hint: work.log_hint(first),
            });
        }
        if previous.as_ref() == Some(&next.wave) {
            return Err(Error::Stuck(first.clone()));
        }
        let changed = match wave(work, &next, deadline, &limits, round).await {
            Err(Error::Step { step, source, .. }) if work.invalidates_plan(&step, &source) => {
                debug!(error = %source, "planning again");
                back_off(&mut pause, &limits).await;
                previous = None;
                continue;
            }
            result => result?,
        };
        if !changed.is_empty() && count_repeat(&mut repeats, &next.wave) >= MAX_REPEATS {
            return Err(Error::Stuck(first.clone()));
        }
        done.extend(changed);
        previous = Some(next.wave);
        round += 1;
    }
}

/// Counts how often this wave has changed something.
fn count_repeat<S: Clone + PartialEq>(repeats: &mut Vec<(Vec<S>, usize)>, wave: &[S]) -> usize {
    if let Some((_, count)) = repeats.iter_mut().find(|(known, _)| known == wave) {
        *count += 1;
        return *count;
    }
    repeats.push((wave.to_vec(), 1));
    1
}

async fn observe<W: Work>(
    work: &W,
    deadline: Instant,
    limits: &Limits,
) -> Result<Next<W::Step>, Error<W::Step, W::Error>> {
    let mut pause = FIRST_RETRY_DELAY;
    loop {
        let error = match work.next().await {
            Ok(next) => return Ok(next),
            Err(error) => error,
        };
        let out_of_time = Instant::now() + pause >= deadline || *limits.stop.borrow();
        if work.retry(&error) == Retry::Permanent || out_of_time {
            return Err(Error::Observe(error));
        }
        back_off(&mut pause, limits).await;
    }
}

/// Runs all steps of a wave. The first failure is returned after every lane has finished.
async fn wave<W: Work>(
    work: &W,
    next: &Next<W::Step>,
    deadline: Instant,
    limits: &Limits,
    round: usize,
) -> Result<Vec<W::Step>, Error<W::Step, W::Error>> {
    let mut lanes: BTreeMap<String, Vec<&W::Step>> = BTreeMap::new();
    for step in &next.wave {
        lanes.entry(work.lane(step)).or_default().push(step);
    }
    let ended: Mutex<Vec<(W::Step, Ensure)>> = Mutex::default();
    let in_order = |steps| in_order(work, steps, deadline, limits, round, &ended);
    let results = join_all(lanes.values().map(|steps| async {
        let mut steps = steps.as_slice();
        while let [first, rest @ ..] = steps {
            let alongside = rest.iter().take_while(|next| work.may_overlap(first, next));
            let (alongside, later) = rest.split_at(alongside.count());
            let (one, others) = join(in_order(&steps[..1]), in_order(alongside)).await;
            one.and(others)?;
            steps = later;
        }
        Ok(())
    }))
    .await;
    let ended = ended.into_inner();
    if let Err(mut error) = results.into_iter().collect::<Result<(), _>>() {
        if let Error::Step { step, left, .. } = &mut error {
            // The other lanes ran to completion.
            let is_done = |other: &W::Step| ended.iter().any(|(step, _)| step == other);
            let rest = next.left.iter();
            left.extend(rest.filter(|other| *other != step && !is_done(other)).cloned());
        }
        return Err(error);
    }
    let changed = ended.into_iter();
    Ok(changed.filter(|(_, ensure)| *ensure != Ensure::NotNeeded).map(|(step, _)| step).collect())
}

/// Runs steps in order until one fails, and adds each successful one to `ended`.
async fn in_order<W: Work>(
    work: &W,
    steps: &[&W::Step],
    deadline: Instant,
    limits: &Limits,
    round: usize,
    ended: &Mutex<Vec<(W::Step, Ensure)>>,
) -> Result<(), Error<W::Step, W::Error>> {
    for step in steps.iter().copied() {
        let began = Instant::now();
        let last_error = Mutex::default();
        let running = run_step(work, step, deadline, limits, &last_error);
        let ensure = run_with_reporter(running, log_reminders(step, &last_error)).await?;
        let elapsed_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if ensure == Ensure::NotNeeded {
            debug!(step = %step, step_index = round, elapsed_ms, "step was not needed");
        } else {
            debug!(step = %step, step_index = round, elapsed_ms, "step done");
        }
        // A wait changes nothing, but if the log has reported it as running, the log must also
        // report its end.
        if ensure != Ensure::NotNeeded || began.elapsed() >= FIRST_REMINDER_DELAY {
            info!("{step:#}: done in {:.1} s", began.elapsed().as_secs_f32());
        }
        let mut ended = ended.lock();
        ended.push((step.clone(), ensure));
    }
    Ok(())
}

/// Logs that a step is still running, with the error of its last attempt.
async fn log_reminders(step: &(impl Display + Sync), last_error: &Mutex<Option<String>>) -> ! {
    if !enabled!(Level::INFO) {
        std::future::pending::<()>().await;
    }
    let began = Instant::now();
    let mut elapsed = FIRST_REMINDER_DELAY;
    loop {
        sleep_until(began + elapsed).await;
        let reason = last_error.lock().as_ref().map(|error| format!(" (last attempt: {error})"));
        info!("{step:#}: running for {} s{}", elapsed.as_secs(), reason.unwrap_or_default());
        elapsed += REMINDER_INTERVAL;
    }
}

async fn run_step<W: Work>(
    work: &W,
    step: &W::Step,
    deadline: Instant,
    limits: &Limits,
    last_error: &Mutex<Option<String>>,
) -> Result<Ensure, Error<W::Step, W::Error>> {
    let mut pause = FIRST_RETRY_DELAY;
    let mut attempt = 1_u32;
    let mut last = None;
    let failed = |source| Error::Step { step: step.clone(), source, left: Vec::new() };
    loop {
        let applied = tokio::select! {
            applied = timeout_at(deadline, work.apply(step)) => applied,
            () = stopped(limits), if work.is_interruptible(step) => {
                return Err(Error::Cancelled(step.to_string()));
            }
        };
        let error = match applied {
            Ok(Ok(ensure)) => return Ok(ensure),
            Ok(Err(error)) => error,
            Err(_) => {
                // The previous error is more informative than the interruption.
                return Err(last.map_or_else(
                    || Error::Deadline {
                        timeout: limits.timeout,
                        left: step.to_string(),
                        log_hint: work.log_hint(step),
                    },
                    failed,
                ));
            }
        };
        let retry = work.retry(&error);
        if retry == Retry::Permanent || work.invalidates_plan(step, &error) {
            return Err(failed(error));
        }
        if *limits.stop.borrow() {
            return Err(Error::Cancelled(step.to_string()));
        }
        if Instant::now() + pause >= deadline {
            warn!(step = %step, attempt, error = %error, "deadline");
            return Err(failed(error));
        }
        debug!(step = %step, attempt, error = %error, "retrying the step");
        *last_error.lock() = formats::error::chain(&error).lines().next().map(str::to_owned);
        last = Some(error);
        attempt += 1;
        back_off(&mut pause, limits).await;
        if retry == Retry::NotYet {
            pause = pause.min(Duration::from_millis(200));
        }
    }
}

/// Completes when the user interrupts the run.
async fn stopped(limits: &Limits) {
    let mut stop = limits.stop.clone();
    if stop.wait_for(|stop| *stop).await.is_err() {
        // The sender is gone, so no interrupt can arrive.
        std::future::pending::<()>().await;
    }
}

/// Sleeps for `pause` or until an interrupt, and doubles `pause`.
async fn back_off(pause: &mut Duration, limits: &Limits) {
    let mut stop = limits.stop.clone();
    // Both outcomes are normal: the delay has passed, or the caller will see the interrupt.
    let _ = tokio::time::timeout(*pause, stop.wait_for(|stop| *stop)).await;
    *pause = (*pause * 2).min(MAX_RETRY_DELAY);
}

#[cfg(test)]
mod tests;
