//! The order of tests: the longest first, and under a time budget, those of changed areas before
//! all others.

use std::cmp::Reverse;
use std::time::Duration;

use super::Selection;
use crate::home::Home;
use crate::runner::change::Change;
use crate::runner::times;

/// Under a time budget, the tests that this many commits and the uncommitted changes concern run
/// first.
const RECENT_COMMITS: &str = "--max-count=20";

pub(crate) struct Order<'a> {
    selection: &'a Selection,
    changes: Vec<Change>,
    times: times::Times,
}

impl<'a> Order<'a> {
    pub(crate) fn new(home: &Home, selection: &'a Selection) -> Result<Self, times::Error> {
        let names: Vec<&str> = selection.table.0.keys().map(String::as_str).collect();
        let commands = [&["diff", "HEAD"][..], &["log", "--format=", RECENT_COMMITS]];
        let commands = commands.into_iter().filter(|_| selection.deadline.is_some());
        let changes = commands.filter_map(|command| Change::from_git(command, &names));
        Ok(Self { selection, changes: changes.collect(), times: times::read(home)? })
    }

    pub(crate) fn sort<T>(&self, items: &mut [T], name: impl Fn(&T) -> String) {
        items.sort_by_cached_key(|item| {
            let name = name(item);
            let concern = self.changes.iter().map(|change| change.concern(&name)).max();
            let recorded =
                self.selection.table.find(&name).map(|(_, row)| Duration::from_secs(row.seconds));
            let time = recorded.or_else(|| self.times.get(&name).copied());
            Reverse((concern, time.unwrap_or(Duration::MAX)))
        });
    }
}
