//! Runs compiled tests and collects their results.

pub mod note;
mod order;
mod output;
mod pool;
mod selection;
mod tally;

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use crate::command;
use crate::progress;
use crate::runner::compilation::TestProgram;
use crate::soak::{self, Mark};
pub(crate) use order::Order;
use output::{Captured, Output};
pub(crate) use pool::Pool;
pub use selection::{Selection, Shard};
pub(crate) use tally::Tally;

/// Why a test did not start under `--budget`.
pub const OUT_OF_TIME: &str = "the time budget is used up";

/// The limit for a formatter or a linter.
const CHECK_TIMEOUT: Duration = Duration::from_mins(10);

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
    #[error("`{0}` timed out")]
    TimedOut(String),
    /// What a test needs could not be installed.
    #[error("{0}")]
    Need(String),
}

/// The result of one test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// It failed, then passed when retried alone. This file has the output of the failure.
    Flaky(PathBuf),
    /// It did not run in full, for this reason.
    Skipped(String),
    /// It did not start, for this reason.
    NotRun(String),
    Failed,
}

/// A selected test, with its result.
#[derive(Debug, Clone)]
pub struct Finished {
    /// Suite and test, as `cargo lab test` accepts it.
    pub name: String,
    /// The duration of its last attempt.
    pub time: Duration,
    /// That of its process and its hosts. Tests that share a process get equal parts.
    pub processor_time: Duration,
    pub verdict: Verdict,
    pub has_own_process: bool,
    /// What it asked the lab for. Known only for a test with its own process.
    pub needs: BTreeSet<String>,
    /// An excerpt of the output of its failure, also only for such a test.
    pub cause: Vec<String>,
}

impl Finished {
    fn new(name: String, time: Duration, verdict: Verdict) -> Self {
        Self {
            name,
            time,
            processor_time: Duration::ZERO,
            verdict,
            has_own_process: false,
            needs: BTreeSet::new(),
            cause: Vec::new(),
        }
    }

    pub(crate) fn not_run(name: String, reason: &str) -> Self {
        Self::new(name, Duration::ZERO, Verdict::NotRun(reason.to_owned()))
    }
}

/// Adds the verdicts to the journal, if the run has one.
fn record(tests: &[Finished], selection: &Selection) -> Result<(), soak::Error> {
    let Some(journal) = &selection.journal else {
        return Ok(());
    };
    let mark = |test: &Finished| match test.verdict {
        Verdict::Passed | Verdict::Flaky(_) => Mark::Passed,
        Verdict::Skipped(_) | Verdict::NotRun(_) => Mark::Skipped,
        Verdict::Failed => Mark::Failed,
    };
    for run in tests.chunk_by(|one, other| mark(one) == mark(other)) {
        let names: Vec<String> = run.iter().map(|test| test.name.clone()).collect();
        journal.record(mark(&run[0]), "", &names)?;
    }
    Ok(())
}

/// Adapts the command of a test binary to the place where it runs.
pub(crate) type Prepare<'a> = &'a (dyn Fn(Command) -> Command + Sync);

/// A compiled test.
#[derive(Debug)]
pub(crate) struct Test<'a> {
    pub(crate) program: &'a TestProgram,
    path: String,
}

impl Test<'_> {
    pub(crate) fn name(&self) -> String {
        format!("{}::{}", self.program.suite, self.path)
    }
}

fn start(program: &TestProgram, arguments: &[&str]) -> Command {
    let mut command = output::tied(&program.binary);
    // As `cargo test` runs it.
    command
        .args(arguments)
        .current_dir(&program.directory)
        .env("CARGO_MANIFEST_DIR", &program.directory);
    command
}

/// All tests of these binaries.
pub(crate) fn list<'a>(
    programs: impl IntoIterator<Item = &'a TestProgram>,
) -> Result<Vec<Test<'a>>, Error> {
    let mut tests = Vec::new();
    for program in programs {
        let text = command::output(&mut start(program, &["--list", "--format=terse"]))?;
        let paths = text.lines().filter_map(|line| line.strip_suffix(": test"));
        tests.extend(paths.map(|path| Test { program, path: path.to_owned() }));
    }
    Ok(tests)
}

