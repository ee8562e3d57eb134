//! Which tests run.

/// Tests in a module of this name run in `cargo lab soak` and not in `cargo lab test`.
const SOAK: &str = "::soak::";

/// The tests of `cargo lab test` or of `cargo lab soak`, or those among them that match a filter.
#[derive(Debug, Clone)]
pub struct Selection {
    is_soak: bool,
    filters: Vec<String>,
}

impl Selection {
    /// Tests of `cargo lab test` whose name contains one of `filters`; all of them if there is no filter.
    pub fn short(filters: Vec<String>) -> Self {
        Self {
            is_soak: false,
            filters,
        }
    }

    /// Tests of `cargo lab soak`, filtered in the same way.
    pub fn soak(filters: Vec<String>) -> Self {
        Self {
            is_soak: true,
            filters,
        }
    }

    /// The filters.
    pub fn filters(&self) -> &[String] {
        &self.filters
    }

    pub(crate) fn is_soak(&self) -> bool {
        self.is_soak
    }

    /// Whether this is the soak without filters, which qualifies a release.
    pub(crate) fn is_whole_soak(&self) -> bool {
        self.is_soak && self.filters.is_empty()
    }

    /// Whether the test `<suite>::<path>` runs.
    pub(super) fn includes(&self, name: &str) -> bool {
        let matches = |filter: &String| name.contains(filter);
        name.contains(SOAK) == self.is_soak
            && (self.filters.is_empty() || self.filters.iter().any(matches))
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
}
