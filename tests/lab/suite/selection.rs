//! Which tests run.

use std::str::FromStr;
use std::time::{Duration, Instant};

use sha2::{Digest, Sha256};

use crate::soak::Journal;
use crate::tier::{Table, Tier};

/// The limit for one test. It lets a test that CI starts in its last minute end before CI's own
/// limit. On a slow and busy machine, the upgrade of Talos nodes takes 14 minutes.
const TIMEOUT: Duration = Duration::from_mins(25);
/// A soak test may have to build an earlier release or the image of a virtual machine, or run at
/// the lowest priority.
const SOAK_TIMEOUT: Duration = Duration::from_hours(3);
/// Each of these makes a test as long as the developer wants, so it lifts the limit.
const LENGTHS: [&str; 3] = ["PROPTEST_CASES", "SIMULATION_RUNS", "SOAK_MINUTES"];

/// One of several disjoint parts of the tests. A test's name alone decides its part, so all
/// machines agree.
#[derive(Debug, Clone, Copy)]
pub struct Shard {
    number: u16,
    count: u16,
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(number, count): (&str, &str)| {
            Some(Self { number: number.parse().ok()?, count: count.parse().ok()? })
        };
        let shard = text.split_once('/').and_then(parse);
        shard
            .filter(|shard| (1..=shard.count).contains(&shard.number))
            .ok_or("expected I/N with I from 1 to N, such as 2/4")
    }
}

impl Shard {
    fn contains(self, name: &str) -> bool {
        let hash = Sha256::digest(name);
        u16::from_be_bytes([hash[0], hash[1]]) % self.count == self.number - 1
    }
}

/// The tests of some tiers, or those among them that match a filter.
#[derive(Debug, Default)]
pub struct Selection {
    pub table: Table,
    tiers: Vec<Tier>,
    filters: Vec<String>,
    /// Whether the run updates the table, instead of failing if it is outdated.
    pub is_recording: bool,
    pub shard: Option<Shard>,
    /// No test starts after it.
    pub deadline: Option<Instant>,
    /// Set for a run that qualifies a release. Such a run uses the optimised provider and the
    /// pinned peers.
    pub journal: Option<Journal>,
}

impl Selection {
    /// The tests of `tiers` whose name contains one of `filters`; all of them if there is no
    /// filter.
    pub fn new(table: Table, tiers: &[Tier], filters: Vec<String>) -> Self {
        Self { table, tiers: tiers.to_vec(), filters, ..Self::default() }
    }

    /// The filters.
    pub fn filters(&self) -> &[String] {
        &self.filters
    }

    pub fn tiers(&self) -> &[Tier] {
        &self.tiers
    }

    pub(super) fn timeout(&self, test: &str) -> Duration {
        if LENGTHS.iter().any(|name| std::env::var_os(name).is_some()) {
            Duration::MAX
        } else if self.table.tier(test).is_soak() {
            SOAK_TIMEOUT
        } else {
            TIMEOUT
        }
    }

    /// The names of the rows whose tests may be selected. Unlike the tests, they are known before
    /// the build.
    pub(crate) fn rows(&self) -> impl Iterator<Item = &String> {
        self.table.0.keys().filter(|name| {
            // Any filter can match a test below a prefix.
            let is_prefix = name.ends_with("::") && self.tiers.contains(&self.table.tier(name));
            is_prefix || self.includes(name)
        })
    }

    pub fn is_out_of_time(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Whether the test `<suite>::<path>` runs. A filter also selects tests that have passed.
    pub(crate) fn includes(&self, name: &str) -> bool {
        let matches = |filter: &String| name.contains(filter);
        let has_passed =
            || self.journal.as_ref().is_some_and(|journal| journal.has_passed(&self.table, name));
        self.tiers.contains(&self.table.tier(name))
            && self.shard.is_none_or(|shard| shard.contains(name))
            && ((self.filters.is_empty() && !has_passed()) || self.filters.iter().any(matches))
    }

    /// What precedes the first `::` of each filter, if every filter has one. These may be names of
    /// suites.
    pub(crate) fn prefixes(&self) -> Option<Vec<&str>> {
        let prefixes = self.filters.iter();
        let prefixes = prefixes.map(|filter| Some(filter.split_once("::")?.0));
        prefixes.collect::<Option<Vec<_>>>().filter(|prefixes| !prefixes.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(tier: Tier, filters: &[&str]) -> Selection {
        let table = Table::parse("first 1 a::b\ngate 1 a::soak::b").expect("a table");
        Selection::new(table, &[tier], filters.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn every_test_belongs_to_exactly_one_tier() {
        for name in ["a::b", "a::soak::b", "a::b::soak::c", "a::no_soak::b"] {
            let tiers = Tier::ALL.into_iter().filter(|tier| select(*tier, &[]).includes(name));
            assert_eq!(tiers.count(), 1, "{name}");
        }
    }

    #[test]
    fn a_filter_matches_any_part_of_a_name() {
        let selection = select(Tier::Full, &["acceptance::drift", "ipv6"]);
        assert!(selection.includes("acceptance::drift::a_stopped_member"));
        assert!(selection.includes("lab/hosts::boots_with_ipv6_only"));
        assert!(!selection.includes("acceptance::backups::restores"));
        assert_eq!(selection.prefixes(), None);
        let named = select(Tier::Full, &["acceptance::drift::a"]);
        assert_eq!(named.prefixes(), Some(vec!["acceptance"]));
    }

    #[test]
    fn every_test_belongs_to_exactly_one_shard() {
        let shards = ["1/3", "2/3", "3/3"]
            .map(|text| Selection { shard: text.parse().ok(), ..select(Tier::Soak, &[]) });
        let names: Vec<String> = (0..60).map(|number| format!("a::soak::{number}")).collect();
        for name in &names {
            assert_eq!(shards.iter().filter(|shard| shard.includes(name)).count(), 1, "{name}");
        }
        assert!(shards.iter().all(|shard| names.iter().any(|name| shard.includes(name))));
        for text in ["0/3", "4/3", "0/0", "2", "a/b"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }
}
