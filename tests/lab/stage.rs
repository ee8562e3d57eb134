//! The stages of `cargo lab test` and `cargo lab soak`.

use std::cmp::Reverse;
use std::num::NonZero;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::archive;
use crate::base::{self, Release};
use crate::cli::Cli;
use crate::command;
use crate::home::{self, Home};
use crate::lab;
use crate::prerequisite;
use crate::pristine::{self, Pristine};
use crate::program::{self, Program};
use crate::progress;
use crate::provider::{self, Provider};
use crate::repository;
use crate::soak::Mark;
use crate::suite::{self, Finished, Selection, Test, Verdict};
use crate::times;
use crate::upstream;
use crate::workspace::{self, TestProgram};

/// The environment variable that gives tests the directory of the upstream binaries:
/// `<name>-<version>-<hash>/bin`.
const PROGRAMS_VARIABLE: &str = "ETCD_LAB_PROGRAMS";

/// The environment variable that gives tests the path of the real Proxmox provider.
const PROXMOX_PROVIDER_VARIABLE: &str = "PROXMOX_PROVIDER_PATH";

/// Names the OpenTofu binary for tests that do not link the lab.
const TOFU_VARIABLE: &str = "ETCD_LAB_TOFU";

/// The test target that has its own stage.
const ACCEPTANCE: &str = "acceptance";
/// The test target whose long run needs an optimised build.
const SIMULATION: &str = "simulation";

/// A test with this in its name gets a provider that embeds the helpers of all architectures.
const ARM64: &str = "arm64";

/// Binaries that tests need besides etcd and the CA.
const PROGRAMS: [&str; 6] = [
    "tofu",
    "versitygw",
    "age",
    "registry",
    "image-factory",
    "terragrunt",
];

/// Binaries that only the soak needs.
const SOAK_PROGRAMS: [&str; 1] = ["kubernetes"];

/// Tests on hosts per core. They spend much of their time waiting for timers and elections.
const WORKERS_PER_CORE: NonZero<usize> = NonZero::new(2).expect("it is not zero");

