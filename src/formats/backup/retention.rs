//! Which files of a cluster may be deleted.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    job::Retention,
    name::{BackupName, CLAIMS},
};

const DAY_S: i64 = 24 * 3600;

/// What a file in a directory ends with while it is written.
pub const UNFINISHED: &str = ".part";

/// A file below the folder of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Its path below that folder.
    pub path: String,
    /// In bytes.
    pub size: u64,
    /// When it was written, in seconds since 1970, by the clock of the store.
    pub written_s: i64,
}

/// Backups that are whole, the newest first: their manifest was written last, after the store had confirmed them.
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
    let whole = parts.into_iter().rev();
    whole
        .filter_map(|(name, (size, has_manifest))| Some((name, size.filter(|_| has_manifest)?)))
        .collect()
}

/// How the last rehearsal of a backup went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rehearsed {
    /// It was restored then, in seconds since 1970.
    At(i64),
    /// It could not be restored.
    Failed,
}

/// The whole backups that were rehearsed, by the newer of the notes beside each.
pub fn rehearsed(files: &[Listed]) -> BTreeMap<BackupName, Rehearsed> {
    let written: BTreeMap<&String, i64> = files
        .iter()
        .map(|file| (&file.path, file.written_s))
        .collect();
    let verdict = |(name, _): (BackupName, u64)| {
        let verdict = match (
            written.get(&name.rehearsed()),
            written.get(&name.unrestored()),
        ) {
            (None, None) => return None,
            (Some(at_s), failed_s) if Some(at_s) > failed_s => Rehearsed::At(*at_s),
            _ => Rehearsed::Failed,
        };
        Some((name, verdict))
    };
    complete(files).into_iter().filter_map(verdict).collect()
}

/// Whose backups are looked at.
#[derive(Clone, Copy, Debug)]
pub struct Owner<'a> {
    /// Uid of the cluster.
    pub cluster_id: &'a str,
    /// Name of the schedule.
    pub schedule: &'a str,
}

impl Owner<'_> {
    fn has(self, name: &BackupName) -> bool {
        name.cluster_id == self.cluster_id && name.schedule == self.schedule
    }

    fn has_claimed(self, path: &str) -> bool {
        let claim = path
            .strip_prefix(CLAIMS)
            .and_then(|claim| claim.split_once('-'));
        let own = format!("{}-{}", self.cluster_id, self.schedule);
        claim.is_some_and(|(_, rest)| rest.split('.').next() == Some(own.as_str()))
    }
}

