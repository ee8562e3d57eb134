//! The verdicts of the soak, which passes once every test has passed on one tree, in any number of runs.
//!
//! Each run appends to a file of its own in the directory of its key, so copying files merges the runs of several machines.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use crate::cli::Cli;
use crate::home::Home;
use crate::prerequisite;
use crate::repository;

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
        "verdicts belong to a Git tree, and this checkout has uncommitted changes. Commit them, or debug with --quick"
    )]
    Uncommitted,
    #[error(
        "{0} changes what the tests cover, so their verdicts would not count. Unset it, or debug with --quick"
    )]
    Overridden(&'static str),
    #[error(
        "the checkout changed during the soak. Earlier verdicts are kept for its previous tree"
    )]
    TreeChanged,
    #[error("failed to read or write {}", path.display())]
    File { path: PathBuf, source: io::Error },
}

fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |source| Error::File {
        path: path.to_owned(),
        source,
    }
}

/// What a line says about a test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The soak has this test.
    Listed,
    Passed,
    Skipped,
    Failed,
}

impl Mark {
    const ALL: [Self; 4] = [Self::Listed, Self::Passed, Self::Skipped, Self::Failed];

    fn name(self) -> &'static str {
        match self {
            Self::Listed => "listed",
            Self::Passed => "passed",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
        }
    }
}

/// The verdicts for this tree, these peers and this architecture.
#[derive(Debug)]
pub struct Journal {
    tree: String,
    pub directory: PathBuf,
    /// The file of this run.
    own: PathBuf,
    /// What was recorded when the journal was opened.
    pub earlier: Verdicts,
}

impl Journal {
    pub fn open(home: &Home) -> Result<Self, Error> {
        if let Some(name) = OVERRIDES
            .into_iter()
            .find(|name| std::env::var_os(name).is_some())
        {
            return Err(Error::Overridden(name));
        }
        let tree = repository::tree().ok_or(Error::Uncommitted)?;
        // The tree pins the versions of the peers, except for these two choices.
        let terraform = Cli::Terraform.version_on_path();
        let source = if prerequisite::is_there("micromamba") {
            "conda"
        } else {
            "source"
        };
        let key = format!(
            "{tree}-{}-{source}-terraform-{}",
            std::env::consts::ARCH,
            terraform.as_deref().unwrap_or("pinned")
        );
        let directory = home.path().join("soak").join(key);
        let earlier = read_all(&directory).map_err(failed(&directory))?;
        let started = UNIX_EPOCH.elapsed().unwrap_or_default();
        Ok(Self {
            own: directory.join(format!("{}.tsv", started.as_nanos())),
            earlier: Verdicts::parse(&earlier),
            tree,
            directory,
        })
    }

    /// Appends a line for each test: the time, the mark, the duration in seconds, and the name.
    pub(crate) fn record(&self, mark: Mark, seconds: u64, names: &[String]) -> Result<(), Error> {
        // Tests read the manual and the examples while they run.
        if repository::tree().as_ref() != Some(&self.tree) {
            return Err(Error::TreeChanged);
        }
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let lines = names
            .iter()
            .map(|name| format!("{now_ms}\t{}\t{seconds}\t{name}\n", mark.name()));
        let file = File::options().create(true).append(true).open(&self.own);
        file.and_then(|mut file| file.write_all(lines.collect::<Vec<_>>().concat().as_bytes()))
            .map_err(failed(&self.own))
    }
}

fn read_all(directory: &Path) -> io::Result<String> {
    fs::create_dir_all(directory)?;
    fs::read_dir(directory)?
        .map(|entry| Ok(fs::read_to_string(entry?.path())? + "\n"))
        .collect()
}

/// The marks of each test, oldest first.
#[derive(Debug)]
pub struct Verdicts(BTreeMap<String, Vec<Mark>>);

impl Verdicts {
    fn parse(text: &str) -> Self {
        let entry = |line: &str| {
            let [at, mark, _, name] = line.split('\t').collect::<Vec<_>>()[..] else {
                return None;
            };
            Some((
                at.parse::<u64>().ok()?,
                Mark::ALL.into_iter().find(|known| known.name() == mark)?,
                name.to_owned(),
            ))
        };
        let mut entries: Vec<_> = text.lines().filter_map(entry).collect();
        entries.sort_by_key(|(at, ..)| *at);
        let mut marks = BTreeMap::<_, Vec<_>>::new();
        for (_, mark, name) in entries {
            marks.entry(name).or_default().push(mark);
        }
        Self(marks)
    }

    fn latest(&self, name: &str) -> Option<Mark> {
        self.0
            .get(name)?
            .iter()
            .copied()
            .rfind(|mark| *mark != Mark::Listed)
    }

    pub(crate) fn has_passed(&self, name: &str) -> bool {
        self.latest(name) == Some(Mark::Passed)
    }

    /// Only a run without filters lists the tests, and it lists all of them.
    fn listed(&self) -> impl Iterator<Item = &String> {
        self.0
            .keys()
            .filter(|name| self.0[*name].contains(&Mark::Listed))
    }

    /// Whether the latest verdict of every test is a pass.
    pub fn is_complete(&self) -> bool {
        self.listed().next().is_some() && self.listed().all(|name| self.has_passed(name))
    }

    /// A line for each test that has not passed, or has failed before it passed.
    pub fn exceptions(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|(name, marks)| {
            let label = match self.latest(name) {
                Some(Mark::Passed) => marks.contains(&Mark::Failed).then_some("flaky")?,
                latest => latest.map_or("not run", Mark::name),
            };
            Some(format!("{:<8} {name}", label.to_uppercase()))
        })
    }

    pub fn summary(&self) -> String {
        let passed = self.listed().filter(|name| self.has_passed(name)).count();
        match self.listed().count() {
            0 => "no run without filters has listed the soak's tests for this tree".to_owned(),
            all => format!("{passed} of the soak's {all} tests have passed on this tree"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soak_passes_only_if_the_latest_verdict_of_every_listed_test_does() {
        let of = |lines: &str| Verdicts::parse(&lines.replace(' ', "\t").replace(',', "\n"));
        assert!(!of("").is_complete() && !of("1 passed 9 a").is_complete());
        for (lines, is_complete, exceptions) in [
            ("", false, "NOT RUN  b"),
            ("3 pass", false, "NOT RUN  b"),
            ("3 skipped 0 b", false, "SKIPPED  b"),
            ("3 failed 9 b,4 listed 0 b", false, "FAILED   b"),
            ("10 failed 9 b,3 passed 9 b", false, "FAILED   b"),
            ("3 failed 9 b,4 passed 9 b", true, "FLAKY    b"),
            ("3 passed 9 b,4 listed 0 b", true, ""),
        ] {
            let verdicts = of(&format!("1 listed 0 a,1 listed 0 b,2 passed 9 a,{lines}"));
            assert_eq!(verdicts.is_complete(), is_complete, "{lines}");
            assert_eq!(verdicts.exceptions().collect::<String>(), exceptions);
        }
    }
}
