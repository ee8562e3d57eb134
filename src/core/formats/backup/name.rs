//! The file names of a backup.

use time::{
    OffsetDateTime, format_description::StaticFormatDescription, macros::format_description,
};

use crate::{etcd::identity::ClusterIdentity, name::Name};

/// The subfolder of a cluster's folder in which hosts claim the next backup.
pub const CLAIMS: &str = "claims/";

const MONTH_FOLDER: StaticFormatDescription = format_description!("[year]/[month]/");
pub(super) const INSTANT: StaticFormatDescription =
    format_description!("[year][month][day]T[hour][minute][second]Z");

/// The schedule name of backups that `etcd_snapshot` takes.
pub const SNAPSHOT_NAME: &str = "snapshot";
/// The schedule name of the final backup before a cluster is destroyed.
pub const FINAL_NAME: &str = "final";

/// The suffix of the encrypted snapshot.
const SNAPSHOT: &str = ".db.age";
/// The suffix of the marker of a successful restore test.
const REHEARSED: &str = ".rehearsed";
/// The suffix of the manifest.
const MANIFEST: &str = ".json";

/// The folder of a cluster in a bucket or directory. `prefix` is empty or ends with a slash.
pub fn folder(prefix: &str, cluster: &Name) -> String {
    format!("{prefix}{cluster}/")
}

/// The path of a set of secrets in its cluster's folder. Each encryption gives other bytes, so no
/// path is used twice, even in a store without conditional writes. No retention deletes it.
pub fn secrets_path(stored_s: i64, encrypted: &[u8]) -> String {
    let stored =
        OffsetDateTime::from_unix_timestamp(stored_s).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let instant = stored.format(INSTANT).unwrap_or_default();
    format!("secrets/{instant}-{}.age", &crate::digest::sha256(encrypted)[..8])
}

/// A backup in its cluster's folder: `2026/12/20261221T093000Z-0123456789abcdef-k8s`.
///
/// The UID separates successive clusters with the same name. The schedule name ensures that a
/// schedule deletes only its own backups.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    /// In Unix seconds.
    pub taken_s: i64,
    /// The cluster's [`ClusterIdentity`].
    pub cluster_id: String,
    /// The schedule that took it.
    pub schedule: String,
}

impl BackupName {
    /// Parses the path of a snapshot or manifest, relative to the cluster's folder. The flag is
    /// true for a manifest.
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

    /// The cluster's ID and incarnation.
    pub fn cluster_identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity::parse(&self.cluster_id)
    }

    fn stem(&self) -> String {
        let taken = OffsetDateTime::from_unix_timestamp(self.taken_s);
        let taken = taken.unwrap_or(OffsetDateTime::UNIX_EPOCH);
        let text = |format| taken.format(format).expect("the format is valid for every timestamp");
        format!("{}{}-{}-{}", text(MONTH_FOLDER), text(INSTANT), self.cluster_id, self.schedule)
    }

    /// A path that sorts before the files of all backups from this time on.
    pub fn lower_bound(taken_s: i64) -> String {
        Self { taken_s, cluster_id: String::new(), schedule: String::new() }.stem()
    }

    /// The encrypted snapshot.
    pub fn snapshot(&self) -> String {
        format!("{}{SNAPSHOT}", self.stem())
    }

    /// The marker of a successful restore test.
    pub fn rehearsed(&self) -> String {
        format!("{}{REHEARSED}", self.stem())
    }

    /// The marker of a failed restore test, which contains the error.
    pub fn unrestored(&self) -> String {
        format!("{}.unrestored", self.stem())
    }

    /// The manifest. It is written last, so its presence means that the backup is complete.
    pub fn manifest(&self) -> String {
        format!("{}{MANIFEST}", self.stem())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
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
