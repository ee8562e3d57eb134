//! Which tests run.

use std::str::FromStr;
use std::time::Instant;

use sha2::{Digest, Sha256};

use crate::soak::Journal;

/// Tests in a module of this name run in `cargo lab soak` and not in `cargo lab test`.
const SOAK: &str = "::soak::";

/// One of several disjoint parts of the tests. A test's name alone decides its part, so all machines agree.
#[derive(Debug, Clone, Copy)]
pub struct Shard {
    number: u16,
    count: u16,
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(number, count): (&str, &str)| {
            Some(Self {
                number: number.parse().ok()?,
                count: count.parse().ok()?,
            })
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

/// The tests of `cargo lab test` or of `cargo lab soak`, or those among them that match a filter.
#[derive(Debug, Default)]
pub struct Selection {
    is_soak: bool,
    filters: Vec<String>,
    pub shard: Option<Shard>,
    /// No test starts after it.
    pub deadline: Option<Instant>,
    /// Set for a run that qualifies a release. Such a run uses the optimised provider and the pinned peers.
    pub journal: Option<Journal>,
}

impl Selection {
    /// Tests of `cargo lab test` whose name contains one of `filters`; all of them if there is no filter.
    pub fn short(filters: Vec<String>) -> Self {
        Self {
            is_soak: false,
            filters,
            ..Self::default()
        }
    }

    /// Tests of `cargo lab soak`, filtered in the same way.
    pub fn soak(filters: Vec<String>) -> Self {
        Self {
            is_soak: true,
            filters,
            ..Self::default()
        }
    }

    /// The filters.
    pub fn filters(&self) -> &[String] {
        &self.filters
    }

    pub(crate) fn is_soak(&self) -> bool {
        self.is_soak
    }

    pub fn is_out_of_time(&self) -> bool {
        self.deadline
            .is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Whether the test `<suite>::<path>` runs. A filter also selects tests that have passed.
    pub(super) fn includes(&self, name: &str) -> bool {
        let matches = |filter: &String| name.contains(filter);
        let has_passed = self
            .journal
            .as_ref()
            .is_some_and(|journal| journal.earlier.has_passed(name));
        name.contains(SOAK) == self.is_soak
            && self.shard.is_none_or(|shard| shard.contains(name))
            && ((self.filters.is_empty() && !has_passed) || self.filters.iter().any(matches))
    }

    /// What precedes the first `::` of each filter, if every filter has one. These may be names of suites.
    pub(crate) fn prefixes(&self) -> Option<Vec<&str>> {
        let prefixes = self.filters.iter();
        let prefixes = prefixes.map(|filter| Some(filter.split_once("::")?.0));
        prefixes
            .collect::<Option<Vec<_>>>()
            .filter(|prefixes| !prefixes.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_test_belongs_to_exactly_one_command() {
        for name in ["a::b", "a::soak::b", "a::b::soak::c", "a::no_soak::b"] {
            let short = Selection::short(Vec::new()).includes(name);
            assert_ne!(short, Selection::soak(Vec::new()).includes(name), "{name}");
        }
    }

    #[test]
    fn a_filter_matches_any_part_of_a_name() {
        let selection = Selection::short(vec!["acceptance::drift".to_owned(), "ipv6".to_owned()]);
        assert!(selection.includes("acceptance::drift::a_stopped_member"));
        assert!(selection.includes("lab/hosts::boots_with_ipv6_only"));
        assert!(!selection.includes("acceptance::backups::restores"));
        assert_eq!(selection.prefixes(), None);
        let named = Selection::short(vec!["acceptance::drift::a".to_owned()]);
        assert_eq!(named.prefixes(), Some(vec!["acceptance"]));
    }

    #[test]
    fn every_test_belongs_to_exactly_one_shard() {
        let shards = ["1/3", "2/3", "3/3"].map(|text| Selection {
            shard: text.parse().ok(),
            ..Selection::soak(Vec::new())
        });
        let names: Vec<String> = (0..60).map(|number| format!("a::soak::{number}")).collect();
        for name in &names {
            assert_eq!(
                shards.iter().filter(|shard| shard.includes(name)).count(),
                1,
                "{name}"
            );
        }
        assert!(
            shards
                .iter()
                .all(|shard| names.iter().any(|name| shard.includes(name)))
        );
        for text in ["0/3", "4/3", "0/0", "2", "a/b"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }
}
