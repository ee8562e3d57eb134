//! The catalogue: what can be restored from the folders of a cluster's name in a store.
//!
//! The newest object is not always the right one. Production, a drill under the same name, and lost
//! hosts that have returned all write to one folder. Restores, `etcd_backups` and the CLI therefore
//! choose through this type, from the same listings.
//!
//! All that one [`ClusterIdentity`] has written is a *history*. The [`Lineage`] of a cluster is its
//! own incarnations and the clusters that it was restored from. A history starts at its marker or
//! its first snapshot, and that ends the earlier ones of its lineage. For example:
//!
//! | Time | Snapshot of | Note |
//! |---|---|---|
//! | 10:00 | `a` | |
//! | 11:00 | `ar2` | `a` was lost, and recovered with a marker |
//! | 12:00 | `a` | A lost host with an old helper has returned |
//! | 13:00 | `d` | A drill |
//!
//! - With the state of `ar2`, `latest` is the snapshot of 11:00 with its deltas. A restore to 10:30
//!   uses the snapshot of 10:00 and the deltas of `a`.
//! - With an outdated state of `a`, `latest` is refused, because a later incarnation has backups.
//! - Without a state, it is refused, because either `ar2` or `d` could be meant.
//! - If the marker of `ar2` is deleted, it is refused too, even without the drill: `a` has written
//!   after `ar2` with no marker to stop it, so that recovery may have been abandoned.
//!
//! A refusal lists the choices, and a snapshot that `restore.from` names is taken from any history.
//! `latest` skips a snapshot without a manifest, one that is dated in the future, and one that was
//! taken without quorum if an earlier backup of its history has a higher revision.

mod histories;
mod remarks;
mod revisions;
mod search;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

pub use self::search::{Search, skip_outside};
use super::{
    delta::{Chains, Recovery, RecoveryTarget, Span, Unavailable, Window, select},
    history::Lineage,
    listed::Listed,
    name::BackupName,
    retention::{RestoreTestResult, complete, rehearsed},
    talos::emptied_cluster,
};
use crate::etcd::identity::{ClusterIdentity, Relation};

/// By how much the clock of a host may be ahead of the store's.
const MAX_SKEW_S: i64 = 3600;

/// The snapshots and deltas of all clusters that have had one name.
#[derive(Clone, Debug, Default)]
pub struct Catalogue {
    /// The listing of the folder of the snapshots.
    pub files: Vec<Listed>,
    /// The listing of the folder of the deltas. `None` if it is unknown.
    pub delta_files: Option<Vec<Listed>>,
    /// Whether that listing omits deltas that a [`Search`] does not need.
    pub skips_deltas: bool,
    /// Set if that listing omits all deltas before this time, in Unix seconds.
    pub deltas_since_s: Option<i64>,
    backups: Vec<(BackupName, u64)>,
    snapshots: BTreeSet<BackupName>,
    chains: Chains,
    /// When the store received each snapshot, if it reports that.
    written_s: BTreeMap<BackupName, i64>,
    /// The histories of recoveries that were given up.
    abandoned: BTreeSet<String>,
    /// The revision and quorum status of each snapshot whose manifest was read.
    snapshot_revisions: BTreeMap<BackupName, revisions::SnapshotRevision>,
}

/// What a restore returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    pub snapshot: BackupName,
    /// `None` if only the snapshot is restored, without deltas.
    pub recovery: Option<Recovery>,
}

impl Choice {
    /// A name that always leads to this data.
    pub fn name(&self) -> String {
        self.recovery.as_ref().map_or_else(|| self.snapshot.snapshot(), Recovery::name)
    }

    /// When the cluster had this data, in Unix seconds.
    pub(super) fn at_s(&self) -> i64 {
        self.recovery
            .as_ref()
            .map_or(self.snapshot.taken_s, |found| found.point_s.unwrap_or(found.written_by_s))
    }

