//! Recovery windows: unbroken chains of deltas, with the snapshots that they can be applied to.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::{Entry, EntryKind, Timeline};
use crate::backup::{listed::Listed, name::BackupName, retention::ClusterSchedule};

/// The listing of a cluster's folder of deltas.
#[derive(Clone, Debug, Default)]
pub struct Chains {
    /// By cluster UID and schedule.
    pub(super) series: BTreeMap<(String, String), Vec<Entry>>,
}

/// A span of one timeline in which every revision can be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Window {
    /// The cluster's [`ClusterIdentity`](crate::backup::ClusterIdentity).
    pub cluster_id: String,
    pub schedule: String,
    /// Oldest first, and not empty.
    pub(super) bases: Vec<Entry>,
    /// Ordered by revision, without a gap. They overlap if two hosts saved the same changes.
    pub(super) deltas: Vec<Entry>,
    /// The oldest recovery point.
    pub first: Entry,
    /// The newest recovery point.
    pub last: Entry,
    /// The lowest revision that can be restored.
    pub first_revision: i64,
}

impl Chains {
    /// Reads a listing whose paths start with their [`series`](super::series).
    pub fn read(files: &[Listed]) -> Self {
        let mut saved = Self::default();
        let parse = |path: &str| {
            let (series, name) = path.split_once('/')?;
            let (cluster_id, schedule) = series.split_once('-')?;
            Some(((cluster_id.to_owned(), schedule.to_owned()), Entry::parse(name)?))
        };
        for (owner, entry) in files.iter().filter_map(|file| parse(&file.path)) {
            saved.series.entry(owner).or_default().push(entry);
        }
        saved
    }

    /// The entries for which `keep` holds. It receives their history and their time.
    pub(in crate::backup) fn filtered(&self, keep: impl Fn(&str, i64) -> bool) -> Self {
        let mut series = self.series.clone();
        for ((history, _), entries) in &mut series {
            entries.retain(|entry| keep(history, entry.at_s));
        }
        Self { series }
    }

    /// Whether deltas were being saved when this snapshot was taken.
    pub fn has_base(&self, snapshot: &BackupName) -> bool {
        let owner = (snapshot.cluster_id.clone(), snapshot.schedule.clone());
        let mut entries = self.series.get(&owner).into_iter().flatten();
        entries.any(|entry| entry.kind == EntryKind::Base && entry.at_s == snapshot.taken_s)
    }

    /// Whether the revision has decreased under one of these memberships.
    pub(in crate::backup) fn has_rollback(&self) -> bool {
        self.series.values().flatten().any(|entry| entry.timeline.epoch > 0)
    }

    /// When the newest delta of a cluster was saved, whether or not it can be restored.
    pub fn newest_delta_s(&self, cluster_id: &str) -> Option<i64> {
        let own = self.series.iter().filter(|((id, _), _)| id == cluster_id);
        let entries = own.flat_map(|(_, entries)| entries);
        let deltas = entries.filter(|entry| entry.kind == EntryKind::Delta);
        deltas.map(|delta| delta.at_s).max()
    }

    /// The windows that start at one of `snapshots`, ordered by their end.
    pub fn windows(&self, snapshots: &BTreeSet<BackupName>) -> Vec<Window> {
        let mut windows = Vec::new();
        for ((cluster_id, schedule), entries) in &self.series {
            let owner = ClusterSchedule { cluster_id, schedule };
            let (bases, deltas): (Vec<&Entry>, Vec<&Entry>) =
                entries.iter().partition(|entry| entry.kind == EntryKind::Base);
            let exists = |base: &&Entry| snapshots.contains(&snapshot(owner, base));
            let bases: Vec<&Entry> = bases.into_iter().filter(exists).collect();
            let chains = chains(deltas).into_iter();
            windows.extend(chains.filter_map(|chain| Window::new(owner, &bases, chain)));
        }
        windows.sort_by_key(|window| window.last.at_s);
        windows
    }
}

fn snapshot(owner: ClusterSchedule<'_>, base: &Entry) -> BackupName {
    BackupName {
        taken_s: base.at_s,
        cluster_id: owner.cluster_id.to_owned(),
        schedule: owner.schedule.to_owned(),
    }
}

