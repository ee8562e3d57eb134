//! What can be restored from the folders of a cluster's name in a store.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    delta::{Chains, Recovery, RecoveryTarget, Unavailable, Window, select},
    name::BackupName,
    retention::{Listed, Rehearsed, complete, rehearsed},
};
use crate::timestamp::rfc3339;

/// The snapshots and deltas of all clusters that have had one name.
#[derive(Clone, Debug)]
pub struct Catalogue {
    /// The listing of the folder of the snapshots.
    pub files: Vec<Listed>,
    /// The listing of the folder of the deltas. `None` if it is unknown.
    pub delta_files: Option<Vec<Listed>>,
    backups: Vec<(BackupName, u64)>,
    snapshots: BTreeSet<BackupName>,
    chains: Chains,
}

/// What a restore returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    pub snapshot: BackupName,
    /// `None` if it is only the snapshot.
    pub recovery: Option<Recovery>,
}

impl Choice {
    /// A name that always leads to this data.
    pub fn name(&self) -> String {
        self.recovery.as_ref().map_or_else(|| self.snapshot.snapshot(), Recovery::name)
    }

    /// When the cluster had this data, in Unix seconds.
    fn at_s(&self) -> i64 {
        self.recovery
            .as_ref()
            .map_or(self.snapshot.taken_s, |found| found.point_s.unwrap_or(found.written_by_s))
    }

    /// The value of `restore.from` that selects it, with the deltas that follow if it has no fixed
    /// target.
    fn source(&self, target: RecoveryTarget) -> String {
        let deltas = if target == RecoveryTarget::Latest && self.recovery.is_some() {
            "@latest"
        } else {
            ""
        };
        self.snapshot.snapshot() + deltas
    }
}

impl Catalogue {
    /// Reads the listings of both folders.
    pub fn new(files: Vec<Listed>, delta_files: Option<Vec<Listed>>) -> Self {
        let backups = complete(&files);
        Self {
            snapshots: backups.iter().map(|(name, _)| name.clone()).collect(),
            backups,
            chains: Chains::read(delta_files.as_deref().unwrap_or_default()),
            files,
            delta_files,
        }
    }

    /// The complete snapshots, oldest first.
    pub fn snapshots(&self) -> &BTreeSet<BackupName> {
        &self.snapshots
    }

    /// The complete snapshots and their sizes, newest first.
    pub fn backups(&self) -> &[(BackupName, u64)] {
        &self.backups
    }

    /// The result of the restore test of each snapshot that has had one.
    pub fn restore_tests(&self) -> BTreeMap<BackupName, Rehearsed> {
        rehearsed(&self.files)
    }

    /// The newest complete snapshot that a schedule has taken of a cluster.
    pub fn newest(&self, id: &str, schedule: &str) -> Option<&BackupName> {
        self.snapshots.iter().rfind(|name| name.cluster_id == id && name.schedule == schedule)
    }

    /// The recovery windows of all these clusters, ordered by their end.
    pub fn windows(&self) -> Vec<Window> {
        self.chains.windows(&self.snapshots)
    }

    /// Chooses among the backups of the cluster `id`. If none leads to the target, exactly one
    /// other cluster must have it.
    pub fn choose(&self, id: &str, target: RecoveryTarget) -> Result<Choice, Unavailable> {
        if let own @ (Ok(_) | Err(Unavailable::Ambiguous(_))) = self.in_cluster(id, target) {
            return own;
        }
        let ids: BTreeSet<&str> =
            self.snapshots.iter().map(|name| name.cluster_id.as_str()).collect();
        let mut found = Vec::new();
        for id in ids {
            match self.in_cluster(id, target) {
                ambiguous @ Err(Unavailable::Ambiguous(_)) => return ambiguous,
                other => found.extend(other),
            }
        }
        found.sort_by_key(|choice| std::cmp::Reverse(choice.at_s()));
        match found.len() {
            0 => Err(select(&self.windows(), target).err().unwrap_or(Unavailable::NoWindow)),
            1 => Ok(found.remove(0)),
            _ => Err(Unavailable::SeveralClusters(
                found.iter().map(|choice| choice.source(target)).collect(),
            )),
        }
    }

    fn in_cluster(&self, id: &str, target: RecoveryTarget) -> Result<Choice, Unavailable> {
        let own = self.snapshots.iter().filter(|name| name.cluster_id == id);
        self.starting_at(&own.cloned().collect(), target)
    }

    /// Like [`Self::choose`], from one of these snapshots.
    pub fn starting_at(
        &self,
        snapshots: &BTreeSet<BackupName>,
        target: RecoveryTarget,
    ) -> Result<Choice, Unavailable> {
        let newest = snapshots.last().ok_or(Unavailable::NoWindow)?;
        let recovery = match select(&self.chains.windows(snapshots), target) {
            found if target == RecoveryTarget::Latest => {
                found.ok().filter(|found| found.point_s >= Some(newest.taken_s))
            }
            found => Some(found?),
        };
        let snapshot = recovery.as_ref().map_or(newest, |found| &found.snapshot).clone();
        Ok(Choice { snapshot, recovery })
    }