    /// The value of `restore.from` that selects this choice. It includes the deltas that follow if
    /// `target` is `latest`.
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
        let written = |file: &Listed| match BackupName::parse(&file.path)? {
            (name, false) if file.written_s > 0 => Some((name, file.written_s)),
            _ => None,
        };
        let mut catalogue = Self {
            written_s: files.iter().filter_map(written).collect(),
            snapshots: backups.iter().map(|(name, _)| name.clone()).collect(),
            backups,
            files,
            ..Self::default()
        };
        catalogue.set_deltas(delta_files);
        catalogue
    }

    /// Replaces the listing of the folder of the deltas.
    pub fn set_deltas(&mut self, delta_files: Option<Vec<Listed>>) {
        self.chains = Chains::read(delta_files.as_deref().unwrap_or_default());
        self.delta_files = delta_files;
        self.abandoned = self.find_abandoned();
    }

    /// The complete snapshots, oldest first.
    pub fn snapshots(&self) -> &BTreeSet<BackupName> {
        &self.snapshots
    }

    /// When the newest snapshot was taken that is not dated in the future, in Unix seconds.
    pub fn newest_taken_s(&self) -> Option<i64> {
        self.snapshots.iter().rfind(|name| !self.is_postdated(name)).map(|name| name.taken_s)
    }

    /// The complete snapshots and their sizes, newest first.
    pub fn backups(&self) -> &[(BackupName, u64)] {
        &self.backups
    }

    /// The result of the restore test of each snapshot that has had one.
    pub fn restore_tests(&self) -> BTreeMap<BackupName, RestoreTestResult> {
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

    /// When the store received a snapshot, in Unix seconds.
    pub fn written_s(&self, name: &BackupName) -> Option<i64> {
        self.written_s.get(name).copied()
    }

    /// Whether a snapshot is dated well after it was written, so that it would stay the latest. The
    /// reverse is normal in a copied bucket.
    fn is_postdated(&self, name: &BackupName) -> bool {
        self.written_s(name).is_some_and(|written_s| name.taken_s > written_s + MAX_SKEW_S)
    }

    /// Only the snapshots and deltas that lead to the present cluster of a lineage. The result has
    /// no raw listings (`files` and `delta_files`).
    #[must_use]
    pub fn of(&self, lineage: &Lineage) -> Self {
        let ends: BTreeMap<ClusterIdentity<'_>, i64> =
            self.end_times(lineage).into_iter().collect();
        self.filtered(|history, at_s| {
            ends.get(&ClusterIdentity::parse(history)).is_some_and(|end_s| at_s < *end_s)
        })
    }

    /// Whether a choice has only data that leads to the present cluster of a lineage. A named
    /// snapshot, or the only cluster in a folder, may not.
    pub fn is_of(&self, lineage: &Lineage, choice: &Choice) -> bool {
        let own = self.of(lineage);
        let snapshot = BTreeSet::from([choice.snapshot.clone()]);
        own.snapshots.contains(&choice.snapshot)
            && choice.recovery.as_ref().is_none_or(|recovery| {
                own.starting_at(&snapshot, RecoveryTarget::Revision(recovery.revision)).is_ok()
            })
    }

    /// The deltas of a lineage in a period of Unix seconds. `None` if it has no delta at all.
    pub fn span(&self, lineage: &Lineage, period: &RangeInclusive<i64>) -> Option<Span> {
        self.of(lineage).chains.span(period)
    }

    fn filtered(&self, keep: impl Fn(&str, i64) -> bool) -> Self {
        let mut backups = self.backups.clone();
        let stale = self.stale_snapshots();
        backups.retain(|(name, _)| {
            keep(&name.cluster_id, name.taken_s)
                && !self.is_postdated(name)
                && !stale.contains(name)
        });
        Self {
            snapshots: backups.iter().map(|(name, _)| name.clone()).collect(),
            backups,
            chains: self.chains.filtered(keep),
            ..Self::default()
        }
    }

    /// The newest snapshot of any cluster, apart from those that `latest` never selects.
    pub fn newest_current(&self) -> Option<BackupName> {
        let newest = |id| self.of(&Lineage::latest_of(id)).snapshots.pop_last();
        let ids = self.ids();
        let newest = ids.iter().copied().filter_map(newest).max();
        newest.filter(|name| ids.len() == 1 || emptied_cluster(&name.cluster_id).is_none())
    }

    /// The IDs of the clusters that have snapshots. An empty Talos cluster is left out once its
    /// original has a newer backup.
    fn ids(&self) -> BTreeSet<&str> {
        let mut ids = BTreeSet::new();
        let (dated, postdated): (Vec<_>, Vec<_>) =
            self.snapshots.iter().rev().partition(|name| !self.is_postdated(name));
        for id in dated.into_iter().chain(postdated).map(|name| name.cluster_identity().id) {
            if emptied_cluster(id).is_none_or(|original| !ids.contains(original)) {
                ids.insert(id);
            }
        }
        ids
    }

    /// Chooses among the backups of a lineage, unless the state, the markers and the backups
    /// disagree on its current incarnation.
    pub fn choose(&self, lineage: &Lineage, target: RecoveryTarget) -> Result<Choice, Unavailable> {
        let starts = self.start_times();
        let of_each_incarnation = |id: &str| {
            let choices = starts.keys().filter(|history| history.id == id).filter_map(|history| {
                self.filtered(|other, _| ClusterIdentity::parse(other) == *history)
                    .choose_from_all(target)
                    .ok()
            });
            sources(choices.collect(), target)
        };
        let relation = |history: &ClusterIdentity<'_>| history.relative_to(lineage.identity());
        let histories = self.snapshots.iter().map(BackupName::cluster_identity);
        if let Some(found) = histories.filter(|history| relation(history) == Relation::Later).max()
        {
            return Err(Unavailable::LaterIncarnation {
                own: lineage.incarnation,
                found: found.incarnation,
                sources: of_each_incarnation(found.id),
            });
        }
        let choice = self.choose_cluster(lineage, target)?;
        let id = choice.snapshot.cluster_identity().id;
        let is_disputed = |highest: &&ClusterIdentity<'_>| {
            self.abandoned.contains(&highest.to_string())
                && relation(highest) != Relation::Earlier
                && lineage.ancestors.iter().all(|ancestor| ancestor != id)
        };
        match starts.keys().rfind(|history| history.id == id).filter(is_disputed) {
            Some(highest) => Err(Unavailable::Abandoned {
                found: highest.incarnation,
                sources: of_each_incarnation(id),
            }),
            None => Ok(choice),
        }
    }

    /// Chooses among the backups of the lineage. If it has none, as without a state, another
    /// cluster is chosen only if it is the single candidate.
    fn choose_cluster(
        &self,
        lineage: &Lineage,
        target: RecoveryTarget,
    ) -> Result<Choice, Unavailable> {
        let own = self.of(lineage);
        let others = self.ids().into_iter().filter(|id| lineage.ids().all(|own| own != *id));
        let others: Vec<Self> = others.map(|id| self.of(&Lineage::latest_of(id))).collect();
        let mut found: Vec<_> =
            others.iter().filter_map(|other| other.choose_from_all(target).ok()).collect();
        if !own.snapshots.is_empty() {
            let passed_over = self.filtered(|history, _| {
                let history = ClusterIdentity::parse(history);
                lineage.ids().any(|id| id == history.id) && !lineage.includes(history)
            });
            found.extend(passed_over.choose_from_all(target));
            return match own.choose_from_all(target) {
                Err(Unavailable::NoWindow | Unavailable::Outside(_)) if !found.is_empty() => {
                    Err(Unavailable::Unrelated(sources(found, target)))
                }
                result => result,
            };
        }
        // A cluster that existed at the time may be the intended one even if it has no point there.
        let is_candidate = |other: &&Self| match target {
            RecoveryTarget::Time(at_s) => {
                other.snapshots.first().is_some_and(|first| first.taken_s <= at_s)
            }
            _ => !matches!(
                other.choose_from_all(target),
                Err(Unavailable::NoWindow | Unavailable::Outside(_))
            ),
        };
        match others.iter().filter(is_candidate).collect::<Vec<_>>()[..] {
            [only] => only.choose_from_all(target),
            _ if found.is_empty() => {
                Err(select(&self.windows(), target).err().unwrap_or(Unavailable::NoWindow))
            }
            ref several => {
                let source = |other: &&Self| {
                    other
                        .choose_from_all(target)
                        .or_else(|_| other.choose_from_all(RecoveryTarget::Latest))
                        .ok()
                };
                let choices = several.iter().filter_map(source).collect();
                let is_emptied = self.ids().iter().any(|id| emptied_cluster(id).is_some());
                let refusal =
                    if is_emptied { Unavailable::Emptied } else { Unavailable::SeveralClusters };
                Err(refusal(sources(choices, target)))
            }
        }
    }

    fn choose_from_all(&self, target: RecoveryTarget) -> Result<Choice, Unavailable> {
        self.starting_at(&self.snapshots, target)
    }

    /// Like [`Self::choose`], but starts from one of `snapshots`.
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

    /// When the newest delta of a history was saved, if it is later than all that can be restored.
    pub fn unreachable_delta_s(&self, history: &str) -> Option<i64> {
        let latest =
            self.filtered(|other, _| other == history).choose_from_all(RecoveryTarget::Latest);
        let reached_s = latest.map_or(0, |choice| choice.at_s());
        self.chains.newest_delta_s(history).filter(|at_s| *at_s > reached_s)
    }
}

/// The values of `restore.from` that select these choices, newest first.
fn sources(mut choices: Vec<Choice>, target: RecoveryTarget) -> Vec<String> {
    choices.sort_by_key(|choice| std::cmp::Reverse(choice.at_s()));
    choices.iter().map(|choice| choice.source(target)).collect()
}

#[cfg(test)]
mod tests;
