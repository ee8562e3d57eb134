//! Decides which of a cluster's backup files have expired.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    job::Retention,
    listed::Listed,
    name::{BackupName, CLAIMS},
    talos,
    tiers::DAY_S,
};

/// The suffix of a local file that is still being written.
pub const UNFINISHED: &str = ".part";

/// The complete backups and their sizes, newest first. A backup is complete if it has a manifest,
/// which is written after the store confirms the snapshot.
pub fn complete(files: &[Listed]) -> Vec<(BackupName, u64)> {
    let mut parts: BTreeMap<BackupName, (Option<u64>, bool)> = BTreeMap::new();
    for file in files {
        if let Some((name, is_manifest)) = BackupName::parse(&file.path) {
            let part = parts.entry(name).or_default();
            if is_manifest {
                part.1 = true;
            } else {
                part.0 = Some(file.size);
            }
        }
    }
    let complete_backups = parts.into_iter().rev();
    complete_backups
        .filter_map(
            |(name, (size, has_manifest))| if has_manifest { Some((name, size?)) } else { None },
        )
        .collect()
}

/// The result of a backup's last restore test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreTestResult {
    /// It succeeded at this time, in Unix seconds.
    At(i64),
    Failed,
}

/// The restore test result of each complete backup that has one. The newer marker wins.
pub(super) fn rehearsed(files: &[Listed]) -> BTreeMap<BackupName, RestoreTestResult> {
    let written: BTreeMap<&String, i64> =
        files.iter().map(|file| (&file.path, file.written_s)).collect();
    let verdict = |(name, _): (BackupName, u64)| {
        let verdict = match (written.get(&name.rehearsed()), written.get(&name.unrestored())) {
            (None, None) => return None,
            (Some(at_s), failed_s) if Some(at_s) > failed_s => RestoreTestResult::At(*at_s),
            _ => RestoreTestResult::Failed,
        };
        Some((name, verdict))
    };
    complete(files).into_iter().filter_map(verdict).collect()
}

/// The cluster and schedule whose backups are pruned.
#[derive(Clone, Copy, Debug)]
pub struct ClusterSchedule<'a> {
    /// The cluster's UID.
    pub cluster_id: &'a str,
    pub schedule: &'a str,
}

impl ClusterSchedule<'_> {
    fn has(self, name: &BackupName) -> bool {
        name.cluster_id == self.cluster_id && name.schedule == self.schedule
    }

    fn has_claimed(self, path: &str) -> bool {
        let claim = path.strip_prefix(CLAIMS).and_then(|claim| claim.split_once('-'));
        let own = format!("{}-{}", self.cluster_id, self.schedule);
        claim.is_some_and(|(_, rest)| rest.split('.').next() == Some(own.as_str()))
    }
}

/// The complete backups of one schedule, newest first.
fn owned(files: &[Listed], owner: ClusterSchedule<'_>) -> Vec<BackupName> {
    let names = complete(files).into_iter().map(|(name, _)| name);
    names.filter(|name| owner.has(name)).collect()
}

/// The complete backups of one schedule that any rule keeps. The newest one is always among them.
pub fn retained(
    files: &[Listed],
    owner: ClusterSchedule<'_>,
    now_s: i64,
    retention: &Retention,
) -> BTreeSet<BackupName> {
    let backups = owned(files, owner);
    let rehearsed = rehearsed(files);
    // Backups from a host whose clock is ahead must not use up the periods of a tier.
    let past = &backups[backups.partition_point(|name| name.taken_s > now_s)..];
    let has_failed = |name: &BackupName| rehearsed.get(name) == Some(&RestoreTestResult::Failed);
    let mut kept = retention.tiers.select(past, has_failed);
    let oldest_s = now_s - i64::from(retention.days) * DAY_S;
    kept.extend(backups.iter().filter(|name| name.taken_s >= oldest_s));
    kept.extend(backups.iter().take(retention.keep_last.max(1)));
    kept.extend(last_passed(&backups, &rehearsed));
    kept.into_iter().cloned().collect()
}

/// The newest backup that passed a restore test. It always stays: all later ones may be unusable.
fn last_passed<'a>(
    backups: &'a [BackupName],
    rehearsed: &BTreeMap<BackupName, RestoreTestResult>,
) -> Option<&'a BackupName> {
    backups.iter().find(|name| matches!(rehearsed.get(*name), Some(RestoreTestResult::At(_))))
}

