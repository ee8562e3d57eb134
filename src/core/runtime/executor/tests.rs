use std::{assert_matches, collections::VecDeque, fmt, future::pending};

use tokio::sync::Notify;

use super::*;
use crate::progress::tests::InfoLog;

/// A step, identified by its lane and number.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Step(&'static str, u32);

impl Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.0, self.1)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("it broke")]
struct Broken;

/// A sequence of waves, of which the last repeats forever. Steps with number 9 fail.
/// A step with number 5 may run alongside any earlier one.
struct Script(Mutex<VecDeque<Vec<Step>>>, Ensure);

impl Work for Script {
    type Step = Step;
    type Error = Broken;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, Broken>> {
        Box::pin(async move {
            let mut waves = self.0.lock();
            let wave = waves.pop_front().unwrap_or_default();
            let mut left = wave.clone();
            left.extend(waves.iter().flatten());
            Ok(Next { wave, left, blocked: Vec::new() })
        })
    }

    fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<Ensure, Broken>> {
        Box::pin(async move { if step.1 == 9 { Err(Broken) } else { Ok(self.1) } })
    }

    fn lane(&self, step: &Step) -> String {
        step.0.to_owned()
    }

    fn may_overlap(&self, _: &Step, next: &Step) -> bool {
        next.1 == 5
    }

    fn retry(&self, _: &Broken) -> Retry {
        Retry::Permanent
    }
}

async fn run_all(waves: &[&[Step]], ensure: Ensure) -> Result<usize, Error<Step, Broken>> {
    let waves = waves.iter().map(|wave| wave.to_vec()).collect();
    let (_sender, stop) = watch::channel(false);
    let limits = Limits { timeout: Duration::from_mins(1), stop };
    let done = run(&Script(Mutex::new(waves), ensure), limits).await?;
    Ok(done.len())
}

const A: &[Step] = &[Step("a", 1)];
const B: &[Step] = &[Step("b", 1)];

#[tokio::test]
async fn stops_waves_that_undo_each_other() {
    let waves = [A, B, A, B, A, B, A, B];
    let error = run_all(&waves, Ensure::Updated).await.expect_err("it goes in circles");
    assert_matches!(error, Error::Stuck(Step("a", 1)), "{error}");
    let done = run_all(&[A, B, A, B], Ensure::Updated).await.expect("it came to an end");
    assert_eq!(done, 4);
    // Repeating a step that changes nothing counts as waiting.
    let done = run_all(&waves, Ensure::NotNeeded).await.expect("nothing was done");
    assert_eq!(done, 0);
    let error = run_all(&[A, A], Ensure::Updated).await.expect_err("it did not help");
    assert_matches!(error, Error::Stuck(_), "{error}");
}

#[tokio::test]
async fn remaining_steps_exclude_those_completed_in_other_lanes() {
    let first = [Step("a", 1), Step("a", 9), Step("a", 2), Step("b", 1), Step("b", 2)];
    let waves = [&first[..], &[Step("c", 1)]];
    let error = run_all(&waves, Ensure::Updated).await.expect_err("a9 fails");
    let Error::Step { step, left, .. } = error else {
        panic!("{error}");
    };
    assert_eq!(step, Step("a", 9));
    assert_eq!(left, [Step("a", 2), Step("c", 1)]);
}

#[tokio::test]
async fn a_failure_stops_the_steps_of_its_lane_that_do_not_overlap() {
    let wave = [Step("a", 9), Step("a", 5), Step("a", 2)];
    let error = run_all(&[&wave], Ensure::Updated).await;
    let Err(Error::Step { step, left, .. }) = error else {
        panic!("{error:?}");
    };
    assert_eq!((step, left), (Step("a", 9), vec![Step("a", 2)]));
}

/// A script whose failures lead to a new plan.
struct Replanning(Script);

impl Work for Replanning {
    type Step = Step;
    type Error = Broken;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, Broken>> {
        Box::pin(self.0.next())
    }

    fn apply<'a>(&'a self, step: &'a Step) -> BoxFuture<'a, Result<Ensure, Broken>> {
        Box::pin(self.0.apply(step))
    }

