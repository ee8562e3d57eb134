//! Runs compiled tests and collects their results.
//!
//! Tests that need upstream binaries or hosts each get a process, and share a pool of workers. A
//! test that booted hosts is retried once, alone, if it fails. No other test is retried.

pub mod note;
mod output;
mod selection;

use std::fs;
use std::io;
use std::num::NonZero;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::command;
use crate::progress;
use crate::soak::{self, Mark};
use crate::workspace::TestProgram;
use note::Note;
pub use selection::{Selection, Shard};

/// A test binary or a linter could not be run, or failed outside a test.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The binary did not start, or could not list its tests.
    #[error(transparent)]
    Command(#[from] command::Error),
    #[error(transparent)]
    Soak(#[from] soak::Error),
    /// The file for a test's notes or log, or the output of a command.
    #[error("failed to run `{argv}`")]
    Run { argv: String, source: io::Error },
    /// The command failed and printed the cause.
    #[error("`{argv}` failed with {status}")]
    Failed { argv: String, status: ExitStatus },
}

/// The result of one test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// It failed, then passed when retried alone.
    Flaky,
    /// It did not run in full, for this reason.
    Skipped(String),
    Failed,
}

/// A test that has run.
#[derive(Debug, Clone)]
pub struct Finished {
    /// Suite and test, as `cargo lab test` accepts it.
    pub name: String,
    /// The duration of its last attempt.
    pub time: Duration,
    pub verdict: Verdict,
}

impl Finished {
    fn record(&self, selection: &Selection) -> Result<(), soak::Error> {
        let mark = match self.verdict {
            Verdict::Passed | Verdict::Flaky => Mark::Passed,
            Verdict::Skipped(_) => Mark::Skipped,
            Verdict::Failed => Mark::Failed,
        };
        let mut journal = selection.journal.iter();
        journal.try_for_each(|journal| {
            journal.record(mark, self.time.as_secs(), std::slice::from_ref(&self.name))
        })
    }
}

/// Adapts the command of a test binary to the place where it runs.
pub(crate) type Prepare<'a> = &'a (dyn Fn(Command) -> Command + Sync);

/// A test that runs in its own process.
#[derive(Debug)]
pub(crate) struct Test<'a> {
    program: &'a TestProgram,
    path: String,
}

impl Test<'_> {
    pub(crate) fn name(&self) -> String {
        format!("{}::{}", self.program.suite, self.path)
    }

    /// Runs the test once, and returns whether it booted hosts. Its output is saved in `logs`, or with `streams`, shown
    /// as it is written.
    fn attempt(
        &self,
        prepare: Prepare<'_>,
        logs: &Path,
        streams: bool,
    ) -> Result<(Finished, bool), Error> {
        // An ignored test would exit with code 0 and count as passed.
        let arguments = ["--exact", &self.path, "--include-ignored", "--nocapture"];
        let mut command = prepare(start(self.program, &arguments));
        let argv = command::shown(&command);
        let failed = |source| Error::Run {
            argv: argv.clone(),
            source,
        };
        let notes = tempfile::NamedTempFile::new().map_err(failed)?;
        command.env(note::VARIABLE, notes.path());
        let started = Instant::now();
        let (status, text) = output::capture(command, streams).map_err(failed)?;
        let time = started.elapsed();
        let notes = note::read(&fs::read_to_string(notes.path()).map_err(failed)?);
        let skipped = notes.iter().find_map(|note| match note {
            Note::Skipped(reason) => Some(Verdict::Skipped(reason.clone())),
            Note::BootedHosts => None,
        });
        let verdict = if status.success() {
            skipped.unwrap_or(Verdict::Passed)
        } else {
            Verdict::Failed
        };
        let name = self.name();
        fs::write(logs.join(name.replace('/', "-")), &text).map_err(failed)?;
        let label = match verdict {
            Verdict::Passed | Verdict::Flaky => "ok",
            Verdict::Skipped(_) => "SKIPPED",
            Verdict::Failed => "FAILED",
        };
        progress::log(&format!("{label} {name} ({:.1} s)", time.as_secs_f64()));
        if verdict == Verdict::Failed && !streams {
            progress::pass_on(&text);
        }
        let finished = Finished {
            name,
            time,
            verdict,
        };
        Ok((finished, notes.contains(&Note::BootedHosts)))
    }
}