/// A stage could not be run or has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error(transparent)]
    Base(#[from] base::Error),
    #[error(transparent)]
    Pristine(#[from] pristine::Error),
    /// An upstream binary is unavailable.
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error(transparent)]
    Archive(#[from] archive::Error),
    #[error(transparent)]
    Provider(#[from] provider::Error),
    #[error(transparent)]
    Upstream(#[from] upstream::Error),
    #[error(transparent)]
    Lab(#[from] lab::Error),
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    #[error(transparent)]
    Suite(#[from] suite::Error),
    #[error(transparent)]
    Times(#[from] times::Error),
}

/// A stage of a test run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Format,
    /// Compiles the workspace in a root that has only the packages that the lab installs.
    Build,
    /// Clippy, with warnings denied.
    Lint,
    /// Unit, protocol and simulation tests, in that root.
    Tests,
    /// Single components, including the lab, against upstream binaries and real hosts.
    Real,
    /// The provider on real hosts.
    Acceptance,
    /// Ten thousand simulation runs, in the soak.
    Seeds,
    /// All other tests of the soak.
    Scenarios,
}

impl Stage {
    /// The stages of `cargo lab test`.
    pub const ALL: [Self; 6] = [
        Self::Format,
        Self::Build,
        Self::Lint,
        Self::Tests,
        Self::Real,
        Self::Acceptance,
    ];

    /// The stages of `cargo lab soak`.
    pub const SOAK: [Self; 2] = [Self::Seeds, Self::Scenarios];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Format => "format",
            Self::Build => "build",
            Self::Lint => "lint",
            Self::Tests => "tests",
            Self::Real => "real",
            Self::Acceptance => "acceptance",
            Self::Seeds => "seeds",
            Self::Scenarios => "scenarios",
        }
    }

    /// Whether it runs beside the later stages. Its checks have the lowest priority, and use the processor time that they leave idle.
    fn runs_in_background(self) -> bool {
        matches!(self, Self::Lint | Self::Seeds)
    }

    /// Splits command line arguments into stages of `all` and filters for test names. If no stage is named, all run; with
    /// filters, only those that have tests.
    pub fn choose(all: &[Self], arguments: &[String]) -> (Vec<Self>, Vec<String>) {
        let is_named = |stage: &Self, argument: &String| {
            // `stories` is the deprecated name.
            stage.name() == argument || (*stage == Self::Scenarios && argument == "stories")
        };
        let mut filters = arguments.to_vec();
        filters.retain(|argument| !all.iter().any(|stage| is_named(stage, argument)));
        let mut stages = all.to_vec();
        if filters.len() < arguments.len() {
            stages.retain(|stage| arguments.iter().any(|argument| is_named(stage, argument)));
        } else if !filters.is_empty() {
            stages.retain(|stage| !matches!(stage, Self::Format | Self::Lint));
        }
        (stages, filters)
    }
}

/// The result of a stage.
#[derive(Debug)]
pub struct Report {
    pub stage: Stage,
    /// Its duration. `lint` and `seeds` run beside other stages.
    pub time: Duration,
    /// The tests that ran.
    pub tests: Vec<Finished>,
    /// A failure other than that of a test.
    pub failure: Option<Error>,
}

impl Report {
    /// Whether nothing failed.
    pub fn has_passed(&self) -> bool {
        self.failure.is_none()
            && self
                .tests
                .iter()
                .all(|test| test.verdict != Verdict::Failed)
    }
}

/// Runs the stages. One that fails does not stop the others, except that no test runs if the build fails.
pub fn run(home: &Home, stages: &[Stage], selection: &Selection) -> Vec<Report> {
    let run = Run {
        home,
        selection,
        root: OnceLock::new(),
        programs: OnceLock::new(),
        building: Mutex::new(()),
    };
    let report = |stage: Stage| {
        progress::log(&format!("stage {}", stage.name()));
        let started = Instant::now();
        let mut tests = Vec::new();
        let failure = run.stage(stage, &mut tests).err();
        Report {
            stage,
            time: started.elapsed(),
            tests,
            failure,
        }
    };
    let needs_peers =
        |stage: &Stage| matches!(stage, Stage::Real | Stage::Acceptance | Stage::Scenarios);
    thread::scope(|scope| {
        if stages.iter().any(needs_peers) && selection.filters().is_empty() {
            // Much of this waits for the network. A stage that needs the result repeats what failed here, and reports it.
            scope.spawn(|| run.install_peers());
        }
        let mut reports: Vec<Report> = Vec::new();
        let mut background = Vec::new();
        for &stage in stages {
            if stage.runs_in_background() {
                background.push(scope.spawn(move || report(stage)));
                continue;
            }
            reports.push(report(stage));
            if stage == Stage::Build && run.programs.get().is_none() {
                break;
            }
        }
        for stage in background {
            reports.push(stage.join().expect("a stage does not panic"));
        }
        reports.sort_by_key(|report| report.stage);
        reports
    })
}

/// The selected tests of several binaries.
fn list<'a>(
    programs: impl IntoIterator<Item = &'a TestProgram>,
    selection: &Selection,
) -> Result<Vec<Test<'a>>, Error> {
    let mut tests = Vec::new();
    for program in programs {
        tests.extend(suite::list(program, selection)?);
    }
    Ok(tests)
}

/// What the stages of a run share.
struct Run<'a> {
    home: &'a Home,
    selection: &'a Selection,
    root: OnceLock<Pristine>,
    programs: OnceLock<workspace::Built>,
    /// Held while `programs` is built, because concurrent stages need them.
    building: Mutex<()>,
}

