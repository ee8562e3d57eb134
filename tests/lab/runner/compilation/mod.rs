//! Runs one build of cargo, reports its progress, and reads what it has produced.

mod count;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use self::count::CrateCount;
use crate::progress::{self, Activity};

/// The options with which a build prints what [`compile`] reads, and no progress of its own.
pub(super) const OUTPUT_OPTIONS: [&str; 2] = ["--message-format=json", "--quiet"];

/// A build failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to run cargo to compile {what}")]
    Run { what: String, source: io::Error },
    /// The compiler failed and has printed the reason.
    #[error("failed to compile {what}")]
    Compile { what: String },
    /// The build succeeded without the binary.
    #[error("the build did not produce the binary {binary}")]
    NoBinary { binary: &'static str },
}

/// A compiled test binary.
#[derive(Debug, Clone)]
pub(crate) struct TestProgram {
    /// The first part of the names of its tests: `planner`, `acceptance`, `node/real`.
    pub(crate) suite: String,
    /// Name of the target.
    pub(crate) target: String,
    /// Directory of the package, in which its tests run.
    pub(crate) directory: PathBuf,
    pub(crate) binary: PathBuf,
}

/// A line of cargo's JSON messages with a diagnostic. Cargo repeats those of crates that it does
/// not compile again.
#[derive(Deserialize)]
struct Message {
    message: Diagnostic,
}

#[derive(Deserialize)]
struct Diagnostic {
    rendered: String,
}

/// The relevant fields of a line of cargo's JSON messages.
#[derive(Deserialize)]
pub(super) struct Artifact {
    manifest_path: PathBuf,
    pub(super) target: CargoTarget,
    profile: Profile,
    executable: Option<PathBuf>,
    filenames: Vec<PathBuf>,
    /// Whether an earlier build has compiled it.
    fresh: bool,
}

#[derive(Deserialize)]
pub(super) struct CargoTarget {
    pub(super) name: String,
    pub(super) kind: Vec<String>,
    /// Whether a plain `cargo test` runs it.
    pub(super) test: bool,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

impl CargoTarget {
    fn is_build_script(&self) -> bool {
        self.kind == ["custom-build"]
    }

    /// A library's suite is named after its crate, a target of `tests` after itself, any other
    /// after both.
    pub(super) fn suite(&self, manifest: &Path) -> String {
        let package = manifest.parent().and_then(Path::file_name).unwrap_or_default();
        if self.kind == ["lib"] || package == "tests" {
            self.name.clone()
        } else {
            format!("{}/{}", package.display(), self.name)
        }
    }
}

impl Artifact {
    fn tests(self) -> Option<TestProgram> {
        let directory = self.manifest_path.parent()?.to_owned();
        Some(TestProgram {
            suite: self.target.suite(&self.manifest_path),
            target: self.target.name,
            directory,
            binary: self.executable?,
        })
    }
}

pub(super) fn test_programs(built: Vec<Artifact>) -> Vec<TestProgram> {
    let tests = built.into_iter().filter(|artifact| artifact.profile.test);
    tests.filter_map(Artifact::tests).collect()
}

pub(super) fn artifacts(what: &str, cargo: Command) -> Result<Vec<Artifact>, Error> {
    compile(what, cargo, &mut BTreeSet::new())
}

/// Prints the diagnostics that are not in `diagnostics` yet, and adds them.
pub(super) fn compile(
    what: &str,
    mut cargo: Command,
    diagnostics: &mut BTreeSet<String>,
) -> Result<Vec<Artifact>, Error> {
    let failed = |source| Error::Run { what: what.to_owned(), source };
    let activity = Activity::start_first("downloading and compiling crates");
    cargo.stdout(Stdio::piped()).stderr(progress::output());
    let mut child = cargo.spawn().map_err(failed)?;
    let messages = BufReader::new(child.stdout.take().expect("the output is piped"));
    let mut built = Vec::new();
    let mut count = CrateCount::of(&cargo);
    for line in messages.lines().map_while(Result::ok) {
        if let Ok(Message { message }) = serde_json::from_str(&line) {
            if diagnostics.insert(message.rendered.clone()) {
                progress::show(&message.rendered);
            }
        } else if let Ok(artifact) = serde_json::from_str::<Artifact>(&line) {
            count.add(&artifact);
            activity.set(count.to_string());
            built.push(artifact);
        }
    }
    if !child.wait().map_err(failed)?.success() {
        return Err(Error::Compile { what: what.to_owned() });
    }
    Ok(built)
}

pub(super) fn program(binary: &'static str, built: &[Artifact]) -> Result<PathBuf, Error> {
    built
        .iter()
        .filter_map(|artifact| artifact.executable.clone())
        .find(|path| path.file_name() == Some(OsStr::new(binary)))
        .ok_or(Error::NoBinary { binary })
}
