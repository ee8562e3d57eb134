//! Decides which deltas have expired, and which snapshots the others need.

use std::collections::BTreeSet;

use super::{
    entry::{Entry, series},
    window::Chains,
};
use crate::backup::{listed::Listed, name::BackupName, retention::ClusterSchedule};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expiry {
    /// The files that can be deleted from the folder of deltas.
    pub expired: Vec<String>,
    /// The snapshots that must be kept, whatever their own retention is.
    pub needed: BTreeSet<BackupName>,
}

/// Keeps everything that the recovery points of one schedule since `oldest_s` need. The newest
/// window is kept regardless of age. `files` is a listing of the folder of deltas.
pub fn expiry(
    files: &[Listed],
    owner: ClusterSchedule<'_>,
    snapshots: &BTreeSet<BackupName>,
    oldest_s: i64,
) -> Expiry {
    let series = series(owner);
    let mut windows = Chains::read(files).windows(snapshots);
    windows.retain(|window| {
        window.cluster_id == owner.cluster_id && window.schedule == owner.schedule
    });
    let mut kept = BTreeSet::new();
    let mut needed = BTreeSet::new();
    for (index, window) in windows.iter().enumerate() {
        if window.last.at_s < oldest_s && index + 1 < windows.len() {
            continue;
        }
        // The point that a restore to `oldest_s` selects, and the snapshot that it starts from.
        let point = window.points().filter(|point| point.at_s <= oldest_s).max();
        let point = point.unwrap_or(&window.first);
        let Some(start) = window.base_for(point.to, point.at_s) else {
            continue;
        };
        for base in window.bases.iter().filter(|base| base.at_s >= start.at_s) {
            kept.insert(base);
            needed.insert(window.snapshot(base));
        }
        let is_later = |delta: &&Entry| delta.to > start.from || delta.at_s >= point.at_s;
        kept.extend(window.deltas.iter().filter(is_later));
    }
    let is_expired = |file: &&Listed| {
        let entry = file.path.strip_prefix(&series).and_then(Entry::for_object);
        entry.is_some_and(|entry| entry.at_s < oldest_s && !kept.contains(&entry))
    };
    let expired = files.iter().filter(is_expired);
    Expiry { expired: expired.map(|file| file.path.clone()).collect(), needed }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            fixture::{OWNER, base, delta, listing, snapshots},
            recovery::{RecoveryTarget, select},
        },
        *,
    };

    /// Three timelines with busy and idle stretches, and a snapshot after every fourth delta.
    fn history() -> Vec<Entry> {
        let (mut entries, mut revision) = (Vec::new(), 1);
        for minute in 0..36 {
            let (timeline, at_s) =
                (["a", "b", "c"][minute / 12], 60 * i64::try_from(minute).expect("small"));
            let next = revision + [0, 0, 5, 1, 0, 0, 0][minute % 7];
            if minute % 4 == 0 {
                entries.push(base(timeline, at_s - 1, revision, next));
            }
            entries.push(delta(timeline, at_s, revision, next));
            revision = next;
        }
        entries
    }

    #[test]
    fn every_point_that_is_kept_can_still_be_restored() {
        let entries = history();
        let (all, snapshots) = (listing(&entries), snapshots(&entries));
        let before = Chains::read(&all).windows(&snapshots);
        let (mut files, mut left) = (all, snapshots);
        for oldest_s in (0..=2100).step_by(20) {
            let Expiry { expired, needed } = expiry(&files, OWNER, &left, oldest_s);
            files.retain(|file| !expired.contains(&file.path));
            left = needed;
            let after = Chains::read(&files).windows(&left);
            for at_s in (oldest_s..=2100).step_by(20) {
                let revision = |windows| {
                    select(windows, RecoveryTarget::Time(at_s)).ok().map(|found| found.revision)
                };
                assert_eq!(revision(&after), revision(&before), "{oldest_s} {at_s}");
            }
        }
        assert_eq!((files.len(), left.len()), (2, 1), "{files:#?}");
    }

    #[test]
    fn keeps_the_newest_window_and_the_files_of_other_schedules() {
        let entries = [base("a", 0, 1, 1), delta("a", 60, 1, 5), delta("b", 30, 7, 9)];
        let mut files = listing(&entries);
        let orphan = files[2].path.clone();
        let manifest = orphan.replace(".age", ".json");
        for path in [orphan.replace("-k8s/", "-k8s-2/"), manifest.clone()] {
            files.push(Listed { path, size: 0, written_s: 0 });
        }
        let found = expiry(&files, OWNER, &snapshots(&entries), 1_000_000);
        assert_eq!(found.expired, [orphan, manifest]);
        assert_eq!(found.needed, snapshots(&entries));
    }
}
