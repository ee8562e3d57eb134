//! `tests/tiers.tsv`. Each row has a tier, a cost in processor seconds, a name, and the needs
//! separated by spaces.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs;
use std::io;
use std::time::Duration;

use super::{Tier, is_in_soak_module};
use crate::repository;

/// The table's path in the repository.
pub const FILE: &str = "tests/tiers.tsv";

const HEADER: &str =
    "# tier\tprocessor seconds\ttest, or a prefix that ends in ::\tneeds (see tests/README.md)\n";

/// The table could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to read or write {FILE}")]
    File(#[from] io::Error),
    #[error("{FILE}:{line}: {problem}")]
    Row { line: usize, problem: &'static str },
}

/// One test, or the tests below a prefix that have no row of their own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub tier: Tier,
    /// The processor time, including that of its threads, child processes and hosts.
    pub seconds: u64,
    /// Upstream binaries, Debian releases and tools, by name.
    pub needs: BTreeSet<String>,
}

/// The rows by name.
#[derive(Debug, Clone, Default)]
pub struct Table(pub BTreeMap<String, Row>);

impl Table {
    pub fn read() -> Result<Self, Error> {
        Self::parse(&fs::read_to_string(repository::root().join(FILE))?)
    }

    pub fn write(&self) -> Result<(), Error> {
        Ok(fs::write(repository::root().join(FILE), self.to_string())?)
    }

    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let mut rows = BTreeMap::new();
        for (index, line) in text.lines().enumerate() {
            let invalid = |problem| Error::Row { line: index + 1, problem };
            let words: Vec<_> = line.split_whitespace().collect();
            let (tier, seconds, name, needs) = match &words[..] {
                [] => continue,
                [first, ..] if first.starts_with('#') => continue,
                [tier, seconds, name, needs @ ..] => (*tier, *seconds, *name, needs.to_vec()),
                _ => return Err(invalid("expected a tier, seconds and a name")),
            };
            let tier = Tier::ALL.into_iter().find(|known| known.name() == tier);
            let tier =
                tier.ok_or_else(|| invalid("the tier must be first, ci, full, gate or soak"))?;
            if tier.is_soak() != is_in_soak_module(name) {
                return Err(invalid(
                    "the tiers gate and soak are for the tests in a `soak` module, and only for \
                     those",
                ));
            }
            let row = Row {
                tier,
                seconds: seconds
                    .parse()
                    .map_err(|_| invalid("the seconds must be a whole number"))?,
                needs: needs.into_iter().map(str::to_owned).collect(),
            };
            if rows.insert(name.to_owned(), row).is_some() {
                return Err(invalid("this name already has a row"));
            }
        }
        Ok(Self(rows))
    }

    /// The test's own row, or else that of its longest prefix, with the row's name.
    pub fn find(&self, test: &str) -> Option<(&String, &Row)> {
        let prefixes = test.rmatch_indices("::").map(|(index, _)| &test[..index + 2]);
        let mut names = std::iter::once(test).chain(prefixes);
        let found = names.find_map(|name| self.0.get_key_value(name));
        found.filter(|(_, row)| row.tier.is_soak() == is_in_soak_module(test))
    }

    /// A test without a row is never in the first tier.
    pub fn tier(&self, test: &str) -> Tier {
        let default = if is_in_soak_module(test) { Tier::Soak } else { Tier::Full };
        self.find(test).map_or(default, |(_, row)| row.tier)
    }

    pub(crate) fn needs(&self, test: &str) -> impl Iterator<Item = &String> {
        self.find(test).into_iter().flat_map(|(_, row)| &row.needs)
    }

    /// A line for each test without a row, and each row without a test. Those of `tests` that are
    /// in `separate` have their own process, and need their own row. Rows are optional for the
    /// soak.
    pub(crate) fn mismatches(&self, tests: &[String], separate: &[String]) -> Vec<String> {
        let lacks_row = |test: &&String| {
            let row = self.find(test).map(|(name, _)| name);
            !is_in_soak_module(test)
                && (row.is_none() || (row != Some(test) && separate.contains(test)))
        };
        let used: BTreeSet<&String> =
            tests.iter().filter_map(|test| Some(self.find(test)?.0)).collect();
        let missing = tests.iter().filter(lacks_row).map(|test| format!("{test} has no row"));
        let unused = self.0.keys().filter(|name| !used.contains(name));
        missing
            .chain(unused.map(|name| format!("{name} matches no test: delete its row")))
            .collect()
    }

    /// A line if a test has used something that its row does not list.
    pub(crate) fn unrecorded(&self, test: &str, needs: &BTreeSet<String>) -> Option<String> {
        let row = self.0.get(test).filter(|row| !row.tier.is_soak())?;
        let need = needs.difference(&row.needs).next()?;
        Some(format!("{test} also needs {need}"))
    }

    /// Records the cost and the needs of a test that passed. A test without its own process counts
    /// towards the row of its prefix, whose sum is in `sums`.
    pub fn record(
        &mut self,
        test: &str,
        seconds: f64,
        needs: Option<&BTreeSet<String>>,
        sums: &mut BTreeMap<String, f64>,
    ) {
        let (name, tier) = match (needs, self.find(test)) {
            (Some(_), _) => (test.to_owned(), self.tier(test)),
            (None, Some((name, row))) => (name.clone(), row.tier),
            (None, None) if is_in_soak_module(test) => (test.to_owned(), Tier::Soak),
            (None, None) => (format!("{}::", test.split("::").next().unwrap_or(test)), Tier::First),
        };
        let sum = sums.entry(name.clone()).or_default();
        *sum += seconds;
        let row =
            self.0.entry(name).or_insert_with(|| Row { tier, seconds: 0, needs: BTreeSet::new() });
        row.seconds = Duration::from_secs_f64(sum.round()).as_secs();
        row.needs.extend(needs.into_iter().flatten().cloned());
    }
}

impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(HEADER)?;
        let mut rows: Vec<_> = self.0.iter().collect();
        rows.sort_by_key(|(_, row)| row.tier);
        for (name, Row { tier, seconds, needs }) in rows {
            let needs: Vec<&str> = needs.iter().map(String::as_str).collect();
            let line = format!("{}\t{seconds}\t{name}\t{}", tier.name(), needs.join(" "));
            writeln!(formatter, "{}", line.trim_end())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// The most seconds that the rows of a tier may have together. Make room by moving a test to a
    /// later tier.
    const BUDGETS: [(Tier, u64); 3] = [(Tier::First, 450), (Tier::Ci, 900), (Tier::Gate, 7580)];

    /// What the first tier may install. Any other peer or root takes minutes to build.
    const FIRST_NEEDS: [&str; 11] = [
        "age",
        "bookworm",
        "curl",
        "etcd",
        "root",
        "ssh",
        "sshd",
        "step",
        "step-ca",
        "tofu",
        "versitygw",
    ];

    #[test]
    fn the_tiers_that_always_run_stay_within_their_budgets() {
        let table = Table::read().expect("the table");
        let rows = |tier| table.0.iter().filter(move |(_, row)| row.tier == tier);
        for (tier, budget) in BUDGETS {
            let seconds: u64 = rows(tier).map(|(_, row)| row.seconds).sum();
            assert!((1..=budget).contains(&seconds), "{tier:?}: {seconds} s of {budget} s");
        }
        for (name, row) in rows(Tier::First) {
            for need in &row.needs {
                assert!(FIRST_NEEDS.contains(&need.as_str()), "{name} needs {need}");
            }
        }
    }

    #[test]
    fn the_longest_name_decides_the_tier() {
        let table =
            Table::parse("first 9 a::\nfull 5 a::b::c sshd\ngate 7 a::soak::g").expect("a table");
        for (test, tier) in [
            ("a::b::other", Tier::First),
            ("a::b::c", Tier::Full),
            ("a::b::cd", Tier::First),
            ("ab::new", Tier::Full),
            ("a::soak::g", Tier::Gate),
            ("a::soak::h", Tier::Soak),
        ] {
            assert_eq!(table.tier(test), tier, "{test}");
        }
        assert_eq!(Table::parse(&table.to_string()).expect("a table").0, table.0);
    }

    #[test]
    fn a_new_test_with_its_own_process_needs_a_row_and_is_recorded_in_the_full_tier() {
        let mut table = Table::parse("first 9 unit::\nfirst 1 hosts::old").expect("a table");
        let tests = ["unit::a", "hosts::new", "hosts::soak::long"].map(str::to_owned);
        let expected = ["hosts::new has no row", "hosts::old matches no test: delete its row"];
        assert_eq!(table.mismatches(&tests, &tests[1..]), expected);
        let (needs, mut sums) = (BTreeSet::from(["etcd".to_owned()]), BTreeMap::new());
        assert!(table.unrecorded("hosts::old", &needs).is_some());
        table.record("hosts::new", 4.6, Some(&needs), &mut sums);
        for test in ["unit::a", "unit::b"] {
            table.record(test, 1.0, None, &mut sums);
        }
        assert!(
            table.to_string().ends_with("first\t2\tunit::\nfull\t5\thosts::new\tetcd\n"),
            "{table}"
        );
    }

    #[test]
    fn rejects_a_malformed_row_with_its_line() {
        for row in [
            "first 1",
            "core 1 b::",
            "first x b::",
            "first 1 b::soak::c",
            "gate 1 b::c",
            "full 1 a::",
        ] {
            let result = Table::parse(&format!("first 1 a::\n{row}"));
            assert_matches!(result, Err(Error::Row { line: 2, .. }), "{row}");
        }
    }
}