/// The oldest backups of one schedule that together have at least `bytes`. `None` if those that may
/// be deleted have less.
pub fn to_make_room(
    files: &[Listed],
    owner: ClusterSchedule<'_>,
    keep_last: usize,
    bytes: u64,
) -> Option<Vec<BackupName>> {
    let sizes: BTreeMap<BackupName, u64> = complete(files).into_iter().collect();
    let backups = owned(files, owner);
    let passed = last_passed(&backups, &rehearsed(files));
    let (mut chosen, mut freed) = (Vec::new(), 0);
    for name in backups.iter().skip(keep_last.max(1)).rev().filter(|name| Some(*name) != passed) {
        if freed >= bytes {
            break;
        }
        freed += sizes[name];
        chosen.push(name.clone());
    }
    (freed >= bytes).then_some(chosen)
}

/// Whether the schedule has a backup from before `at_s`.
pub fn has_backup_before(files: &[Listed], owner: ClusterSchedule<'_>, at_s: i64) -> bool {
    owned(files, owner).iter().any(|name| name.taken_s < at_s)
}

/// The files of one schedule that can be deleted. Files of other owners are ignored.
pub fn expired(
    files: &[Listed],
    owner: ClusterSchedule<'_>,
    now_s: i64,
    retention: &Retention,
) -> Vec<String> {
    let complete_backups: BTreeSet<BackupName> = owned(files, owner).into_iter().collect();
    let kept = retained(files, owner, now_s, retention);
    let markers: BTreeMap<String, &BackupName> = complete_backups
        .iter()
        .flat_map(|name| [(name.rehearsed(), name), (name.unrestored(), name)])
        .collect();
    let is_expired = |file: &&Listed| {
        let path = file.path.strip_suffix(UNFINISHED).unwrap_or(&file.path);
        if let Some(name) = markers.get(path) {
            return !kept.contains(*name);
        }
        match BackupName::parse(path) {
            Some((name, _)) if !owner.has(&name) || kept.contains(&name) => false,
            Some((name, _)) if complete_backups.contains(&name) => true,
            // Left by an interrupted run. A run in progress is less than a day old.
            Some(_) => file.written_s < now_s - DAY_S,
            None => owner.has_claimed(path) && file.written_s < now_s - DAY_S,
        }
    };
    let expired = files.iter().filter(is_expired);
    let records = talos::outdated_records(files, owner.cluster_id);
    expired.map(|file| file.path.clone()).chain(records).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::Tiers;

    const OURS: ClusterSchedule<'_> =
        ClusterSchedule { cluster_id: "0123456789abcdef", schedule: "k8s" };
    const THEIRS: [ClusterSchedule<'_>; 2] = [
        ClusterSchedule { cluster_id: "fedcba9876543210", schedule: "k8s" },
        ClusterSchedule { cluster_id: "0123456789abcdef", schedule: "k8s-monthly" },
    ];
    const NOW: i64 = 1_797_845_400;

    fn keep(days: u32, keep_last: usize) -> Retention {
        Retention { days, keep_last, tiers: Tiers::default(), deletes_versions: false }
    }

    fn file(path: String, age_days: i64) -> Listed {
        Listed { path, size: 10, written_s: NOW - age_days * DAY_S }
    }

    /// The files of a backup taken `age_days` ago.
    fn backup(owner: ClusterSchedule<'_>, age_days: i64) -> [Listed; 2] {
        let name = BackupName {
            taken_s: NOW - age_days * DAY_S,
            cluster_id: owner.cluster_id.to_owned(),
            schedule: owner.schedule.to_owned(),
        };
        [name.snapshot(), name.manifest()].map(|path| file(path, age_days))
    }

    fn ages(paths: &[String]) -> Vec<i64> {
        let names = paths.iter().filter_map(|path| BackupName::parse(path));
        names.map(|(name, _)| (NOW - name.taken_s) / DAY_S).collect()
    }

    #[test]
    fn deletes_old_backups_but_keeps_the_newest() {
        let files: Vec<Listed> =
            [200, 150, 120, 30].into_iter().flat_map(|age| backup(OURS, age)).collect();
        let deleted = |days, keep_last| {
            let retention = keep(days, keep_last);
            ages(&expired(&files, OURS, NOW, &retention))
        };
        assert_eq!(deleted(90, 0), [200, 200, 150, 150, 120, 120]);
        assert_eq!(deleted(90, 3), [200, 200]);
        assert_eq!(deleted(1, 0), [200, 200, 150, 150, 120, 120], "the newest backup is kept");
    }

    #[test]
    fn tiers_keep_backups_in_addition_to_the_other_rules() {
        // Two are dated in the future. The last four are in different months.
        let files: Vec<Listed> = [-90, -60, 0, 1, 3, 40, 80, 120]
            .into_iter()
            .flat_map(|age| backup(OURS, age))
            .collect();
        let mut retention = keep(1, 1);
        retention.tiers.monthly = 3;
        let deleted = expired(&files, OURS, NOW, &retention);
        assert_eq!(ages(&deleted), [3, 3, 120, 120]);
    }

    #[test]
    fn ignores_other_clusters_and_schedules() {
        let claim = |owner: ClusterSchedule<'_>| {
            format!("{CLAIMS}1-{}-{}.1", owner.cluster_id, owner.schedule)
        };
        let mut files = Vec::from(backup(OURS, 1));
        for owner in THEIRS {
            files.extend(backup(owner, 400));
            files.push(file(claim(owner), 400));
        }
        let retention = keep(1, 1);
        assert_eq!(expired(&files, OURS, NOW, &retention), Vec::<String>::new());
    }

    #[test]
    fn no_set_of_secrets_expires() {
        let mut files = Vec::from(backup(OURS, 1));
        let set = |age_days| crate::backup::secrets_path(NOW - age_days * DAY_S, b"secrets");
        files.extend([400, 300].map(|age_days| file(set(age_days), age_days)));
        assert_eq!(expired(&files, OURS, NOW, &keep(1, 1)), Vec::<String>::new());
    }

    #[test]
    fn the_oldest_backups_make_room_if_that_is_enough() {
        let name = |taken_s, schedule: &str| BackupName {
            taken_s,
            cluster_id: "0123456789abcdef".to_owned(),
            schedule: schedule.to_owned(),
        };
        let names = (1..=6).map(|taken_s| name(taken_s, "own")).chain([name(0, "other")]);
        let paths = names.flat_map(|name| [name.snapshot(), name.manifest()]);
        let paths = paths.chain([name(2, "own").rehearsed()]);
        let files: Vec<_> = paths.map(|path| Listed { path, size: 100, written_s: 0 }).collect();
        let owner = ClusterSchedule { cluster_id: "0123456789abcdef", schedule: "own" };
        let deleted = |bytes| {
            let names = to_make_room(&files, owner, 2, bytes)?;
            Some(names.iter().map(|name| name.taken_s).collect::<Vec<_>>())
        };
        assert_eq!(deleted(0), Some(vec![]));
        assert_eq!(deleted(101), Some(vec![1, 3]));
        assert_eq!(deleted(300), Some(vec![1, 3, 4]));
        assert_eq!(deleted(301), None);
        assert!(has_backup_before(&files, owner, 2) && !has_backup_before(&files, owner, 1));
    }

    #[test]
    fn a_snapshot_without_a_manifest_is_incomplete() {
        let [interrupted, _] = backup(OURS, 2);
        let [in_progress, _] = backup(OURS, 0);
        let claim = file(format!("{CLAIMS}1-{}-{}.1", OURS.cluster_id, OURS.schedule), 2);
        let mut files = vec![interrupted.clone(), in_progress, claim.clone()];
        files.extend(backup(OURS, 100));
        let found: Vec<i64> =
            complete(&files).iter().map(|(name, _)| (NOW - name.taken_s) / DAY_S).collect();
        assert_eq!(found, [100]);
        let retention = keep(90, 1);
        assert_eq!(expired(&files, OURS, NOW, &retention), [interrupted.path, claim.path]);
    }

    #[test]
    fn keeps_the_newest_backup_that_passed_a_restore_test() {
        let mut files: Vec<Listed> =
            [200, 150, 120, 30].into_iter().flat_map(|age| backup(OURS, age)).collect();
        let names = complete(&files);
        files.extend(names[1..].iter().map(|(name, _)| file(name.rehearsed(), 110)));
        files.push(file(names[1].0.unrestored(), 100));
        let deleted = expired(&files, OURS, NOW, &keep(90, 1));
        assert_eq!(ages(&deleted), [200, 200, 120, 120]);
        assert!(deleted.contains(&names[1].0.unrestored()));
    }
}
