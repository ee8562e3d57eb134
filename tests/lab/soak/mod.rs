//! The journal of the soak and of the release gate: each verdict with the commit that it was
//! reached on.
//!
//! Each run appends to a file of its own in the directory of its key, so copying files merges the
//! runs of several machines.

mod verdicts;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use crate::home::Home;
use crate::peers::cli::Cli;
use crate::prerequisite;
use crate::repository;
use crate::runner::change::Change;
use crate::tier::{Table, Tier};
use verdicts::{Entry, Verdicts};
pub use verdicts::{Mark, Status};

/// Each of these changes what a test covers.
const OVERRIDES: [&str; 6] = [
    "SIMULATION_RUNS",
    "SIMULATION_SEED",
    "SOAK_MINUTES",
    "SOAK_PACE",
    "SOAK_SEED",
    "UPDATE_EXPECT",
];

/// Verdicts cannot be read or recorded.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "verdicts belong to a commit, and this checkout has uncommitted changes. Commit them, or \
         debug with --quick"
    )]
    Uncommitted,
    #[error(
        "{0} changes what the tests cover, so their verdicts would not count. Unset it, or debug \
         with --quick"
    )]
    Overridden(&'static str),
    #[error(
        "the checkout changed during the soak. Earlier verdicts are kept for its previous commit"
    )]
    CommitChanged,
    #[error("no run has recorded a failure of {0}. Give the full name, as the report prints it")]
    NoFailure(String),
    #[error("failed to read or write {}", path.display())]
    File { path: PathBuf, source: io::Error },
}

fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |source| Error::File { path: path.to_owned(), source }
}

/// The verdicts for these peers and this architecture.
#[derive(Debug)]
pub struct Journal {
    pub commit: String,
    pub directory: PathBuf,
    /// The file of this run.
    own: PathBuf,
    /// The tests of this commit. Only a run without filters lists them.
    pub listed: BTreeSet<String>,
    /// The tests of all recorded commits.
    known: Vec<String>,
    /// What was recorded when the journal was opened.
    earlier: Verdicts,
}

impl Journal {
    pub fn open(home: &Home) -> Result<Self, Error> {
        if let Some(name) = OVERRIDES.into_iter().find(|name| std::env::var_os(name).is_some()) {
            return Err(Error::Overridden(name));
        }
        let commit = repository::commit().ok_or(Error::Uncommitted)?;
        // The commit pins the versions of the peers, except for these two choices.
        let terraform = Cli::Terraform.version_on_path();
        let source = if prerequisite::is_there("micromamba") { "conda" } else { "source" };
        let key = format!(
            "{}-{source}-terraform-{}",
            std::env::consts::ARCH,
            terraform.as_deref().unwrap_or("pinned")
        );
        let directory = home.path().join("soak").join(key);
        let earlier = read_all(&directory).map_err(failed(&directory))?;
        let entries: Vec<Entry> = earlier.lines().filter_map(Entry::parse).collect();
        let tests: BTreeSet<&str> = entries.iter().map(|entry| entry.test.as_str()).collect();
        let tests: Vec<&str> = tests.into_iter().collect();
        let commits: BTreeSet<&String> = entries.iter().map(|entry| &entry.commit).collect();
        let change = |old: &String| {
            repository::git(&["merge-base", "--is-ancestor", old, &commit])?;
            Some((old.clone(), Change::from_git(&["diff", old, &commit], &tests)?))
        };
        let changes: BTreeMap<String, Change> = commits.into_iter().filter_map(change).collect();
        let listed =
            entries.iter().filter(|entry| entry.mark == Mark::Listed && entry.commit == commit);
        let started = UNIX_EPOCH.elapsed().unwrap_or_default();
        Ok(Self {
            own: directory.join(format!("{}.tsv", started.as_nanos())),
            listed: listed.map(|entry| entry.test.clone()).collect(),
            known: tests.iter().map(ToString::to_string).collect(),
            earlier: Verdicts::new(entries, changes),
            commit,
            directory,
        })
    }

    pub fn status(&self, table: &Table, test: &str) -> Status {
        let between = |old: &str, new: &str| {
            let tests: Vec<&str> = self.known.iter().map(String::as_str).collect();
            Change::from_git(&["diff", old, new], &tests).unwrap_or_default()
        };
        self.earlier.status(test, table.tier(test) == Tier::First, &between)
    }

    /// Running a flaky test again would not replace its diagnosis.
    pub(crate) fn has_passed(&self, table: &Table, test: &str) -> bool {
        matches!(self.status(table, test), Status::Passed { .. } | Status::Flaky)
    }

    /// Records why a test failed before it passed.
    pub fn diagnose(&self, test: &str, cause: &str) -> Result<(), Error> {
        if !self.earlier.has_failed(test) {
            return Err(Error::NoFailure(test.to_owned()));
        }
        let words: Vec<&str> = cause.split_whitespace().collect();
        self.record(Mark::Diagnosed, &words.join(" "), &[test.to_owned()])
    }

    /// Appends a line for each test.
    pub(crate) fn record(&self, mark: Mark, remark: &str, names: &[String]) -> Result<(), Error> {
        // Tests read the manual and the examples while they run.
        if repository::commit().as_ref() != Some(&self.commit) {
            return Err(Error::CommitChanged);
        }
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let lines = names
            .iter()
            .map(|name| format!("{now_ms}\t{}\t{}\t{name}\t{remark}\n", self.commit, mark.name()));
        let file = File::options().create(true).append(true).open(&self.own);
        file.and_then(|mut file| file.write_all(lines.collect::<Vec<_>>().concat().as_bytes()))
            .map_err(failed(&self.own))
    }
}

fn read_all(directory: &Path) -> io::Result<String> {
    fs::create_dir_all(directory)?;
    fs::read_dir(directory)?.map(|entry| Ok(fs::read_to_string(entry?.path())? + "\n")).collect()
}
