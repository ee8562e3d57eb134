//! The deltas that hold the changes of a period, and what they lack.

use std::{collections::BTreeMap, ops::RangeInclusive};

use super::{
    entry::{Entry, EntryKind, series},
    window::{Chains, chains},
};
use crate::backup::retention::ClusterSchedule;

/// A revision, and a time by which it was written, in Unix seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    pub revision: i64,
    pub at_s: i64,
}

/// The changes between two points are in no delta.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    pub after: Point,
    pub until: Point,
}

/// A delta with changes that no earlier one has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unread {
    /// Its subfolder.
    pub series: String,
    pub entry: Entry,
    /// The last revision that earlier deltas have, or that precedes this one.
    pub after: i64,
}

/// What the deltas know about a period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// Oldest first.
    pub deltas: Vec<Unread>,
    /// The gaps that overlap the period.
    pub gaps: Vec<Gap>,
    /// Where the oldest delta starts, if that is not before the period.
    pub late_start: Option<Point>,
    /// Where the newest delta ends, even if that is outside the period.
    pub end: Point,
}

impl Chains {
    /// The deltas that may have changes of a period in Unix seconds. `None` if there is no delta.
    pub(in crate::backup) fn span(&self, period: &RangeInclusive<i64>) -> Option<Span> {
        let mut folders = BTreeMap::new();
        for ((cluster_id, schedule), entries) in &self.series {
            let deltas = entries.iter().filter(|entry| entry.kind == EntryKind::Delta);
            folders.extend(deltas.map(|delta| (delta, ClusterSchedule { cluster_id, schedule })));
        }
        let mut chains = chains(folders.keys().copied().collect());
        chains.sort_by_key(|chain| chain.first().map(|first| first.at_s));
        let first = chains.first()?.first()?;
        let start = Point { revision: first.from, at_s: first.at_s };
        let mut span = Span {
            deltas: Vec::new(),
            gaps: Vec::new(),
            late_start: (start.at_s > *period.start()).then_some(start),
            end: start,
        };
        for (index, chain) in chains.iter().enumerate() {
            // If earlier voters return, their chain continues over the time in between.
            let is_known =
                |entry: &Entry| entry.at_s <= span.end.at_s && entry.to <= span.end.revision;
            if index > 0 && chain.iter().all(is_known) {
                continue;
            }
            let resumed = Point { revision: chain[0].from, at_s: chain[0].at_s };
            let overlaps = span.end.at_s <= *period.end() && resumed.at_s >= *period.start();
            if resumed.revision != span.end.revision && overlaps {
                span.gaps.push(Gap { after: span.end, until: resumed });
            }
            span.end.revision = resumed.revision;
            for entry in chain {
                // Its changes were written after the previous delta.
                let overlaps = span.end.at_s <= *period.end() && entry.at_s >= *period.start();
                let after = span.end.revision;
                if entry.to > after && overlaps {
                    let series = series(folders[entry]);
                    span.deltas.push(Unread { series, entry: entry.clone(), after });
                }
                span.end =
                    Point { revision: after.max(entry.to), at_s: span.end.at_s.max(entry.at_s) };
            }
        }
        Some(span)
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::fixture::{base, delta, listing},
        *,
    };

    fn span(period: RangeInclusive<i64>) -> Span {
        let entries = [
            base("a", 0, 10, 10),
            delta("a", 60, 10, 20),
            // Two hosts have saved overlapping deltas, and the cluster was idle afterwards.
            delta("a", 120, 20, 30),
            delta("a", 125, 20, 33),
            delta("a", 180, 33, 33),
            // Other voters, without a lost revision.
            delta("b", 240, 33, 40),
            delta("b", 600, 70, 80),
        ];
        Chains::read(&listing(&entries)).span(&period).expect("deltas")
    }

    fn revisions(span: &Span) -> Vec<(i64, i64)> {
        span.deltas.iter().map(|delta| (delta.after, delta.entry.to)).collect()
    }

    #[test]
    fn each_revision_is_read_once_and_a_gap_is_named() {
        let all = span(0..=1000);
        assert_eq!(revisions(&all), [(10, 20), (20, 30), (30, 33), (33, 40), (70, 80)]);
        let after = Point { revision: 40, at_s: 240 };
        assert_eq!(all.gaps, [Gap { after, until: Point { revision: 70, at_s: 600 } }]);
        assert_eq!(all.late_start, Some(Point { revision: 10, at_s: 60 }));
    }

    #[test]
    fn a_voter_that_was_added_and_removed_leaves_no_gap() {
        let entries =
            [delta("a", 60, 10, 100), delta("b", 120, 100, 150), delta("a", 180, 100, 200)];
        let all = Chains::read(&listing(&entries)).span(&(0..=1000)).expect("deltas");
        assert_eq!(revisions(&all), [(10, 100), (100, 200)]);
        assert_eq!((all.gaps.len(), all.end.revision), (0, 200));
    }

    #[test]
    fn a_period_has_the_delta_that_ends_after_it_and_knows_the_end_of_all() {
        let part = span(70..=100);
        assert_eq!(revisions(&part), [(20, 30)]);
        assert_eq!((part.gaps.len(), part.late_start), (0, None));
        assert_eq!(span(300..=400).gaps.len(), 1);
        let late = span(5000..=6000);
        assert_eq!((revisions(&late), late.end), (vec![], Point { revision: 80, at_s: 600 }));
        assert_eq!(Chains::default().span(&(0..=1)), None);
    }
}
