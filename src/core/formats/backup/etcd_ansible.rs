//! The names of etcd-ansible's backups (`etcd-backup.py` in ant31/etcd-ansible). They are stored in
//! the same folder as this provider's, and have no manifest.

use time::{
    PrimitiveDateTime, format_description::StaticFormatDescription, macros::format_description,
};

use super::listed::Listed;

const LOCAL_TIME: StaticFormatDescription =
    format_description!("[year]-[month]-[day]_[hour]-[minute]-[second]");
const LOCAL_TIME_LENGTH: usize = "2026-12-21_09-30-00".len();

/// The largest UTC offset, plus an hour for the upload.
const MAX_OFFSET_S: i64 = 15 * 3600;

/// How a backup is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cipher {
    None,
    /// `aws-kms`: AES-256-GCM with a data key from KMS.
    Kms,
    /// `symmetric`: `openssl enc` with a passphrase.
    Passphrase,
}

impl Cipher {
    /// The cipher that the extension of `path` indicates, and the path without that extension.
    pub fn split(path: &str) -> (Self, &str) {
        match path.rsplit_once('.') {
            Some((plain, "kms")) => (Self::Kms, plain),
            Some((plain, "enc")) => (Self::Passphrase, plain),
            _ => (Self::None, path),
        }
    }
}

/// What a file name such as `k8s-2026-12-21_09-30-00-online-snapshot.db.kms` contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileName {
    /// The time in the host's time zone, which is unknown, as if it were UTC.
    local_s: i64,
    /// Whether it is a copy of one member's database file, made while the cluster was unhealthy. It
    /// may be stale or inconsistent, and lacks the checksum of a snapshot.
    pub is_offline: bool,
}

impl FileName {
    /// Parses the last segment of a path.
    pub fn parse(path: &str) -> Option<Self> {
        let stem = Cipher::split(path).1.strip_suffix("-snapshot.db")?;
        let offline = stem.strip_suffix("-offline");
        // Earlier versions have neither word, and put colons in the time.
        let stem = offline.or_else(|| stem.strip_suffix("-online")).unwrap_or(stem);
        let time = stem.get(stem.len().checked_sub(LOCAL_TIME_LENGTH)?..)?;
        let time = PrimitiveDateTime::parse(&time.replace(':', "-"), LOCAL_TIME).ok()?;
        Some(Self { local_s: time.assume_utc().unix_timestamp(), is_offline: offline.is_some() })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Relative to the cluster's folder.
    pub path: String,
    /// In bytes.
    pub size: u64,
    /// When it was uploaded, in Unix seconds. If it was copied to the bucket later, this is the
    /// time in its name instead.
    pub taken_s: i64,
    /// See [`FileName::is_offline`].
    pub is_offline: bool,
}

/// The backups in a cluster's folder, newest first. `latest-snapshot.db` is a copy of one of them,
/// and is left out.
pub fn backups(files: &[Listed]) -> Vec<Backup> {
    // Anything deeper than `YYYY/MM/` belongs to a cluster whose prefix is inside this folder.
    let dated = files.iter().filter(|file| file.path.matches('/').count() == 2);
    let mut named: Vec<(FileName, &Listed)> =
        dated.filter_map(|file| Some((FileName::parse(&file.path)?, file))).collect();
    // Copying a bucket resets the upload times, so only the names keep the order.
    named.sort_by_key(|(name, _)| std::cmp::Reverse(name.local_s));
    let backup = |(name, file): (FileName, &Listed)| {
        let is_original = (file.written_s - name.local_s).abs() <= MAX_OFFSET_S;
        Backup {
            path: file.path.clone(),
            size: file.size,
            taken_s: if is_original { file.written_s } else { name.local_s },
            is_offline: name.is_offline,
        }
    };
    named.into_iter().map(backup).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-21T09:30:00Z.
    const NOW: i64 = 1_797_845_400;

    #[test]
    fn lists_dated_snapshots_of_every_version_and_nothing_else() {
        let files = [
            ("2024/01/k8s-2024-01-02_03:04:05-snapshot.db", NOW),
            ("2026/12/k8s-2026-12-21_10-30-00-online-snapshot.db.kms", NOW),
            ("2026/12/k8s-2026-12-21_10-30-00-online-snapshot.db.kms.sha256", NOW),
            ("2026/12/k8s-2026-12-21_11-00-00-offline-snapshot.db.enc", NOW + 1800),
            ("2026/12/20261221T093000Z-0123456789abcdef-snapshot.db.age", NOW),
            ("2026/12/k8s-2026-13-45_10-30-00-online-snapshot.db", NOW),
            ("2026/12/éééééééééééé-snapshot.db", NOW),
            ("events/2026/12/events-2026-12-21_10-30-00-online-snapshot.db", NOW),
            ("latest-snapshot.db.kms", NOW),
        ];
        let files =
            files.map(|(path, written_s)| Listed { path: path.to_owned(), size: 1, written_s });
        let found = backups(&files).into_iter();
        let found: Vec<_> = found
            .map(|backup| (Cipher::split(&backup.path).0, backup.taken_s, backup.is_offline))
            .collect();
        assert_eq!(
            found,
            [
                (Cipher::Passphrase, NOW + 1800, true),
                (Cipher::Kms, NOW, false),
                (Cipher::None, 1_704_164_645, false),
            ]
        );
    }
}