    /// When the newest delta of a cluster was saved, if it is later than all that can be restored.
    pub fn unreachable_delta_s(&self, id: &str) -> Option<i64> {
        let reached_s =
            self.in_cluster(id, RecoveryTarget::Latest).map_or(0, |choice| choice.at_s());
        self.chains.newest_delta_s(id).filter(|at_s| *at_s > reached_s)
    }

    /// Sentences for a plan: what the store has of the same cluster beyond a choice.
    pub fn left_out(&self, choice: &Choice) -> Vec<String> {
        let (id, mut sentences) = (&choice.snapshot.cluster_id, Vec::new());
        if self.delta_files.is_none() {
            sentences.push(
                "No deltas are replayed, because the credentials may not list them. That matters \
                 only if a schedule has point_in_time_recovery."
                    .to_owned(),
            );
        }
        if let Ok(latest) = self.in_cluster(id, RecoveryTarget::Latest)
            && latest.name() != choice.name()
            && latest.at_s() >= choice.at_s()
        {
            sentences.push(format!(
                "Later writes are not restored, although the latest recovery point, of {}, has \
                 them: from = \"{}\".",
                rfc3339(latest.at_s() * 1000),
                latest.source(RecoveryTarget::Latest)
            ));
        }
        sentences.extend(self.unreachable_delta_s(id).map(|at_s| {
            format!(
                "Deltas were saved until {}, but no unbroken chain leads to them from this \
                 snapshot.",
                rfc3339(at_s * 1000)
            )
        }));
        sentences
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::delta::{Entry, Kind, Timeline};

    fn name(id: &str, taken_s: i64) -> BackupName {
        BackupName { taken_s, cluster_id: id.to_owned(), schedule: "k8s".to_owned() }
    }

    /// Each cluster has a snapshot at its second, and a delta 10 and 20 seconds later. It writes
    /// one revision per second.
    fn catalogue(clusters: &[(&str, i64)]) -> Catalogue {
        let listed = |path| Listed { path, size: 1, written_s: 0 };
        let (mut files, mut deltas) = (Vec::new(), Vec::new());
        for &(id, start) in clusters {
            files.extend([name(id, start).snapshot(), name(id, start).manifest()].map(listed));
            for (kind, from, to) in
                [(Kind::Base, 0, 0), (Kind::Delta, 0, 10), (Kind::Delta, 10, 20)]
            {
                let timeline = Timeline { membership: id.to_owned(), epoch: 0 };
                let entry =
                    Entry { at_s: start + to, kind, timeline, from: start + from, to: start + to };
                deltas.push(listed(format!("{id}-k8s/{}", entry.path())));
            }
        }
        Catalogue::new(files, Some(deltas))
    }

    #[test]
    fn latest_never_selects_another_cluster_with_the_same_name() {
        let both = catalogue(&[("a", 100), ("b", 200)]);
        assert_eq!(
            both.choose("a", RecoveryTarget::Latest).map(|choice| choice.snapshot),
            Ok(name("a", 100))
        );
        let sources = [name("b", 200), name("a", 100)].map(|name| name.snapshot() + "@latest");
        assert_eq!(
            both.choose("c", RecoveryTarget::Latest),
            Err(Unavailable::SeveralClusters(sources.into()))
        );
        assert!(catalogue(&[("a", 100)]).choose("c", RecoveryTarget::Latest).is_ok());
        assert!(catalogue(&[]).choose("c", RecoveryTarget::Latest).is_err());
    }

    #[test]
    fn a_time_before_a_cluster_is_found_in_the_one_before_it() {
        let both = catalogue(&[("a", 100), ("b", 200)]);
        assert_eq!(
            both.choose("b", RecoveryTarget::Time(115)).map(|choice| choice.name()),
            Ok(name("a", 100).snapshot() + "@110")
        );
        assert!(matches!(
            both.choose("b", RecoveryTarget::Time(150)),
            Err(Unavailable::Outside(_))
        ));
    }

    #[test]
    fn a_bare_snapshot_names_the_point_that_it_leaves_out() {
        let one = catalogue(&[("a", 100)]);
        let left_out = one.left_out(&Choice { snapshot: name("a", 100), recovery: None });
        assert!(left_out[0].ends_with(".db.age@latest\"."), "{left_out:?}");
        assert_eq!(
            one.left_out(&one.choose("a", RecoveryTarget::Latest).expect("a point")),
            [""; 0]
        );
    }
}
