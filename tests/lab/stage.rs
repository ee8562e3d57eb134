//! `cargo lab test` and `cargo lab soak`: one stage after another, and at the end what each took and said.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::num::NonZero;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use crate::archive;
use crate::base::{self, Release};
use crate::command;
use crate::home::Home;
use crate::lab;
use crate::prerequisite;
use crate::pristine::{self, Pristine};
use crate::program::{self, Program};
use crate::progress;
use crate::provider::{self, Provider};
use crate::suite::{self, Choice, Findings};
use crate::upstream;
use crate::workspace::{self, TestProgram};

/// Environment variable that tells tests against real programs where they lie: `<name>-<version>-<hash>/bin`.
const PROGRAMS_VARIABLE: &str = "ETCD_LAB_PROGRAMS";

/// Environment variable that tells tests of the protocol where the built provider is.
const PROVIDER_VARIABLE: &str = "ETCD_PROVIDER_PATH";

/// Environment variable that tells tests beside the real Proxmox provider where its binary is.
const PROXMOX_PROVIDER_VARIABLE: &str = "PROXMOX_PROVIDER_PATH";

/// Environment variable that tells a test program how many tests to run side by side.
const THREADS_VARIABLE: &str = "RUST_TEST_THREADS";

/// The test target that has a stage of its own.
const ACCEPTANCE: &str = "acceptance";
/// The test target whose long run needs an optimised build.
const SIMULATION: &str = "simulation";

/// Programs that tests need beside etcd and the CA.
const PROGRAMS: [&str; 4] = ["image-factory", "registry", "terragrunt", "tofu"];

/// The same for the provider on real hosts.
const ACCEPTANCE_PROGRAMS: [&str; 3] = ["tofu", "versitygw", "age"];

/// What only long stories need.
const SOAK_PROGRAMS: [&str; 1] = ["kubernetes"];