    fn lane(&self, _: &Step) -> String {
        String::new()
    }

    fn retry(&self, _: &Broken) -> Retry {
        Retry::Transient
    }

    fn invalidates_plan(&self, _: &Step, _: &Broken) -> bool {
        true
    }
}

#[tokio::test]
async fn plans_again_after_a_failure_that_invalidates_the_plan() {
    let failing = vec![Step("a", 9), Step("a", 2)];
    let waves = [failing.clone(), failing, B.to_vec()];
    let work = Replanning(Script(Mutex::new(waves.into()), Ensure::Updated));
    let (_sender, stop) = watch::channel(false);
    let timeout = Duration::from_secs(30);
    let done = run(&work, Limits { timeout, stop }).await;
    assert_eq!(done.expect("the third plan succeeds"), B);
}

/// One step that never ends.
struct Endless {
    is_interruptible: bool,
    began: Notify,
}

impl Work for Endless {
    type Step = Step;
    type Error = Broken;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, Broken>> {
        Box::pin(
            async move { Ok(Next { wave: A.to_vec(), left: A.to_vec(), blocked: Vec::new() }) },
        )
    }

    fn apply<'a>(&'a self, _: &'a Step) -> BoxFuture<'a, Result<Ensure, Broken>> {
        Box::pin(async move {
            self.began.notify_one();
            pending().await
        })
    }

    fn lane(&self, _: &Step) -> String {
        String::new()
    }

    fn retry(&self, _: &Broken) -> Retry {
        Retry::Permanent
    }

    fn is_interruptible(&self, _: &Step) -> bool {
        self.is_interruptible
    }
}

#[tokio::test]
async fn aborts_a_hanging_step_on_timeout_or_interrupt() {
    for (is_interruptible, timeout_ms) in [(false, 100), (true, 60_000)] {
        let (sender, stop) = watch::channel(false);
        let limits = Limits { timeout: Duration::from_millis(timeout_ms), stop };
        let work = Endless { is_interruptible, began: Notify::new() };
        let request = async {
            work.began.notified().await;
            sender.send(true).expect("the run is in progress");
            pending::<()>().await;
        };
        let error = tokio::select! {
            result = run(&work, limits) => result.expect_err("it never ends"),
            () = request => unreachable!("it waits for ever"),
        };
        let is_right = match error {
            Error::Cancelled(_) => is_interruptible,
            Error::Deadline { .. } => !is_interruptible,
            _ => false,
        };
        assert!(is_right, "{error}");
    }
}

/// One step that fails until this time.
struct Converging(Instant);

impl Work for Converging {
    type Step = Step;
    type Error = Broken;

    fn next(&self) -> BoxFuture<'_, Result<Next<Step>, Broken>> {
        Box::pin(async move {
            let wave = Vec::from_iter((Instant::now() < self.0).then_some(Step("a", 1)));
            Ok(Next { left: wave.clone(), wave, blocked: Vec::new() })
        })
    }

    fn apply<'a>(&'a self, _: &'a Step) -> BoxFuture<'a, Result<Ensure, Broken>> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_secs(3)).await;
            if Instant::now() < self.0 { Err(Broken) } else { Ok(Ensure::Updated) }
        })
    }

    fn lane(&self, _: &Step) -> String {
        String::new()
    }

    fn retry(&self, _: &Broken) -> Retry {
        Retry::NotYet
    }
}

#[tokio::test(start_paused = true)]
async fn logs_what_a_long_step_waits_for() {
    let log = InfoLog::start();
    let work = Converging(Instant::now() + Duration::from_secs(12));
    let (_sender, stop) = watch::channel(false);
    let timeout = Duration::from_secs(30);
    run(&work, Limits { timeout, stop }).await.expect("it converges");
    let lines = log.lines();
    assert_eq!(
        lines[..2],
        ["a1: running for 2 s", "a1: running for 12 s (last attempt: it broke)"]
    );
    assert!(lines.len() == 3 && lines[2].starts_with("a1: done in 12."), "{lines:?}");
}
