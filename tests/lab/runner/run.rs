//! Runs the stages of `cargo lab test` and `cargo lab soak`.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use crate::command;
use crate::containers::lab;
use crate::home::{self, Home};
use crate::mutex::lock_ignoring_poison;
use crate::peers::program;
use crate::peers::provider::{self, Provider};
use crate::prerequisite;
use crate::progress;
use crate::repository;
use crate::rootless;
use crate::runner::compilation::TestProgram;
use crate::runner::preflight::{self, Preflight};
use crate::runner::pristine::{self, Pristine};
use crate::runner::stage::Stage;
use crate::runner::times;
use crate::runner::workspace;
use crate::soak::Mark;
use crate::suite::{self, Finished, Order, Pool, Selection, Tally, Test, Verdict};
use crate::tier::{self, Installer};

/// The test target whose long run needs an optimised build.
const SIMULATION: &str = "simulation";

/// A test with this in its name gets a provider that embeds the helpers of all architectures.
const ARM64: &str = "arm64";

/// Tests on hosts per core. They spend much of their time waiting for timers and elections.
const WORKERS_PER_CORE: NonZero<usize> = NonZero::new(2).expect("it is not zero");

/// A stage could not be run or has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Preflight(#[from] preflight::Error),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error(transparent)]
    Pristine(#[from] pristine::Error),
    /// An upstream binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error(transparent)]
    Provider(#[from] provider::Error),
    #[error(transparent)]
    Lab(#[from] lab::Error),
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    #[error(transparent)]
    Suite(#[from] suite::Error),
    #[error(transparent)]
    Times(#[from] times::Error),
    #[error("failed to enter the network of the hosts")]
    Network(#[source] std::io::Error),
    #[error("the build printed {0} warnings of Clippy or the compiler")]
    Warnings(usize),
    #[error(
        "{} is outdated. `cargo lab test --record NAME` adds or updates a row:\n  {}",
        tier::FILE,
        .0.join("\n  ")
    )]
    Table(Vec<String>),
}

/// The result of a stage.
#[derive(Debug)]
pub struct Report {
    pub stage: Stage,
    /// Its duration. `seeds` runs beside other stages.
    pub time: Duration,
    /// The selected tests, including those that could not run.
    pub tests: Vec<Finished>,
    /// A failure other than that of a test.
    pub failure: Option<Error>,
}

impl Report {
    /// Whether nothing failed.
    pub fn has_passed(&self) -> bool {
        self.failure.is_none() && self.tests.iter().all(|test| test.verdict != Verdict::Failed)
    }
}

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    pub reports: Vec<Report>,
    /// Every test that was compiled, whether or not it was selected.
    pub compiled: Vec<String>,
    /// The checks other than tests that this machine cannot run, each with the reason.
    pub omitted: Vec<String>,
}

/// Checks the prerequisites, and runs the stages. One that fails does not stop the others, except
/// that no test runs if the build fails.
pub fn run(home: &Home, stages: &[Stage], selection: &Selection) -> Result<Outcome, Error> {
    let has_tests = stages.iter().any(|stage| *stage >= Stage::Tests);
    let order = Order::new(home, selection)?;
    let mut rows: Vec<&String> = selection.rows().filter(|_| has_tests).collect();
    order.sort(&mut rows, ToString::to_string);
    let needs: Vec<&String> = rows.iter().flat_map(|row| selection.table.needs(row)).collect();
    let preflight = Preflight::check(home, &needs, stages.contains(&Stage::Format))?;
    let needs_peers = stages.iter().any(|stage| matches!(stage, Stage::Real | Stage::Scenarios));
    rows.retain(|row| {
        needs_peers && selection.table.needs(row).all(|need| preflight.lacks(need).is_none())
    });
    let available = rows.iter().flat_map(|row| selection.table.needs(row));
    let run = Run {
        home,
        selection,
        order,
        installer: Installer::new(available),
        preflight,
        built: OnceLock::new(),
        building: Mutex::new(()),
    };
    let report = |stage: Stage| {
        progress::log(&format!("stage {}", stage.name()));
        let started = Instant::now();
        let mut tests = Vec::new();
        let failure = run.stage(stage, &mut tests).err();
        Report { stage, time: started.elapsed(), tests, failure }
    };
    let is_over = AtomicBool::new(false);
    let is_stopped = || is_over.load(Ordering::Relaxed) || selection.is_out_of_time();
    let reports = thread::scope(|scope| {
        scope.spawn(|| run.installer.run(home, &is_stopped));
        let (mut reports, mut seeds) = (Vec::new(), None);
        for &stage in stages {
            if stage == Stage::Seeds {
                // At the lowest priority, with the processor time that the scenarios leave idle.
                seeds = Some(scope.spawn(move || report(stage)));
                continue;
            }
            reports.push(report(stage));
            if stage == Stage::Build && run.built.get().is_none() {
                break;
            }
        }
        is_over.store(true, Ordering::Relaxed);
        reports.extend(seeds.map(|seeds| seeds.join().expect("a stage does not panic")));
        reports.sort_by_key(|report| report.stage);
        reports
    });
    let compiled = run.built.get().map(|build| build.names.clone());
    Ok(Outcome {
        reports,
        compiled: compiled.unwrap_or_default(),
        omitted: run.preflight.omitted(),
    })
}

/// The compiled workspace.
struct Build {
    programs: workspace::Built,
    /// The names of all compiled tests.
    names: Vec<String>,
}

/// What the stages of a run share.
struct Run<'a> {
    home: &'a Home,
    selection: &'a Selection,
    order: Order<'a>,
    preflight: Preflight,
    installer: Installer,
    built: OnceLock<Build>,
    /// Held during the build, because concurrent stages need it.
    building: Mutex<()>,
}

impl Run<'_> {
    fn stage(&self, stage: Stage, finished: &mut Vec<Finished>) -> Result<(), Error> {
        match stage {
            Stage::Format => self.format(),
            Stage::Build => self.built().map(drop),
            Stage::Lint => self.lint(),
            Stage::Tests => self.standalone(finished),
            Stage::Real => self.with_peers(finished),
            Stage::Seeds => self.seeds(finished),
            Stage::Scenarios => {
                let standalone = self.standalone(finished);
                self.with_peers(finished).and(standalone)
            }
        }
    }

    fn format(&self) -> Result<(), Error> {
        // Most scripts are fragments without a shebang, so the dialect is given.
        const SCRIPT: &str = "find .cargo .ci .github src tests examples terragrunt-examples -type \
                              f \\( -name '*.sh' -o -path .ci/run \\) -not -path '*/.terra*' -exec \
                              shellcheck --external-sources --shell=bash --severity=warning {} +";
        for directory in repository::WORKSPACES {
            let mut format = workspace::cargo()?;
            format.current_dir(repository::root().join(directory));
            format.arg("fmt").args((directory == ".").then_some("--all"));
            format.args(["--check", "--", "-l"]);
            suite::check(command::shown(&format), format)?;
        }
        if self.preflight.lacks(preflight::SHELLCHECK).is_none() {
            let mut lint = command::command(&["sh", "-c", SCRIPT]);
            lint.current_dir(repository::root());
            suite::check(preflight::SHELLCHECK.to_owned(), lint)?;
        }
        Ok(())
    }

    fn built(&self) -> Result<&Build, Error> {
        let _building = lock_ignoring_poison(&self.building);
        if let Some(built) = self.built.get() {
            return Ok(built);
        }
        let programs = workspace::tests(self.home, self.selection.prefixes())?;
        let all = suite::list(programs.standalone.iter().chain(&programs.with_peers))?;
        let names: Vec<String> = all.iter().map(Test::name).collect();
        if let Some(journal) = &self.selection.journal
            && self.selection.filters().is_empty()
        {
            journal.record(Mark::Listed, "", &names).map_err(suite::Error::from)?;
        }
        Ok(self.built.get_or_init(|| Build { programs, names }))
    }

    fn lint(&self) -> Result<(), Error> {
        let build = self.built()?;
        if build.programs.warnings > 0 {
            return Err(Error::Warnings(build.programs.warnings));
        }
        if self.selection.is_recording || self.selection.prefixes().is_some() {
            return Ok(());
        }
        let separate: Vec<String> =
            suite::list(&build.programs.with_peers)?.iter().map(Test::name).collect();
        table_is_current(self.selection.table.mismatches(&build.names, &separate))
    }

    /// The selected tests that this machine can run. The others are added to `finished`.
    fn runnable<'a>(
        &self,
        programs: impl IntoIterator<Item = &'a TestProgram>,
        is_chosen: impl Fn(&Test<'_>) -> bool,
        finished: &mut Vec<Finished>,
    ) -> Result<Vec<Test<'a>>, Error> {
        let mut tests = suite::list(programs)?;
        tests.retain(|test| {
            let name = test.name();
            if !is_chosen(test) || !self.selection.includes(&name) {
                return false;
            }
            let lack =
                self.selection.table.needs(&name).find_map(|need| self.preflight.lacks(need));
            let reason =
                lack.or_else(|| self.selection.is_out_of_time().then_some(suite::OUT_OF_TIME));
            finished.extend(reason.map(|reason| Finished::not_run(name, reason)));
            reason.is_none()
        });
        Ok(tests)
    }

    fn is_seeds(&self, test: &Test<'_>) -> bool {
        test.program.target == SIMULATION && self.selection.table.tier(&test.name()).is_soak()
    }

    /// Runs one test of the simulation at a time, because each uses all cores.
    fn seeds(&self, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let mut tests = self.runnable(
            &self.built()?.programs.standalone,
            |test| self.is_seeds(test),
            finished,
        )?;
        let optimised;
        if self.selection.journal.is_some() && !tests.is_empty() {
            optimised = workspace::optimised_tests(SIMULATION)?;
            tests = self.runnable(&optimised, |test| self.is_seeds(test), finished)?;
        }
        let pool =
            self.pool(NonZero::<usize>::MIN, &|command| command::with_lowest_priority(&command))?;
        finished.extend(pool.run(&tests)?);
        Ok(())
    }

    fn pool<'a>(
        &'a self,
        workers: NonZero<usize>,
        prepare: suite::Prepare<'a>,
    ) -> Result<Pool<'a>, Error> {
        let logs = self.home.test_logs();
        home::make_directory(&logs)?;
        Ok(Pool { selection: self.selection, installer: &self.installer, workers, logs, prepare })
    }

    /// Runs the tests that need neither upstream binaries nor hosts.
    fn standalone(&self, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let build = self.built()?;
        let root =
            self.preflight.can_boot_hosts().then(|| Pristine::ensure(self.home)).transpose()?;
        let prepare = |command: Command| match &root {
            Some(root) => root.inside(&command),
            None => command,
        };
        let tests =
            self.runnable(&build.programs.standalone, |test| !self.is_seeds(test), finished)?;
        let tally = Tally::of(tests.len());
        let mut result = Ok(());
        for batch in self.batches(tests) {
            if self.selection.is_out_of_time() {
                let not_run = |test: &Test<'_>| Finished::not_run(test.name(), suite::OUT_OF_TIME);
                finished.extend(batch.iter().map(not_run));
                continue;
            }
            match suite::run_together(&batch, self.selection, &prepare, &tally) {
                Ok(tests) => finished.extend(tests),
                Err(error) => result = Err(error),
            }
        }
        Ok(result?)
    }

    /// The tests that share a process: those of one binary, or of one row while the costs are
    /// recorded.
    fn batches<'a>(&self, tests: Vec<Test<'a>>) -> Vec<Vec<Test<'a>>> {
        let mut batches = BTreeMap::<_, Vec<_>>::new();
        for test in tests {
            let row = if self.selection.is_recording {
                self.selection.table.find(&test.name()).map(|(name, _)| name)
            } else {
                None
            };
            batches.entry((&test.program.binary, row)).or_default().push(test);
        }
        batches.into_values().collect()
    }

    /// Runs tests on this machine, where hosts can be booted, with upstream binaries and the built
    /// provider.
    fn with_peers(&self, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let (home, built) = (self.home, &self.built()?.programs);
        let mut tests = self.runnable(&built.with_peers, |_| true, finished)?;
        if !cfg!(target_os = "linux") {
            finished.extend(
                tests
                    .drain(..)
                    .map(|test| Finished::not_run(test.name(), "the helper runs only on Linux")),
            );
        }
        if tests.is_empty() {
            return Ok(());
        }
        self.order.sort(&mut tests, Test::name);
        let provider = if self.selection.journal.is_some() {
            Provider::released(home)?
        } else {
            Provider::install(home, &built.provider, &built.helper)?
        };
        let needs_arm64 = tests.iter().any(|test| test.name().contains(ARM64));
        let with_all_helpers = needs_arm64.then(|| Provider::with_all_helpers(home)).transpose()?;
        let prepare = |mut command: Command| {
            let is_arm64 =
                command.get_args().any(|argument| argument.to_string_lossy().contains(ARM64));
            let chosen = with_all_helpers.as_ref().filter(|_| is_arm64);
            chosen.unwrap_or(&provider).export(&mut command);
            command
        };
        let cores = thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        rootless::enter_network().map_err(Error::Network)?;
        finished.extend(self.pool(cores.saturating_mul(WORKERS_PER_CORE), &prepare)?.run(&tests)?);
        if self.preflight.can_boot_hosts() {
            // A test that failed or timed out has left its hosts.
            lab::sweep(home)?;
        }
        let used: BTreeMap<_, _> = finished.iter().map(|test| (&test.name, &test.needs)).collect();
        let unrecorded = used.into_iter().filter(|_| !self.selection.is_recording);
        table_is_current(
            unrecorded
                .filter_map(|(name, needs)| self.selection.table.unrecorded(name, needs))
                .collect(),
        )
    }
}

fn table_is_current(mismatches: Vec<String>) -> Result<(), Error> {
    if mismatches.is_empty() { Ok(()) } else { Err(Error::Table(mismatches)) }
}
