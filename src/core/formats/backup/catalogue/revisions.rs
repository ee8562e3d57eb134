//! Snapshots that are newer than another backup, but have fewer writes.
//!
//! A member is partitioned at revision 100, and the others back up revision 150. `backup --now` on
//! its host then writes the newest snapshot, with revision 100. Hosts cannot read the bucket and
//! names have no revision, so the reader compares the manifests. A snapshot with quorum is never
//! stale: a lower revision then means that the cluster itself was rolled back.

use std::collections::BTreeSet;

use super::Catalogue;
use crate::backup::{
    history::Lineage,
    manifest::Manifest,
    name::{BackupName, FINAL_NAME, SNAPSHOT_NAME},
};

/// What the manifest of a snapshot records about its writes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SnapshotRevision {
    revision: i64,
    may_lack_quorum: bool,
}

impl Catalogue {
    /// The next manifests that must be read before `latest` is chosen. Without an outage, one
    /// manifest is read for each history.
    pub fn unread_manifests(&self, lineage: &Lineage) -> BTreeSet<BackupName> {
        let oldest = self
            .possible_end_times(lineage)
            .into_iter()
            .filter_map(|(history, end_s)| self.snapshots_back_to_quorum(&history, end_s).pop());
        oldest.filter(|name| !self.snapshot_revisions.contains_key(name)).cloned().collect()
    }

    /// Records a manifest, or that it is unreadable.
    pub fn add_manifest(&mut self, name: BackupName, manifest: Option<&Manifest>) {
        // The provider itself takes the backups with these two names, and only with quorum.
        let is_from_timer = ![SNAPSHOT_NAME, FINAL_NAME].contains(&name.schedule.as_str());
        let recorded = manifest.map(|manifest| SnapshotRevision {
            revision: manifest.revision_at_least,
            may_lack_quorum: is_from_timer && manifest.may_lack_quorum(),
        });
        self.snapshot_revisions.insert(name, recorded.unwrap_or_default());
    }

    pub(super) fn may_lack_quorum(&self, name: &BackupName) -> bool {
        self.snapshot_revisions.get(name).is_some_and(|recorded| recorded.may_lack_quorum)
    }

    /// The snapshots of a history before `end_s`, from the newest one back to the first that is not
    /// known to lack quorum.
    fn snapshots_back_to_quorum(&self, history: &str, end_s: i64) -> Vec<&BackupName> {
        let mut found = Vec::new();
        for name in self.snapshots.iter().rev() {
            if name.cluster_id == history && name.taken_s < end_s && !self.is_postdated(name) {
                found.push(name);
                if !self.may_lack_quorum(name) {
                    break;
                }
            }
        }
        found
    }

    /// The snapshots without quorum whose history has a backup with a higher revision.
    pub(super) fn stale_snapshots(&self) -> BTreeSet<&BackupName> {
        let is_stale = |(name, own): &(&BackupName, &SnapshotRevision)| {
            let earlier = self.snapshots_back_to_quorum(&name.cluster_id, name.taken_s);
            let since_s = earlier.last().map_or(0, |oldest| oldest.taken_s);
            let mut windows = self.windows();
            windows.retain(|window| {
                window.cluster_id == name.cluster_id && window.last.at_s >= since_s
            });
            let of_snapshots =
                earlier.iter().filter_map(|name| Some(self.snapshot_revisions.get(name)?.revision));
            let mut revisions = of_snapshots.chain(windows.iter().map(|window| window.last.to));
            revisions.any(|revision| revision > own.revision)
        };
        let doubtful =
            self.snapshot_revisions.iter().filter(|(_, recorded)| recorded.may_lack_quorum);
        doubtful.filter(is_stale).map(|(name, _)| name).collect()
    }
}
