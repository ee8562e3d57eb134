//! Finds and opens the backups of etcd-ansible.

use planner::backup::{
    BackupName, Listed,
    etcd_ansible::{Cipher, FileName, backups},
};
use store::Bucket;
use tokio::sync::OnceCell;

use super::{
    Error, Keys,
    backup::{Backup, Key, Place, read_sidecar_file},
};

/// Largest `.sha256` file, in bytes.
const MAX_CHECKSUM_FILE_BYTES: u64 = 4096;

/// Whether `from` names a backup of etcd-ansible.
pub(super) fn is_backup_name(from: &str) -> bool {
    Cipher::split(from).0 != Cipher::None || from.ends_with("-snapshot.db")
}

/// The backup of etcd-ansible that `latest` selects, if any. `own` is the backup of this provider
/// that it would select otherwise. Offline backups are never selected.
pub(super) fn latest(files: &[Listed], own: Option<&BackupName>) -> Result<Option<String>, Error> {
    let latest = backups(files).into_iter().find(|backup| !backup.is_offline);
    match (latest, own) {
        (Some(latest), None) => Ok(Some(latest.path)),
        // Its backups have no cluster ID, so they may be those of another cluster with this name.
        (Some(latest), Some(own)) if latest.taken_s > own.taken_s => Err(Error::Config(format!(
            "etcd-ansible has written a later backup than this provider: set from to the backup \
             that you want. The latest of each: {}, {}",
            latest.path,
            own.snapshot()
        ))),
        _ => Ok(None),
    }
}

/// Locates a path below the cluster's folder, a key in the bucket, or an `s3://` URL.
pub(super) async fn in_bucket(bucket: Bucket, folder: &str, from: &str) -> Place {
    let url = format!("s3://{}/", bucket.name());
    let key = from.trim_prefix(&url);
    let in_folder = format!("{folder}{from}");
    let is_dated = from.matches('/').count() == 2 && FileName::parse(from).is_some();
    // If neither exists, the error names the more likely one.
    let is_in_folder = key == from
        && (bucket.head(&in_folder, 1).await.is_ok()
            || (is_dated && bucket.head(key, 1).await.is_err()));
    let path = if is_in_folder { in_folder } else { key.to_owned() };
    Place::Bucket { bucket, path }
}

pub(super) async fn open(keys: &Keys<'_>, place: Place, name: &str) -> Result<Backup, Error> {
    let key = match Cipher::split(name).0 {
        Cipher::None => Key::None,
        Cipher::Kms => Key::Envelope(keys.kms("").await?),
        Cipher::Passphrase => Key::Salted(keys.passphrase(name)?),
    };
    let is_offline = FileName::parse(name).is_some_and(|name| name.is_offline);
    let offline_sha256 = if is_offline { Some(checksum(&place).await?) } else { None };
    Ok(Backup {
        saved: super::backup::Saved::default(),
        place,
        name: name.to_owned(),
        manifest: None,
        key,
        whole: OnceCell::new(),
        file_key: OnceCell::new(),
        newest_revision: 0,
        stored_size: 0,
        replay: super::backup::Replay::default(),
        offline_sha256,
        written_s: None,
        listed_incarnation: 1,
        is_of_lineage: false,
    })
}

/// The checksum in the `.sha256` file beside a backup; empty if there is no such file, which
/// etcd-ansible tolerates.
async fn checksum(place: &Place) -> Result<String, store::Error> {
    let text = match place {
        Place::Bucket { bucket, path } => {
            let path = format!("{path}.sha256");
            match bucket.read(&path, MAX_CHECKSUM_FILE_BYTES).await {
                Err(error) if error.kind == store::ErrorKind::Missing => Vec::new(),
                // Ceph answers the read of a missing object with 403 if the right to list is
                // limited to a prefix.
                Err(error) if error.kind == store::ErrorKind::Denied => {
                    if !bucket.list(&path).await.is_ok_and(|files| files.is_empty()) {
                        return Err(error);
                    }
                    Vec::new()
                }
                read => read?,
            }
        }
        Place::File(path) => {
            let path = path.with_added_extension("sha256");
            read_sidecar_file(&path, MAX_CHECKSUM_FILE_BYTES)?.unwrap_or_default()
        }
        Place::Disk { .. } => Vec::new(),
    };
    let text = String::from_utf8_lossy(&text);
    Ok(text.split_whitespace().next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_skips_offline_backups_and_never_guesses_between_tools() {
        const TAKEN_S: i64 = 1_797_845_400;
        let online = "2026/12/k8s-2026-12-21_09-30-00-online-snapshot.db.kms";
        let offline = "2026/12/k8s-2026-12-21_10-00-00-offline-snapshot.db.kms";
        let files = [online, offline].map(|path| Listed {
            path: path.to_owned(),
            size: 1,
            written_s: TAKEN_S,
        });
        let own = |taken_s| BackupName {
            taken_s,
            cluster_id: "0123456789abcdef".to_owned(),
            schedule: "k8s".to_owned(),
        };
        let select = |own: Option<BackupName>| {
            latest(&files, own.as_ref()).map_err(|error| error.to_string())
        };
        assert_eq!(select(None), Ok(Some(online.to_owned())));
        assert_eq!(select(Some(own(TAKEN_S + 1))), Ok(None));
        let both = select(Some(own(TAKEN_S - 1))).expect_err("the user must choose");
        assert!(both.contains(online) && both.contains("-k8s.db.age"), "{both}");
    }
}
