//! What the files of a backup are called.

use time::{
    OffsetDateTime, format_description::StaticFormatDescription, macros::format_description,
};

use crate::name::Name;

/// Where hosts say which of them takes the next backup, below the folder of a cluster.
pub const CLAIMS: &str = "claims/";

const DAY: StaticFormatDescription = format_description!("[year]/[month]/");
const INSTANT: StaticFormatDescription =
    format_description!("[year][month][day]T[hour][minute][second]Z");

/// Backups that `etcd_snapshot` takes stand under this name instead of that of a schedule.
pub const SNAPSHOT_NAME: &str = "snapshot";
/// The same for the last one of a cluster that is removed.
pub const FINAL_NAME: &str = "final";

/// Ending of the encrypted snapshot.
const SNAPSHOT: &str = ".db.age";
/// Ending of the word that it was restored once.
const REHEARSED: &str = ".rehearsed";
/// Ending of what is said about it.
const MANIFEST: &str = ".json";

/// The folder of a cluster in a bucket or directory. `prefix` is empty or ends with a slash.
pub fn folder(prefix: &str, cluster: &Name) -> String {
    format!("{prefix}{cluster}/")
}

/// A backup in the folder of its cluster: `2026/12/20261221T093000Z-0123456789abcdef-k8s`.
///
/// The uid keeps clusters apart that had the same name one after the other, and schedules delete only what is theirs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    /// When it was taken, in seconds since 1970.
    pub taken_s: i64,
    /// Uid of its cluster.
    pub cluster_id: String,
    /// The schedule that took it.
    pub schedule: String,
}

impl BackupName {
    /// Reads the name of a snapshot or manifest, below the folder of its cluster. Gives whether it is the manifest.
    pub fn parse(path: &str) -> Option<(Self, bool)> {
        let (stem, is_manifest) = match path.strip_suffix(MANIFEST) {
            Some(stem) => (stem, true),
            None => (path.strip_suffix(SNAPSHOT)?, false),
        };
        let (instant, owner) = stem.rsplit('/').next()?.split_once('-')?;
        let (cluster_id, schedule) = owner.split_once('-')?;
        let instant = time::PrimitiveDateTime::parse(instant, INSTANT).ok()?;
        let name = Self {
            taken_s: instant.assume_utc().unix_timestamp(),
            cluster_id: cluster_id.to_owned(),
            schedule: schedule.to_owned(),
        };
        (name.stem() == stem).then_some((name, is_manifest))
    }

    fn stem(&self) -> String {
        let taken = OffsetDateTime::from_unix_timestamp(self.taken_s);
        let taken = taken.unwrap_or(OffsetDateTime::UNIX_EPOCH);
        let text = |format| taken.format(format).expect("every instant has these parts");
        format!(
            "{}{}-{}-{}",
            text(DAY),
            text(INSTANT),
            self.cluster_id,
            self.schedule
        )
    }

    /// The encrypted snapshot.
    pub fn snapshot(&self) -> String {
        format!("{}{SNAPSHOT}", self.stem())
    }

    /// Says that it was restored, and how.
    pub fn rehearsed(&self) -> String {
        format!("{}{REHEARSED}", self.stem())
    }

    /// Says why a rehearsal could not restore it.
    pub fn unrestored(&self) -> String {
        format!("{}.unrestored", self.stem())
    }

    /// What is said about it. It is written last, so a backup that has one is whole.
    pub fn manifest(&self) -> String {
        format!("{}{MANIFEST}", self.stem())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lead_back_to_what_they_were_made_of() {
        let name = BackupName {
            taken_s: 1_797_845_400,
            cluster_id: "0123456789abcdef".to_owned(),
            schedule: "k8s-daily".to_owned(),
        };
        let snapshot = "2026/12/20261221T093000Z-0123456789abcdef-k8s-daily.db.age";
        assert_eq!(name.snapshot(), snapshot);
        assert_eq!(BackupName::parse(snapshot), Some((name.clone(), false)));
        assert_eq!(BackupName::parse(&name.manifest()), Some((name, true)));
        for other in [
            "claims/1797845400-0123456789abcdef.1",
            "2026/11/20261221T093000Z-0123456789abcdef-a.db.age",
            "2026/12/20261221T093000Z-0123456789abcdef-a.db",
            "2026/12/notes.json",
        ] {
            assert_eq!(BackupName::parse(other), None, "{other}");
        }
    }
}
