//! Test fixtures: the entries of one schedule.

use std::collections::BTreeSet;

use super::{Chains, Entry, EntryKind, Timeline, Window, series};
use crate::backup::{BackupName, ClusterSchedule, Listed};

pub(super) const OWNER: ClusterSchedule<'_> =
    ClusterSchedule { cluster_id: "0123456789abcdef", schedule: "k8s" };

pub(super) fn delta(membership: &str, at_s: i64, from: i64, to: i64) -> Entry {
    let timeline = Timeline { membership: membership.to_owned(), epoch: 0 };
    Entry { at_s, kind: EntryKind::Delta, timeline, from, to }
}

pub(super) fn base(membership: &str, at_s: i64, from: i64, to: i64) -> Entry {
    Entry { kind: EntryKind::Base, ..delta(membership, at_s, from, to) }
}

pub(super) fn listing(entries: &[Entry]) -> Vec<Listed> {
    let file = |entry: &Entry| Listed {
        path: series(OWNER) + &entry.path(),
        size: 0,
        written_s: entry.at_s,
    };
    entries.iter().map(file).collect()
}

/// The snapshot of every marker.
pub(super) fn snapshots(entries: &[Entry]) -> BTreeSet<BackupName> {
    let bases = entries.iter().filter(|entry| entry.kind == EntryKind::Base);
    let snapshot = |base: &Entry| BackupName {
        taken_s: base.at_s,
        cluster_id: OWNER.cluster_id.to_owned(),
        schedule: OWNER.schedule.to_owned(),
    };
    bases.map(snapshot).collect()
}

pub(super) fn windows(entries: &[Entry]) -> Vec<Window> {
    Chains::read(&listing(entries)).windows(&snapshots(entries))
}