/// Splits deltas wherever the timeline changes or a revision is missing.
pub(super) fn chains(mut deltas: Vec<&Entry>) -> Vec<Vec<Entry>> {
    deltas.sort_by_key(|&delta| (&delta.timeline, delta.from, delta.to, delta.at_s));
    let mut chains = Vec::new();
    let mut chain = Vec::new();
    let mut end: Option<(&Timeline, i64)> = None;
    for delta in deltas {
        let reached =
            end.filter(|(timeline, to)| **timeline == delta.timeline && delta.from <= *to);
        if reached.is_none() && !chain.is_empty() {
            chains.push(std::mem::take(&mut chain));
        }
        end = Some((&delta.timeline, reached.map_or(delta.to, |(_, to)| to.max(delta.to))));
        chain.push(delta.clone());
    }
    chains.push(chain);
    chains
}

impl Window {
    fn new(owner: ClusterSchedule<'_>, bases: &[&Entry], deltas: Vec<Entry>) -> Option<Self> {
        let start = deltas.first()?;
        let last = deltas.iter().max_by_key(|delta| (delta.to, delta.at_s))?;
        let fits = |base: &&Entry| {
            base.timeline == start.timeline && start.from <= base.from && base.to <= last.to
        };
        let mut bases: Vec<Entry> = bases.iter().copied().filter(fits).cloned().collect();
        bases.sort();
        let first_revision = bases.iter().map(|base| base.to).min()?;
        let points = deltas.iter().filter(|delta| delta.to >= first_revision);
        Some(Self {
            cluster_id: owner.cluster_id.to_owned(),
            schedule: owner.schedule.to_owned(),
            first: points.min()?.clone(),
            last: last.clone(),
            first_revision,
            bases,
            deltas,
        })
    }

    pub(super) fn owner(&self) -> ClusterSchedule<'_> {
        ClusterSchedule { cluster_id: &self.cluster_id, schedule: &self.schedule }
    }

    pub(super) fn snapshot(&self, base: &Entry) -> BackupName {
        snapshot(self.owner(), base)
    }

    /// Whether `revision` has the same meaning in a later window. New settings and a new member
    /// start a timeline too, at the revision at which the previous one ends.
    pub(super) fn agrees_with(&self, later: &Self, revision: i64) -> bool {
        let is_continued = self.cluster_id == later.cluster_id
            && self.last.to == revision
            && later.deltas[0].from == revision;
        self.last.timeline == later.last.timeline || is_continued
    }

    /// The deltas whose last revision can be restored.
    pub(super) fn points(&self) -> impl Iterator<Item = &Entry> {
        self.deltas.iter().filter(|delta| delta.to >= self.first_revision)
    }

    /// The snapshot that a restore to `revision` starts from, and that retention must therefore
    /// keep: the newest one up to `at_s` that is not past the revision, or else the first such one
    /// after `at_s`.
    pub(super) fn base_for(&self, revision: i64, at_s: i64) -> Option<&Entry> {
        let usable = || self.bases.iter().filter(|base| base.to <= revision);
        // A later snapshot of an idle cluster would do too, but must not change a plan that is
        // being applied.
        let earlier = usable().rfind(|base| base.at_s <= at_s);
        earlier.or_else(|| usable().next())
    }

    /// The newest snapshot after which something has changed, for a test that must replay a delta.
    pub fn last_changed_snapshot(&self) -> Option<BackupName> {
        let base = self.bases.iter().rfind(|base| base.to < self.last.to)?;
        Some(self.snapshot(base))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{
        entry::Entry,
        fixture::{base, delta, windows},
    };

    fn spans(entries: &[Entry]) -> Vec<(i64, i64)> {
        let windows = windows(entries).into_iter();
        windows.map(|window| (window.first_revision, window.last.to)).collect()
    }

    #[test]
    fn overlapping_deltas_form_one_window() {
        let entries = [
            base("a", 0, 10, 12),
            delta("a", 60, 10, 40),
            delta("a", 75, 10, 20),
            delta("a", 120, 40, 40),
            delta("a", 180, 40, 50),
        ];
        assert_eq!(spans(&entries), [(12, 50)]);
    }

    #[test]
    fn a_gap_ends_a_window_until_the_next_snapshot() {
        let mut entries =
            vec![base("a", 0, 10, 10), delta("a", 60, 10, 20), delta("a", 180, 21, 40)];
        assert_eq!(spans(&entries), [(10, 20)]);
        entries.push(base("a", 170, 30, 33));
        assert_eq!(spans(&entries), [(10, 20), (33, 40)]);
    }

    #[test]
    fn matching_revisions_do_not_join_two_timelines() {
        let entries = [base("a", 0, 10, 10), delta("a", 60, 10, 20), delta("b", 120, 20, 30)];
        assert_eq!(spans(&entries), [(10, 20)]);
    }
}