/// Runs tests of one binary in one process, without retries. If none ends within the timeout, the
/// tests without a result have failed.
pub(crate) fn run_together(
    tests: &[Test<'_>],
    selection: &Selection,
    prepare: Prepare<'_>,
    tally: &Tally,
) -> Result<Vec<Finished>, Error> {
    let Some(timeout) = tests.iter().map(|test| selection.timeout(&test.name())).max() else {
        return Ok(Vec::new());
    };
    let program = tests[0].program;
    let mut command =
        start(program, &["-Zunstable-options", "--report-time", "--include-ignored", "--exact"]);
    // libtest reports the time of each test only with this variable. `rust-toolchain.toml` pins the
    // format.
    command.args(tests.iter().map(|test| &test.path)).env("RUSTC_BOOTSTRAP", "1");
    let argv = program.binary.display().to_string();
    let started = Instant::now();
    let count = |text: &str| {
        let ended = output::results(&program.suite, text).len();
        tally.show(ended);
        ended
    };
    let Captured { status, text, processor_time } =
        output::capture(prepare(command), Output::Watched(&count), timeout)
            .map_err(|source| Error::Run { argv: argv.clone(), source })?;
    tally.add(tests.len());
    let mut finished = output::results(&program.suite, &text);
    for test in &mut finished {
        test.processor_time = processor_time / u32::try_from(tests.len()).unwrap_or(u32::MAX);
    }
    if status.is_none() {
        let mut names: Vec<String> = tests.iter().map(Test::name).collect();
        names.retain(|name| finished.iter().all(|test| test.name != *name));
        finished
            .extend(names.into_iter().map(|name| Finished::new(name, timeout, Verdict::Failed)));
    }
    let label = status.map_or("TIMED OUT", |status| if status.success() { "ok" } else { "FAILED" });
    progress::log(&format!(
        "{label} {}: {} tests ({:.1} s)",
        program.suite,
        finished.len(),
        started.elapsed().as_secs_f64()
    ));
    let has_failure = finished.iter().any(|test| test.verdict == Verdict::Failed);
    let is_complete = finished.len() == tests.len()
        && (status.is_some_and(|status| status.success()) || has_failure);
    if has_failure || !is_complete {
        progress::show(&text);
    }
    if !is_complete {
        return Err(failure(argv, status));
    }
    record(&finished, selection)?;
    Ok(finished)
}

/// Runs a formatter or a linter, and shows its output. `argv` is the command as a developer would
/// type it.
pub(crate) fn check(argv: String, command: Command) -> Result<(), Error> {
    match output::capture(command, Output::Shown, CHECK_TIMEOUT) {
        Ok(Captured { status: Some(status), .. }) if status.success() => Ok(()),
        Ok(Captured { status, .. }) => Err(failure(argv, status)),
        Err(source) => Err(Error::Run { argv, source }),
    }
}

fn failure(argv: String, status: Option<ExitStatus>) -> Error {
    match status {
        Some(status) => Error::Failed { argv, status },
        None => Error::TimedOut(argv),
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, fs, num::NonZero, path::Path};

    use super::*;
    use crate::tier::{Installer, Table, Tier};

    /// A test binary whose tests write the notes in `<test>.notes`, and fail once for each line of
    /// `<test>.failures`.
    const SCRIPT: &str = r#"
case "$1" in
  --list) printf '%s: test\n' first second ;;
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
        // Another process writes it: a file that this one holds open for writing cannot be
        // executed.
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

    fn selection() -> Selection {
        let table =
            Table::parse("first 1 suite::first\nfirst 1 suite::second peer").expect("a table");
        Selection::new(table, &[Tier::First], Vec::new())
    }

    fn run(
        directory: &Path,
        files: &[(&str, &str)],
        selection: &Selection,
        installer: &Installer,
    ) -> Vec<Finished> {
        let program = program(directory, files);
        let pool = Pool {
            selection,
            installer,
            workers: NonZero::<usize>::MIN,
            logs: directory.to_owned(),
            prepare: &|command| command,
        };
        pool.run(&list([&program]).expect("a list")).expect("a run")
    }

    /// The verdicts of `first` and `second`.
    fn verdicts(files: &[(&str, &str)]) -> Vec<Verdict> {
        let directory = tempfile::tempdir().expect("a directory");
        let finished = run(directory.path(), files, &selection(), &Installer::default());
        let log = fs::read_to_string(directory.path().join("suite::first")).expect("a log");
        assert_eq!(log, "running first\n");
        finished.into_iter().map(|test| test.verdict).collect()
    }

    #[test]
    fn retries_a_test_on_hosts_once() {
        let booted = ("first.notes", "booted-hosts\n");
        let once = verdicts(&[booted, ("first.failures", "1\n")]);
        assert_matches!(once[..], [Verdict::Flaky(_), Verdict::Passed]);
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
    fn the_cost_of_a_test_includes_its_hosts() {
        let directory = tempfile::tempdir().expect("a directory");
        let notes = [("first.notes", "host-microseconds 7000000\nhost-microseconds 5000000\n")];
        let finished = run(directory.path(), &notes, &selection(), &Installer::default());
        assert!(finished[0].processor_time >= Duration::from_secs(12), "{finished:?}");
    }

    #[test]
    fn a_binary_that_crashes_is_an_error() {
        let directory = tempfile::tempdir().expect("a directory");
        let program = program(directory.path(), &[]);
        let tests = list([&program]).expect("a list");
        let result = run_together(&tests, &selection(), &|command| command, &Tally::of(2));
        assert_matches!(result, Err(Error::Failed { .. }));
    }

    #[test]
    fn names_the_tests_that_did_not_start_before_the_deadline() {
        let (directory, mut selection) = (tempfile::tempdir().expect("a directory"), selection());
        selection.deadline = Some(Instant::now());
        let finished = run(directory.path(), &[], &selection, &Installer::default());
        let verdicts: Vec<_> = finished.into_iter().map(|test| test.verdict).collect();
        assert_eq!(verdicts, vec![Verdict::NotRun(OUT_OF_TIME.to_owned()); 2]);
    }

    #[test]
    fn a_test_does_not_start_while_its_peer_is_being_installed() {
        let (directory, mut selection) = (tempfile::tempdir().expect("a directory"), selection());
        selection.deadline = Some(Instant::now() + Duration::from_secs(1));
        let finished =
            run(directory.path(), &[], &selection, &Installer::new([&"peer".to_owned()]));
        let second = finished.iter().find(|test| test.name == "suite::second").expect("a result");
        assert_eq!(second.verdict, Verdict::NotRun(OUT_OF_TIME.to_owned()));
    }
}
