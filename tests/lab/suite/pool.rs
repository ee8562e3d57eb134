//! Runs each test in its own process, several at a time. A test that booted hosts is retried once,
//! alone, if it fails before its timeout.

use std::fs;
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use super::note::{self, Note};
use super::output::{Captured, Output};
use super::{
    Error, Finished, OUT_OF_TIME, Prepare, Selection, Tally, Test, Verdict, output, record, start,
};
use crate::command;
use crate::mutex::lock_ignoring_poison;
use crate::progress;
use crate::runner::preflight::is_ci;
use crate::tier::Installer;

/// How often an idle worker checks whether a peer has been installed.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct Pool<'a> {
    pub(crate) selection: &'a Selection,
    pub(crate) installer: &'a Installer,
    pub(crate) workers: NonZero<usize>,
    /// The directory for the output of each test.
    pub(crate) logs: PathBuf,
    pub(crate) prepare: Prepare<'a>,
}

impl Pool<'_> {
    /// Starts the tests in the given order, each as soon as its needs are installed. A single test
    /// shows its output and is not retried, because it is being debugged.
    pub(crate) fn run(&self, tests: &[Test<'_>]) -> Result<Vec<Finished>, Error> {
        let is_single = tests.len() == 1 && !self.selection.filters().is_empty();
        let queue = Mutex::new(tests.iter().collect::<Vec<_>>());
        let attempts = Mutex::new(Vec::new());
        let tally = (!is_single).then(|| Tally::of(tests.len()));
        thread::scope(|scope| {
            for _ in 0..self.workers.get() {
                scope.spawn(|| {
                    while let Some((test, installed)) = self.next(&queue) {
                        let result = installed
                            .map_err(Error::Need)
                            .and_then(|()| self.attempt(test, is_single));
                        if result.as_ref().is_err_and(|error| !matches!(error, Error::Need(_))) {
                            lock_ignoring_poison(&queue).clear();
                        }
                        lock_ignoring_poison(&attempts).push((test, result));
                        if let Some(tally) = &tally {
                            tally.add(1);
                        }
                    }
                });
            }
        });
        let mut results: Vec<_> = lock_ignoring_poison(&queue)
            .iter()
            .map(|test| Finished::not_run(test.name(), OUT_OF_TIME))
            .collect();
        // Once the run has failed, further retries would only delay the report.
        let mut has_failed = false;
        for (test, result) in lock_ignoring_poison(&attempts).drain(..) {
            let (mut finished, may_retry) = match result {
                Err(Error::Need(reason)) => {
                    progress::log(&format!("FAILED {}: {reason}", test.name()));
                    let finished = Finished::new(test.name(), Duration::ZERO, Verdict::Failed);
                    (Finished { cause: output::cause(&reason), ..finished }, false)
                }
                result => result?,
            };
            if finished.verdict == Verdict::Failed
                && may_retry
                && !has_failed
                && !is_single
                && !self.selection.is_out_of_time()
            {
                progress::log(&format!("retrying {} alone", finished.name));
                // The diagnosis needs the output of the failure.
                let log = self.log(&finished.name);
                let kept = log.with_extension("failed");
                fs::rename(&log, &kept)
                    .map_err(|source| Error::Run { argv: finished.name, source })?;
                finished = self.attempt(test, false)?.0;
                finished.verdict = if finished.verdict == Verdict::Passed {
                    Verdict::Flaky(kept)
                } else {
                    Verdict::Failed
                };
            }
            has_failed |= finished.verdict == Verdict::Failed;
            results.push(finished);
        }
        Ok(results)
    }

    /// Waits for the first test whose needs are installed or have failed to. `None` if no test is
    /// left, or no time.
    fn next<'a, 'b>(
        &self,
        queue: &Mutex<Vec<&'a Test<'b>>>,
    ) -> Option<(&'a Test<'b>, Result<(), String>)> {
        while !self.selection.is_out_of_time() {
            let mut tests = lock_ignoring_poison(queue);
            tests.first()?;
            let installed =
                |test: &Test<'_>| self.installer.result(self.selection.table.needs(&test.name()));
            let ready =
                tests.iter().enumerate().find_map(|(index, test)| Some((index, installed(test)?)));
            if let Some((index, result)) = ready {
                return Some((tests.remove(index), result));
            }
            drop(tests);
            thread::sleep(POLL_INTERVAL);
        }
        None
    }

    fn log(&self, test: &str) -> PathBuf {
        self.logs.join(test.replace('/', "-"))
    }

    /// Runs a test once, and returns whether a failure may be retried. With `streams`, its output
    /// is shown instead of saved.
    fn attempt(&self, test: &Test<'_>, streams: bool) -> Result<(Finished, bool), Error> {
        // An ignored test would exit with code 0 and count as passed.
        let arguments = ["--exact", &test.path, "--include-ignored", "--nocapture"];
        let mut command = (self.prepare)(start(test.program, &arguments));
        let (name, argv) = (test.name(), command::shown(&command));
        let failed = |source| Error::Run { argv: argv.clone(), source };
        let notes = tempfile::NamedTempFile::new().map_err(failed)?;
        command.env(note::VARIABLE, notes.path());
        let started = Instant::now();
        let output = if streams { Output::Shown } else { Output::Saved };
        let Captured { status, text: printed, processor_time } =
            output::capture(command, output, self.selection.timeout(&name)).map_err(failed)?;
        fs::write(self.log(&name), &printed).map_err(failed)?;
        let has_passed = status.is_some_and(|status| status.success());
        let verdict = if has_passed { Verdict::Passed } else { Verdict::Failed };
        let (mut finished, mut booted_hosts) =
            (Finished::new(name, started.elapsed(), verdict), false);
        finished.has_own_process = true;
        finished.processor_time = processor_time;
        for note in note::read(&fs::read_to_string(notes.path()).map_err(failed)?) {
            match note {
                Note::BootedHosts => booted_hosts = true,
                Note::HostTime(time) => finished.processor_time += time,
                Note::Needs(need) => drop(finished.needs.insert(need)),
                Note::Skipped(reason) if has_passed => finished.verdict = Verdict::Skipped(reason),
                Note::CannotRun(reason) if !has_passed && status.is_some() && !is_ci() => {
                    finished.verdict = Verdict::NotRun(reason);
                }
                Note::Skipped(_) | Note::CannotRun(_) => {}
            }
        }
        let label = match finished.verdict {
            _ if status.is_none() => "TIMED OUT",
            Verdict::Skipped(_) => "SKIPPED",
            Verdict::NotRun(_) => "NOT RUN",
            Verdict::Failed => "FAILED",
            _ => "ok",
        };
        progress::log(&format!("{label} {} ({:.1} s)", finished.name, finished.time.as_secs_f64()));
        if finished.verdict == Verdict::Failed && !streams {
            progress::show(&printed);
            finished.cause = output::cause(if status.is_some() { &printed } else { "timed out" });
        }
        record(std::slice::from_ref(&finished), self.selection)?;
        Ok((finished, booted_hosts && status.is_some()))
    }
}
