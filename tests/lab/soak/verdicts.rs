//! Which recorded verdicts hold for the current commit.

use std::collections::BTreeMap;

use crate::runner::change::{Change, Concern};

/// What a line says about a test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The commit has this test.
    Listed,
    Passed,
    Skipped,
    Failed,
    /// The cause of the earlier failures is known, and is not a fault of the product.
    Diagnosed,
}

impl Mark {
    const ALL: [Self; 5] =
        [Self::Listed, Self::Passed, Self::Skipped, Self::Failed, Self::Diagnosed];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Listed => "listed",
            Self::Passed => "passed",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
            Self::Diagnosed => "diagnosed",
        }
    }
}

/// A line: the time in milliseconds, the commit, the mark, the test, and a remark.
#[derive(Debug)]
pub(super) struct Entry {
    at_ms: u64,
    pub(super) commit: String,
    pub(super) mark: Mark,
    pub(super) test: String,
    remark: String,
}

impl Entry {
    pub(super) fn parse(line: &str) -> Option<Self> {
        let [at_ms, commit, mark, test, remark] = line.split('\t').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self {
            at_ms: at_ms.parse().ok()?,
            commit: commit.to_owned(),
            mark: Mark::ALL.into_iter().find(|known| known.name() == mark)?,
            test: test.to_owned(),
            remark: remark.to_owned(),
        })
    }
}

/// What is known about a test on the current commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Status {
    NotRun,
    Skipped,
    Failed,
    /// It passed on this commit, and a later change invalidates that.
    Outdated(String),
    /// It failed and then passed, with no change in between and no diagnosis.
    Flaky,
    Passed {
        commit: String,
        diagnosis: Option<String>,
    },
}

/// The verdicts on the current commit and its ancestors.
#[derive(Debug, Default)]
pub(super) struct Verdicts {
    /// The entries of each test, oldest first, without its listings.
    entries: BTreeMap<String, Vec<Entry>>,
    /// What has changed since each commit.
    changes: BTreeMap<String, Change>,
}

impl Verdicts {
    /// Entries of commits that are not in `changes` are ignored.
    pub(super) fn new(mut entries: Vec<Entry>, changes: BTreeMap<String, Change>) -> Self {
        entries.retain(|entry| entry.mark != Mark::Listed && changes.contains_key(&entry.commit));
        entries.sort_by_key(|entry| entry.at_ms);
        let mut by_test = BTreeMap::<_, Vec<_>>::new();
        for entry in entries {
            by_test.entry(entry.test.clone()).or_default().push(entry);
        }
        Self { entries: by_test, changes }
    }

    /// `is_first_tier` tests are cheap enough to run again after any change. `between` compares two
    /// commits.
    pub(super) fn status(
        &self,
        test: &str,
        is_first_tier: bool,
        between: &dyn Fn(&str, &str) -> Change,
    ) -> Status {
        let entries = self.entries.get(test).map_or(&[][..], Vec::as_slice);
        let Some(latest) = entries.iter().rfind(|entry| entry.mark != Mark::Diagnosed) else {
            return Status::NotRun;
        };
        match latest.mark {
            Mark::Failed => return Status::Failed,
            Mark::Skipped => return Status::Skipped,
            _ => {}
        }
        let change = &self.changes[&latest.commit];
        if (is_first_tier && !change.is_empty()) || change.concern(test) >= Concern::Product {
            return Status::Outdated(latest.commit.clone());
        }
        let incident =
            entries.iter().rfind(|entry| matches!(entry.mark, Mark::Failed | Mark::Diagnosed));
        if let Some(failure) = incident.filter(|entry| entry.mark == Mark::Failed) {
            // Only the first pass after the failure shows whether a change repaired it.
            let mut later = entries.iter().filter(|entry| entry.at_ms >= failure.at_ms);
            let pass = later.find(|entry| entry.mark == Mark::Passed).unwrap_or(latest);
            let is_unchanged =
                |commit: &str| between(&failure.commit, commit).concern(test) == Concern::None;
            if is_unchanged(&pass.commit) && is_unchanged(&latest.commit) {
                return Status::Flaky;
            }
        }
        let diagnosis = incident.filter(|entry| entry.mark == Mark::Diagnosed);
        Status::Passed {
            commit: latest.commit.clone(),
            diagnosis: diagnosis.map(|entry| entry.remark.clone()),
        }
    }

    pub(super) fn has_failed(&self, test: &str) -> bool {
        self.entries.get(test).into_iter().flatten().any(|entry| entry.mark == Mark::Failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEST: &str = "acceptance::soak::m::t";

    /// `new` is the current commit, and `file` has changed since `old`.
    fn status(test: &str, is_first_tier: bool, file: &str, marks: &str) -> Status {
        let change = |from: &str, to: &str| {
            Change::parse(if from == to { "" } else { file }, &[test], &|_| String::new())
        };
        let entry = |(at_ms, words): (usize, &str)| {
            let words: Vec<&str> = words.split(' ').collect();
            Entry::parse(&format!("{at_ms}\t{}\t{}\t{test}\tcause", words.first()?, words.get(1)?))
        };
        let entries = marks.split(',').enumerate().filter_map(entry).collect();
        let changes = ["old", "new"].map(|commit| (commit.to_owned(), change(commit, "new")));
        Verdicts::new(entries, changes.into()).status(test, is_first_tier, &change)
    }

    fn passed(commit: &str) -> Status {
        Status::Passed { commit: commit.to_owned(), diagnosis: None }
    }

    #[test]
    fn a_pass_holds_until_a_change_invalidates_it() {
        let outdated = Status::Outdated("old".to_owned());
        for (file, expected) in [
            ("docs/index.md", passed("old")),
            ("src/talos/planner/lib.rs", passed("old")),
            ("src/etcd/planner/lib.rs", outdated.clone()),
            ("tests/acceptance/soak/m.rs", outdated.clone()),
            ("Cargo.lock", outdated.clone()),
        ] {
            assert_eq!(status(TEST, false, file, "old passed"), expected, "{file}");
        }
        assert_eq!(status("documents::t", true, "docs/index.md", "old passed"), outdated);
        assert_eq!(status(TEST, false, "Cargo.lock", "other-branch passed"), Status::NotRun);
    }

    #[test]
    fn a_pass_after_a_failure_needs_a_fix_or_a_diagnosis() {
        let (docs, fix) = ("docs/index.md", "src/etcd/planner/lib.rs");
        let diagnosed =
            Status::Passed { commit: "new".to_owned(), diagnosis: Some("cause".to_owned()) };
        for (file, marks, expected) in [
            (docs, "old passed,old failed", Status::Failed),
            (docs, "new failed,new diagnosed", Status::Failed),
            (docs, "new skipped", Status::Skipped),
            (fix, "new failed,new passed", Status::Flaky),
            (docs, "old failed,new passed", Status::Flaky),
            (fix, "old failed,new passed", passed("new")),
            (docs, "new failed,new passed,new diagnosed", diagnosed),
            (docs, "new failed,new diagnosed,new failed,new passed", Status::Flaky),
        ] {
            assert_eq!(status(TEST, false, file, marks), expected, "{file}: {marks}");
        }
    }
}