/// A stage could not be run or has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// What the stage needs of the machine.
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    /// A base root.
    #[error(transparent)]
    Base(#[from] base::Error),
    /// The root in which everything is compiled.
    #[error(transparent)]
    Pristine(#[from] pristine::Error),
    /// A real program.
    #[error(transparent)]
    Program(#[from] program::Error),
    /// A release archive.
    #[error(transparent)]
    Archive(#[from] archive::Error),
    /// The provider.
    #[error(transparent)]
    Provider(#[from] provider::Error),
    /// A provider of others.
    #[error(transparent)]
    Upstream(#[from] upstream::Error),
    /// What an earlier run left.
    #[error(transparent)]
    Lab(#[from] lab::Error),
    /// The workspace.
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    /// The tests, or a linter.
    #[error(transparent)]
    Suite(#[from] suite::Error),
    /// A name that is no stage.
    #[error("no stage {name}: {known}")]
    Unknown {
        /// The name.
        name: String,
        /// The names that there are.
        known: String,
    },
}

/// A part of the tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Formatting.
    Format,
    /// Everything compiled, in a root that has only what the lab installs.
    Build,
    /// Lints, warnings denied.
    Lint,
    /// Unit, protocol and simulation tests of the whole workspace, in that root.
    Tests,
    /// Tests of single parts, the lab among them, against real programs and hosts.
    Real,
    /// The provider on real hosts.
    Acceptance,
    /// Ten thousand lives of clusters in the simulation: no part of `cargo lab test`.
    Seeds,
    /// Stories that take long or need much: no part of `cargo lab test`.
    Stories,
}

impl Stage {
    /// The stages of `cargo lab test`, in the order in which they run.
    pub const ALL: [Self; 6] = [
        Self::Format,
        Self::Build,
        Self::Lint,
        Self::Tests,
        Self::Real,
        Self::Acceptance,
    ];

    /// The stages of `cargo lab soak`.
    pub const LONG: [Self; 2] = [Self::Seeds, Self::Stories];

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
            Self::Stories => "stories",
        }
    }

    /// Those of `all` that have these names; all of them for none.
    pub fn named(all: &[Self], names: &[String]) -> Result<Vec<Self>, Error> {
        let mut chosen = BTreeSet::new();
        for name in names {
            let stage = all.iter().copied().find(|stage| stage.name() == name);
            chosen.insert(stage.ok_or_else(|| {
                Error::Unknown {
                    name: name.clone(),
                    known: all
                        .iter()
                        .map(|stage| stage.name())
                        .collect::<Vec<_>>()
                        .join(", "),
                }
            })?);
        }
        Ok(if chosen.is_empty() {
            all.into()
        } else {
            chosen.into_iter().collect()
        })
    }

    fn run(self, workshop: &Workshop<'_>, findings: &Findings) -> Result<(), Error> {
        match self {
            Self::Format => {
                let mut format = workspace::cargo()?;
                format.args(["fmt", "--all", "--check", "--", "-l"]);
                Ok(suite::check(findings, command::shown(&format), format)?)
            }
            Self::Build => workshop.programs().map(drop),
            Self::Lint => {
                let root = workshop.root()?;
                let clippy = |what: &[&str]| {
                    let mut cargo = workspace::cargo()?;
                    cargo.args(["clippy", "--profile", workspace::PROFILE]);
                    cargo.args(["--quiet", "--workspace"]);
                    cargo.args(what).args(["--", "-D", "warnings"]);
                    let argv = command::shown(&cargo);
                    Ok::<_, Error>(suite::check(findings, argv, root.inside(&cargo))?)
                };
                clippy(&["--all-targets"])?;
                // Targets that are run by name are no part of "all".
                let by_name = workspace::tests_by_name()?;
                let by_name = by_name.iter().flat_map(|name| ["--test", name]);
                clippy(&by_name.collect::<Vec<_>>())
            }
            Self::Tests => {
                let root = workshop.root()?;
                workshop.run(findings, Choice::Short, Needs::Nothing, |command| {
                    root.inside(&command)
                })
            }
            Self::Real => workshop.on_machine(findings, Choice::Short, Needs::Programs, &PROGRAMS),
            Self::Acceptance => {
                workshop.on_machine(findings, Choice::Short, Needs::Hosts, &ACCEPTANCE_PROGRAMS)
            }
            Self::Seeds => {
                prerequisite::for_builds(workshop.home)?;
                for program in workspace::optimised_tests(SIMULATION)? {
                    suite::run(&program, Choice::Long, findings, |command| command)?;
                }
                Ok(())
            }
            Self::Stories => {
                let (root, long) = (workshop.root()?, Choice::Long);
                let programs = [&PROGRAMS[..], &ACCEPTANCE_PROGRAMS, &SOAK_PROGRAMS].concat();
                // Each whatever came of the others.
                [
                    workshop.run(findings, long, Needs::Nothing, |command| {
                        root.inside(&command)
                    }),
                    workshop.on_machine(findings, long, Needs::Programs, &programs),
                    workshop.on_machine(findings, long, Needs::Hosts, &programs),
                ]
                .into_iter()
                .collect()
            }
        }
    }
}

/// What the tests of a program need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Needs {
    Nothing,
    /// Real programs, some of them hosts too.
    Programs,
    /// Hosts on which the provider works.
    Hosts,
}

/// What stages share: everything is compiled once.
struct Workshop<'a> {
    home: &'a Home,
    root: OnceCell<Pristine>,
    programs: OnceCell<Vec<TestProgram>>,
}

impl Workshop<'_> {
    fn root(&self) -> Result<&Pristine, Error> {
        if let Some(root) = self.root.get() {
            return Ok(root);
        }
        let root = Pristine::ensure(self.home)?;
        Ok(self.root.get_or_init(|| root))
    }

    fn programs(&self) -> Result<&[TestProgram], Error> {
        if let Some(programs) = self.programs.get() {
            return Ok(programs);
        }
        let programs = workspace::everything(self.root()?)?;
        Ok(self.programs.get_or_init(|| programs))
    }

    /// Runs the test programs with these needs, each whatever came of the others.
    fn run(
        &self,
        findings: &Findings,
        choice: Choice,
        needs: Needs,
        prepare: impl Fn(Command) -> Command,
    ) -> Result<(), Error> {
        let by_name = workspace::tests_by_name()?;
        let needs_of = |program: &TestProgram| match program.target.as_str() {
            ACCEPTANCE => Needs::Hosts,
            target if by_name.contains(target) => Needs::Programs,
            _ => Needs::Nothing,
        };
        let mut result = Ok(());
        for program in self.programs()? {
            let has_own_stage = choice == Choice::Long && program.target == SIMULATION;
            if needs_of(program) == needs && !has_own_stage {
                let outcome = suite::run(program, choice, findings, &prepare);
                result = result.and(outcome);
            }
        }
        Ok(result?)
    }

    /// The same on this machine, where hosts can be booted, with real programs and the built provider.
    fn on_machine(
        &self,
        findings: &Findings,
        choice: Choice,
        needs: Needs,
        programs: &[&str],
    ) -> Result<(), Error> {
        let home = self.home;
        self.programs()?;
        prerequisite::for_hosts(home)?;
        prerequisite::for_examples(home)?;
        lab::sweep(home)?;
        for release in Release::ALL {
            base::ensure(home, release)?;
        }
        archive::ensure(home)?;
        for name in programs {
            for program in Program::named(name)? {
                program.ensure(home)?;
            }
        }
        let built = Provider::ensure(home)?;
        // Examples name them, and the CLI is told to look for them in the lab alone.
        let proxmox = upstream::ensure(home)?;
        // Much of their time hosts wait for each other.
        let threads = 2 * thread::available_parallelism().map_or(1, NonZero::get);
        self.run(findings, choice, needs, |mut command| {
            command
                .env(THREADS_VARIABLE, threads.to_string())
                .env(PROGRAMS_VARIABLE, home.programs())
                .env(provider::HELPER_VARIABLE, &built.helper)
                .env(PROVIDER_VARIABLE, &built.binary)
                .env(PROXMOX_PROVIDER_VARIABLE, &proxmox);
            command
        })
    }
}

/// What a stage came to.
#[derive(Debug)]
pub struct Report {
    /// The stage.
    pub stage: Stage,
    /// How long it took.
    pub time: Duration,
    /// How many tests have passed.
    pub passed: usize,
    /// What its runners said that is told once more at the end.
    pub closing_lines: Vec<String>,
    /// Tests that passed at the second try only.
    pub second_tries: Vec<String>,
    /// Why it failed, if it did.
    pub failure: Option<Error>,
}

const UNBROKEN: &str = "no thread of the stage has panicked";

/// Runs the stages, each whatever came of the others.
pub fn run(home: &Home, stages: &[Stage]) -> Vec<Report> {
    let workshop = Workshop {
        home,
        root: OnceCell::new(),
        programs: OnceCell::new(),
    };
    let report = |&stage: &Stage| {
        progress::say(&format!("stage {}", stage.name()));
        let begun = Instant::now();
        let findings = Findings::default();
        let failure = stage.run(&workshop, &findings).err();
        Report {
            stage,
            time: begun.elapsed(),
            passed: findings.passed.into_inner().expect(UNBROKEN),
            closing_lines: findings.closing_lines.into_inner().expect(UNBROKEN),
            second_tries: findings.second_tries.into_inner().expect(UNBROKEN),
            failure,
        }
    };
    let is_on_machine =
        |stage: &Stage| matches!(stage, Stage::Real | Stage::Acceptance | Stage::Stories);
    thread::scope(|scope| {
        if stages.iter().any(is_on_machine) {
            // A stage that needs something waits for it, and makes and reports anew what failed here.
            scope.spawn(|| prepare(home));
        }
        stages.iter().map(report).collect()
    })
}

/// Makes what stages on this machine need while the workspace is compiled: much of it waits for the network, or for one
/// core that the compiler leaves.
fn prepare(home: &Home) -> Result<(), Error> {
    prerequisite::for_hosts(home)?;
    for release in Release::ALL {
        base::ensure(home, release)?;
    }
    archive::ensure(home)?;
    for name in PROGRAMS.iter().chain(&ACCEPTANCE_PROGRAMS) {
        for program in Program::named(name)? {
            program.ensure(home)?;
        }
    }
    upstream::ensure(home)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_a_stage_that_there_is_not() {
        let error = Stage::named(&Stage::ALL, &["lints".to_owned()]).expect_err("no such stage");
        assert!(error.to_string().contains("format, build"), "{error}");
    }
}