/// Files of a schedule that may go. The newest whole backups stay however old they are, and at least one does; those of
/// others are not looked at.
pub fn expired(
    files: &[Listed],
    owner: Owner<'_>,
    now_s: i64,
    retention: &Retention,
) -> Vec<String> {
    let whole = complete(files).into_iter().map(|(name, _)| name);
    let whole: Vec<BackupName> = whole.filter(|name| owner.has(name)).collect();
    let mut kept: BTreeSet<&BackupName> = whole.iter().take(retention.keep_last.max(1)).collect();
    // The last one that is known to restore stays too: all later ones may be unusable.
    let rehearsed = rehearsed(files);
    kept.extend(
        whole
            .iter()
            .find(|name| matches!(rehearsed.get(name), Some(Rehearsed::At(_)))),
    );
    let oldest_s = now_s - i64::from(retention.days) * DAY_S;
    let notes: BTreeMap<String, &BackupName> = whole
        .iter()
        .flat_map(|name| [(name.rehearsed(), name), (name.unrestored(), name)])
        .collect();
    let is_expired = |file: &&Listed| {
        let path = file.path.strip_suffix(UNFINISHED).unwrap_or(&file.path);
        if let Some(name) = notes.get(path) {
            return !kept.contains(name) && name.taken_s < oldest_s;
        }
        match BackupName::parse(path) {
            Some((name, _)) if !owner.has(&name) || kept.contains(&name) => false,
            Some((name, _)) if whole.contains(&name) => name.taken_s < oldest_s,
            // Left by a run that was cut off. One that is under way is younger.
            Some(_) => file.written_s < now_s - DAY_S,
            None => owner.has_claimed(path) && file.written_s < now_s - DAY_S,
        }
    };
    let expired = files.iter().filter(is_expired);
    expired.map(|file| file.path.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: Owner<'_> = Owner {
        cluster_id: "0123456789abcdef",
        schedule: "k8s",
    };
    const THEIRS: [Owner<'_>; 2] = [
        Owner {
            cluster_id: "fedcba9876543210",
            schedule: "k8s",
        },
        Owner {
            cluster_id: "0123456789abcdef",
            schedule: "k8s-monthly",
        },
    ];
    const NOW: i64 = 1_797_845_400;

    fn file(path: String, age_days: i64) -> Listed {
        Listed {
            path,
            size: 10,
            written_s: NOW - age_days * DAY_S,
        }
    }

    /// A backup of so many days ago.
    fn backup(owner: Owner<'_>, age_days: i64) -> [Listed; 2] {
        let name = BackupName {
            taken_s: NOW - age_days * DAY_S,
            cluster_id: owner.cluster_id.to_owned(),
            schedule: owner.schedule.to_owned(),
        };
        [name.snapshot(), name.manifest()].map(|path| file(path, age_days))
    }

    fn ages(paths: &[String]) -> Vec<i64> {
        let names = paths.iter().filter_map(|path| BackupName::parse(path));
        names
            .map(|(name, _)| (NOW - name.taken_s) / DAY_S)
            .collect()
    }

    #[test]
    fn old_backups_go_and_the_newest_stay_however_old_they_are() {
        let files: Vec<Listed> = [200, 150, 120, 30]
            .into_iter()
            .flat_map(|age| backup(OURS, age))
            .collect();
        let gone = |days, keep_last| {
            let retention = Retention { days, keep_last };
            ages(&expired(&files, OURS, NOW, &retention))
        };
        assert_eq!(gone(90, 0), [200, 200, 150, 150, 120, 120]);
        assert_eq!(gone(90, 3), [200, 200]);
        assert_eq!(
            gone(1, 0),
            [200, 200, 150, 150, 120, 120],
            "the last one stays"
        );
    }

    #[test]
    fn another_cluster_of_the_name_and_another_schedule_keep_theirs() {
        let claim =
            |owner: Owner<'_>| format!("{CLAIMS}1-{}-{}.1", owner.cluster_id, owner.schedule);
        let mut files = Vec::from(backup(OURS, 1));
        for owner in THEIRS {
            files.extend(backup(owner, 400));
            files.push(file(claim(owner), 400));
        }
        let retention = Retention {
            days: 1,
            keep_last: 1,
        };
        assert_eq!(expired(&files, OURS, NOW, &retention), Vec::<String>::new());
    }

    #[test]
    fn a_snapshot_without_a_manifest_is_no_backup() {
        let [cut_off, _] = backup(OURS, 2);
        let [under_way, _] = backup(OURS, 0);
        let claim = file(
            format!("{CLAIMS}1-{}-{}.1", OURS.cluster_id, OURS.schedule),
            2,
        );
        let mut files = vec![cut_off.clone(), under_way, claim.clone()];
        files.extend(backup(OURS, 100));
        let found: Vec<i64> = complete(&files)
            .iter()
            .map(|(name, _)| (NOW - name.taken_s) / DAY_S)
            .collect();
        assert_eq!(found, [100]);
        let retention = Retention {
            days: 90,
            keep_last: 1,
        };
        assert_eq!(
            expired(&files, OURS, NOW, &retention),
            [cut_off.path, claim.path]
        );
    }

    #[test]
    fn the_last_backup_that_was_restored_stays() {
        let mut files: Vec<Listed> = [200, 150, 120, 30]
            .into_iter()
            .flat_map(|age| backup(OURS, age))
            .collect();
        let names = complete(&files);
        files.extend(
            names[1..]
                .iter()
                .map(|(name, _)| file(name.rehearsed(), 110)),
        );
        files.push(file(names[1].0.unrestored(), 100));
        let gone = expired(
            &files,
            OURS,
            NOW,
            &Retention {
                days: 90,
                keep_last: 1,
            },
        );
        assert_eq!(ages(&gone), [200, 200, 120, 120]);
        assert!(gone.contains(&names[1].0.unrestored()));
    }
}