fn start(program: &TestProgram, arguments: &[&str]) -> Command {
    let mut command = command::command(&[program.binary.as_os_str()]);
    // As `cargo test` runs it.
    command
        .args(arguments)
        .current_dir(&program.directory)
        .env("CARGO_MANIFEST_DIR", &program.directory);
    command
}

/// The selected tests of a binary.
pub(crate) fn list<'a>(
    program: &'a TestProgram,
    selection: &Selection,
) -> Result<Vec<Test<'a>>, Error> {
    let text = command::output(&mut start(program, &["--list", "--format=terse"]))?;
    let tests = text.lines().filter_map(|line| line.strip_suffix(": test"));
    let tests = tests.map(|path| Test {
        program,
        path: path.to_owned(),
    });
    Ok(tests
        .filter(|test| selection.includes(&test.name()))
        .collect())
}

/// Runs the selected tests of a binary in one process, without retries.
pub(crate) fn run_together(
    program: &TestProgram,
    selection: &Selection,
    prepare: Prepare<'_>,
) -> Result<Vec<Finished>, Error> {
    let tests = list(program, selection)?;
    if tests.is_empty() || selection.is_out_of_time() {
        return Ok(Vec::new());
    }
    let mut command = start(
        program,
        &[
            "-Zunstable-options",
            "--report-time",
            "--include-ignored",
            "--exact",
        ],
    );
    // libtest reports the time of each test only with this variable. `rust-toolchain.toml` pins the format.
    command
        .args(tests.iter().map(|test| &test.path))
        .env("RUSTC_BOOTSTRAP", "1");
    let argv = program.binary.display().to_string();
    let started = Instant::now();
    let (status, text) = output::capture(prepare(command), false).map_err(|source| Error::Run {
        argv: argv.clone(),
        source,
    })?;
    let finished = output::results(&program.suite, &text);
    progress::log(&format!(
        "{} {}: {} tests ({:.1} s)",
        if status.success() { "ok" } else { "FAILED" },
        program.suite,
        finished.len(),
        started.elapsed().as_secs_f64()
    ));
    let has_failure = finished.iter().any(|test| test.verdict == Verdict::Failed);
    let is_complete = finished.len() == tests.len() && (status.success() || has_failure);
    if has_failure || !is_complete {
        progress::pass_on(&text);
    }
    if is_complete {
        finished
            .iter()
            .try_for_each(|test| test.record(selection))?;
        Ok(finished)
    } else {
        Err(Error::Failed { argv, status })
    }
}

/// Runs each test in its own process, in the given order, `workers` at a time. A single test shows
/// its output and is not retried, because it is being debugged.
pub(crate) fn run_each(
    tests: &[Test<'_>],
    selection: &Selection,
    workers: NonZero<usize>,
    logs: &Path,
    prepare: Prepare<'_>,
) -> Result<Vec<Finished>, Error> {
    let is_single = tests.len() == 1 && !selection.filters().is_empty();
    let attempt = |test: &Test<'_>| {
        let (finished, booted_hosts) = test.attempt(prepare, logs, is_single)?;
        finished.record(selection)?;
        Ok::<_, Error>((finished, booted_hosts))
    };
    let queue = Mutex::new(tests.iter());
    let attempts = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..workers.get() {
            scope.spawn(|| {
                while !selection.is_out_of_time() {
                    let Some(test) = lock(&queue).next() else {
                        return;
                    };
                    let result = attempt(test);
                    if result.is_err() {
                        *lock(&queue) = [].iter();
                    }
                    lock(&attempts).push((test, result));
                }
            });
        }
    });
    let mut results = Vec::new();
    for (test, result) in lock(&attempts).drain(..) {
        let (mut finished, booted_hosts) = result?;
        if finished.verdict == Verdict::Failed
            && booted_hosts
            && !is_single
            && !selection.is_out_of_time()
        {
            progress::log(&format!("retrying {} alone", finished.name));
            finished = attempt(test)?.0;
            if finished.verdict != Verdict::Failed {
                finished.verdict = Verdict::Flaky;
            }
        }
        results.push(finished);
    }
    Ok(results)
}