impl Run<'_> {
    fn stage(&self, stage: Stage, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let is_acceptance = |program: &TestProgram| program.target == ACCEPTANCE;
        match stage {
            Stage::Format => {
                let mut format = workspace::cargo()?;
                format.args(["fmt", "--all", "--check", "--", "-l"]);
                suite::check(command::shown(&format), format)?;
                self.lint_scripts()
            }
            Stage::Build => self.built().map(drop),
            Stage::Lint => self.lint(),
            Stage::Tests => self.in_root(finished),
            Stage::Real => self.with_peers(finished, |program| !is_acceptance(program)),
            Stage::Acceptance => self.with_peers(finished, is_acceptance),
            Stage::Seeds => self.seeds(finished),
            Stage::Scenarios => {
                let in_root = self.in_root(finished);
                self.with_peers(finished, |_| true).and(in_root)
            }
        }
    }

    /// Runs one test of the simulation at a time, because each uses all cores.
    fn seeds(&self, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let mut programs = self.built()?.standalone.clone();
        programs.retain(|program| program.target == SIMULATION);
        if list(&programs, self.selection)?.is_empty() || self.selection.is_out_of_time() {
            return Ok(());
        }
        if self.selection.journal.is_some() {
            prerequisite::for_builds(self.home)?;
            programs = workspace::optimised_tests(SIMULATION)?;
        }
        let (tests, logs) = (list(&programs, self.selection)?, self.home.test_logs());
        home::make_directory(&logs)?;
        let prepare = |command| command::with_lowest_priority(&command);
        finished.extend(suite::run_each(
            &tests,
            self.selection,
            NonZero::<usize>::MIN,
            &logs,
            &prepare,
        )?);
        Ok(())
    }

    fn root(&self) -> Result<&Pristine, Error> {
        if let Some(root) = self.root.get() {
            return Ok(root);
        }
        let root = Pristine::ensure(self.home)?;
        Ok(self.root.get_or_init(|| root))
    }

    fn built(&self) -> Result<&workspace::Built, Error> {
        let _building = self.building.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(built) = self.programs.get() {
            return Ok(built);
        }
        let built = workspace::tests(self.root()?, self.selection.prefixes())?;
        if let Some(journal) = &self.selection.journal
            && self.selection.filters().is_empty()
        {
            let all = list(
                built.standalone.iter().chain(&built.with_peers),
                &Selection::soak(Vec::new()),
            )?;
            let names: Vec<String> = all.iter().map(Test::name).collect();
            journal
                .record(Mark::Listed, 0, &names)
                .map_err(suite::Error::from)?;
        }
        Ok(self.programs.get_or_init(|| built))
    }

    fn lint(&self) -> Result<(), Error> {
        // `--all-targets` leaves out test targets with `test = false`.
        for targets in [&["--all-targets"][..], &["--test", "*"]] {
            let mut cargo = workspace::cargo()?;
            cargo.args([
                "clippy",
                "--profile",
                workspace::PROFILE,
                "--quiet",
                "--workspace",
            ]);
            cargo.args(targets).args(["--", "-D", "warnings"]);
            let inside = command::with_lowest_priority(&self.root()?.inside(&cargo));
            suite::check(command::shown(&cargo), inside)?;
        }
        Ok(())
    }

    /// Most scripts are fragments without a shebang, so the dialect is given.
    fn lint_scripts(&self) -> Result<(), Error> {
        const SCRIPT: &str = "find .ci/run src tests examples terragrunt-examples -type f \\( -name '*.sh' -o -path .ci/run \\) \
            -not -path '*/.terra*' -exec shellcheck --shell=bash --severity=warning {} +";
        prerequisite::for_scripts(self.home)?;
        let mut lint = command::command(&["sh", "-c", SCRIPT]);
        lint.current_dir(repository::root());
        Ok(suite::check("shellcheck".to_owned(), lint)?)
    }

    /// Runs the tests that need neither upstream binaries nor hosts.
    fn in_root(&self, finished: &mut Vec<Finished>) -> Result<(), Error> {
        let root = self.root()?;
        let mut result = Ok(());
        for program in &self.built()?.standalone {
            if self.selection.is_soak() && program.target == SIMULATION {
                continue;
            }
            let tests =
                suite::run_together(program, self.selection, &|command| root.inside(&command));
            let outcome = tests.map(|tests| finished.extend(tests));
            result = result.and(outcome);
        }
        Ok(result?)
    }

    /// Runs tests on this machine, where hosts can be booted, with upstream binaries and the built
    /// provider.
    fn with_peers(
        &self,
        finished: &mut Vec<Finished>,
        is_chosen: impl Fn(&TestProgram) -> bool,
    ) -> Result<(), Error> {
        let (home, built) = (self.home, self.built()?);
        let mut tests = list(
            built.with_peers.iter().filter(|program| is_chosen(program)),
            self.selection,
        )?;
        if tests.is_empty() || self.selection.is_out_of_time() {
            return Ok(());
        }
        let times = times::read(home)?;
        tests.sort_by_cached_key(|test| {
            Reverse(times.get(&test.name()).copied().unwrap_or(Duration::MAX))
        });
        let proxmox = self.install_peers()?;
        prerequisite::for_examples(home)?;
        lab::sweep(home)?;
        let provider = if self.selection.journal.is_some() {
            Provider::released(home)?
        } else {
            Provider::install(home, &built.provider, &built.helper)?
        };
        let needs_arm64 = tests.iter().any(|test| test.name().contains(ARM64));
        let with_all_helpers = needs_arm64
            .then(|| Provider::with_all_helpers(home))
            .transpose()?;
        let tofu = Cli::Tofu.binary(home)?;
        progress::log(&format!("{} tests, with {}", tests.len(), tofu.display()));
        let cores = thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        let workers = cores.saturating_mul(WORKERS_PER_CORE);
        let logs = home.test_logs();
        home::make_directory(&logs)?;
        finished.extend(suite::run_each(
            &tests,
            self.selection,
            workers,
            &logs,
            &|mut command: Command| {
                let is_arm64 = command
                    .get_args()
                    .any(|argument| argument.to_string_lossy().contains(ARM64));
                let chosen = with_all_helpers.as_ref().filter(|_| is_arm64);
                chosen.unwrap_or(&provider).export(&mut command);
                command
                    .env(PROGRAMS_VARIABLE, home.programs())
                    .env(TOFU_VARIABLE, &tofu)
                    .env(PROXMOX_PROVIDER_VARIABLE, &proxmox);
                command
            },
        )?);
        Ok(())
    }

    /// Installs the base roots and the upstream binaries. A recorded soak uses exactly the pinned
    /// versions. Returns the binary of the Proxmox provider.
    fn install_peers(&self) -> Result<PathBuf, Error> {
        let home = self.home;
        let _lock = home.lock("peers")?;
        prerequisite::for_hosts(home)?;
        let is_soak = self.selection.journal.is_some();
        thread::scope(|scope| {
            let bases = scope.spawn(|| {
                Release::ALL
                    .into_iter()
                    .try_for_each(|release| base::ensure(home, release).map(drop))
            });
            archive::ensure(home)?;
            for name in PROGRAMS
                .iter()
                .chain(SOAK_PROGRAMS.iter().filter(|_| is_soak))
            {
                for program in Program::named(name)? {
                    // Building Kubernetes takes too long, and no test depends on its patch version.
                    if is_soak && !SOAK_PROGRAMS.contains(name) {
                        program.ensure(home)?;
                    } else {
                        program.ensure_any(home)?;
                    }
                }
            }
            let proxmox = upstream::ensure(home)?;
            bases.join().expect("creating a base root does not panic")?;
            Ok(proxmox)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(all: &[Stage], arguments: &[&str]) -> (Vec<Stage>, Vec<String>) {
        let arguments: Vec<_> = arguments.iter().map(ToString::to_string).collect();
        Stage::choose(all, &arguments)
    }

    #[test]
    fn an_argument_is_a_stage_or_a_filter() {
        use Stage::{Acceptance, Build, Lint, Real, Scenarios, Tests};
        assert_eq!(choose(&Stage::ALL, &[]), (Stage::ALL.into(), vec![]));
        assert_eq!(
            choose(&Stage::ALL, &["real", "lint"]),
            (vec![Lint, Real], vec![])
        );
        let drift = vec!["drift".to_owned()];
        assert_eq!(
            choose(&Stage::ALL, &["tests", "drift"]),
            (vec![Tests], drift.clone())
        );
        assert_eq!(
            choose(&Stage::ALL, &["drift"]),
            (vec![Build, Tests, Real, Acceptance], drift)
        );
        assert_eq!(
            choose(&Stage::SOAK, &["stories"]),
            (vec![Scenarios], vec![])
        );
    }
}
