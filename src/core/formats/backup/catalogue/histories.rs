//! The order of the histories in a folder (ADR 42).
//!
//! Timers decide by the markers alone whether they may write, so readers must not follow a history
//! that the timers have left. For example, `a` is recovered as `ar2`, its hosts return, and the
//! operator deletes the marker of `ar2`. Once `a` writes again, `ar2` counts as abandoned. A
//! missing marker alone means nothing, because a copy of the folder may lack it.

use std::collections::{BTreeMap, BTreeSet};

use super::Catalogue;
use crate::{
    backup::{
        access::RecordName,
        history::{Fence, Lineage},
    },
    etcd::identity::{ClusterIdentity, Relation},
};

impl Catalogue {
    /// When each history last wrote a snapshot, a delta or its users.
    fn last_writes(&self) -> BTreeMap<String, i64> {
        let snapshots = self.snapshots.iter().filter(|name| !self.is_postdated(name));
        let snapshots = snapshots.map(|name| (name.cluster_id.clone(), name.taken_s));
        let records = self.files.iter().filter_map(|file| RecordName::parse(&file.path));
        let records = records.map(|name| (name.cluster_identity().to_string(), name.at_s));
        let mut writes = BTreeMap::new();
        for (history, at_s) in snapshots.chain(records) {
            let newest_delta_s =
                |history: &String| self.chains.newest_delta_s(history).unwrap_or(0);
            let last_s = writes.entry(history).or_insert_with_key(newest_delta_s);
            *last_s = at_s.max(*last_s);
        }
        writes
    }

    /// The histories that an earlier incarnation has outlived, with no marker to stop it.
    pub(super) fn find_abandoned(&self) -> BTreeSet<String> {
        let marked: Vec<_> =
            self.files.iter().filter_map(|file| ClusterIdentity::of_marker(&file.path)).collect();
        let writes = self.last_writes();
        let is_abandoned = |(history, last_s): &(&String, &i64)| {
            let history = ClusterIdentity::parse(history);
            let outliving = writes.iter().filter(|(_, other_s)| other_s > last_s);
            outliving.map(|(other, _)| ClusterIdentity::parse(other)).any(|other| {
                let until_then = marked.iter().copied().filter(|marked| *marked <= history);
                other.relative_to(history) == Relation::Earlier
                    && !matches!(other.fence_among(until_then), Fence::Superseded(_))
            })
        };
        writes.iter().filter(is_abandoned).map(|(history, _)| history.clone()).collect()
    }

    /// Whether a history was abandoned, and `lineage` does not name it.
    pub fn is_abandoned(&self, history: ClusterIdentity<'_>, lineage: &Lineage) -> bool {
        let name = history.to_string();
        self.abandoned.contains(&name)
            && history != lineage.identity()
            && lineage.source != Some(name)
    }

    /// When each history started: at its marker or its oldest snapshot, whichever is earlier.
    pub(super) fn start_times(&self) -> BTreeMap<ClusterIdentity<'_>, i64> {
        let markers = self.files.iter().filter_map(|file| {
            Some((
                ClusterIdentity::of_marker(&file.path)?,
                Some(file.written_s).filter(|at_s| *at_s > 0),
            ))
        });
        let snapshots =
            self.snapshots.iter().map(|name| (name.cluster_identity(), Some(name.taken_s)));
        let mut starts = BTreeMap::new();
        for (history, at_s) in markers.chain(snapshots) {
            let earliest_s = starts.entry(history).or_insert(i64::MAX);
            *earliest_s = at_s.unwrap_or(i64::MAX).min(*earliest_s);
        }
        starts
    }

    /// The highest incarnation of a cluster that has left anything in the folder.
    pub fn incarnation(&self, id: &str) -> u32 {
        let writes = self.last_writes();
        let written = writes.keys().map(|history| ClusterIdentity::parse(history));
        let histories =
            self.start_times().into_keys().chain(written).filter(|history| history.id == id);
        histories.map(|history| history.incarnation).max().unwrap_or(1)
    }

    /// Pairs each history with every end time that a choice or one of its alternatives may apply to
    /// it.
    pub(super) fn possible_end_times(&self, lineage: &Lineage) -> BTreeSet<(String, i64)> {
        let others = self.ids().into_iter().flat_map(|id| self.end_times(&Lineage::latest_of(id)));
        let whole = self.start_times().into_keys().map(|history| (history, i64::MAX));
        let all = self.end_times(lineage).into_iter().chain(others).chain(whole);
        all.map(|(history, end_s)| (history.to_string(), end_s)).collect()
    }

    /// The histories of a lineage, latest first, each with the time at which the next one started.
    /// Any later backup of a history was written by a superseded cluster.
    pub(super) fn end_times(&self, lineage: &Lineage) -> Vec<(ClusterIdentity<'_>, i64)> {
        let starts = self.start_times();
        let mut histories = Vec::new();
        let mut end_s = i64::MAX;
        let kept = starts.keys().copied().filter(|history| !self.is_abandoned(*history, lineage));
        for history in lineage.order(kept) {
            histories.push((history, end_s));
            end_s = end_s.min(starts[&history]);
        }
        histories
    }
}