/// Runs a formatter or a linter, and shows its output. `argv` is the command as a developer would type it.
pub(crate) fn check(argv: String, command: Command) -> Result<(), Error> {
    match output::capture(command, true) {
        Ok((status, _)) if status.success() => Ok(()),
        Ok((status, _)) => Err(Error::Failed { argv, status }),
        Err(source) => Err(Error::Run { argv, source }),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A test binary whose tests write the notes in `<test>.notes`, and fail once for each line of `<test>.failures`.
    const SCRIPT: &str = r#"
case "$1" in
  --list) printf '%s: test\n' first second soak::long ;;
  --exact)
    echo "running $2"
    [ ! -f "$2.notes" ] || cat "$2.notes" >>"$ETCD_LAB_TEST_NOTES"
    [ ! -s "$2.failures" ] || { sed -i 1d "$2.failures"; exit 101; } ;;
  *) echo "test first ... ok <0.5s>"; kill -ABRT $$ ;;
esac
"#;

    fn program(directory: &Path, files: &[(&str, &str)]) -> TestProgram {
        for (name, text) in files {
            fs::write(directory.join(name), text).expect("a file");
        }
        // Another process writes it: a file that this one holds open for writing cannot be executed.
        let binary = directory.join("tests");
        let write = r#"printf '#!/bin/sh%s' "$1" >"$0" && chmod 755 "$0""#;
        command::run(&["sh", "-c", write, &binary.display().to_string(), SCRIPT])
            .expect("a script");
        TestProgram {
            suite: "suite".to_owned(),
            target: "suite".to_owned(),
            directory: directory.to_owned(),
            binary,
        }
    }

    /// The verdicts of `first` and `second`.
    fn verdicts(files: &[(&str, &str)]) -> Vec<Verdict> {
        let directory = tempfile::tempdir().expect("a directory");
        let program = program(directory.path(), files);
        let tests = list(&program, &Selection::short(Vec::new())).expect("a list");
        let finished = run_each(
            &tests,
            &Selection::default(),
            NonZero::<usize>::MIN,
            directory.path(),
            &|command| command,
        )
        .expect("a run");
        let log = fs::read_to_string(directory.path().join("suite::first")).expect("a log");
        assert_eq!(log, "running first\n");
        finished.into_iter().map(|test| test.verdict).collect()
    }

    #[test]
    fn retries_a_test_on_hosts_once() {
        let booted = ("first.notes", "booted-hosts\n");
        let once = verdicts(&[booted, ("first.failures", "1\n")]);
        assert_eq!(once, [Verdict::Flaky, Verdict::Passed]);
        let twice = verdicts(&[booted, ("first.failures", "1\n2\n")]);
        assert_eq!(twice, [Verdict::Failed, Verdict::Passed]);
    }

    #[test]
    fn does_not_retry_a_test_without_hosts() {
        let found = verdicts(&[("first.failures", "1\n")]);
        assert_eq!(found, [Verdict::Failed, Verdict::Passed]);
    }

    #[test]
    fn does_not_count_a_skipped_test_as_passed() {
        let found = verdicts(&[("second.notes", "skipped no Terraform\n")]);
        let skipped = Verdict::Skipped("no Terraform".to_owned());
        assert_eq!(found, [Verdict::Passed, skipped]);
    }

    #[test]
    fn a_binary_that_crashes_is_an_error() {
        let directory = tempfile::tempdir().expect("a directory");
        let program = program(directory.path(), &[]);
        let result = run_together(&program, &Selection::short(Vec::new()), &|command| command);
        assert!(matches!(result, Err(Error::Failed { .. })), "{result:?}");
    }

    #[test]
    fn starts_no_test_after_the_deadline() {
        let directory = tempfile::tempdir().expect("a directory");
        let (program, mut selection) = (program(directory.path(), &[]), Selection::default());
        selection.deadline = Some(Instant::now());
        let tests = list(&program, &selection).expect("a list");
        let finished = run_each(
            &tests,
            &selection,
            NonZero::<usize>::MIN,
            directory.path(),
            &|command| command,
        );
        assert_eq!((tests.len(), finished.expect("a run").len()), (2, 0));
    }
}
