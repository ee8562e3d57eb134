//! Backup fixtures: an encrypted snapshot, its manifest, and the age identity that decrypts it.

use std::{fs, io::Read, path::Path};

use formats::backup::{BackupName, Manifest};
use store::{Checked, DecryptingReader};

use super::{fixtures, keep_files, release, write};
use crate::{Outcome, client::Failure};

/// A value that the cluster must hold when the backup is taken.
pub const MARKER: &str = "written-before-the-frozen-backup";

pub const IDENTITY: &str = "identity.txt";

/// Checks a backup that this build took, freezes it if `FREEZE` is set, and checks the backups of
/// all releases.
///
/// `folder` is the cluster's folder, and holds this backup only.
pub fn keep_and_check_all(folder: &Path, identity: &Path) -> Outcome {
    let identity = fs::read_to_string(identity)?;
    let name = check(folder, &identity)?;
    keep("backup", folder, &[name.snapshot(), name.manifest()], &identity)?;
    // `every_release_has_frozen_fixtures` decides which releases must have one.
    let releases = fixtures().join("backup");
    if releases.exists() {
        for entry in fs::read_dir(releases)? {
            let folder = entry?.path();
            check(&folder, &fs::read_to_string(folder.join(IDENTITY))?)
                .map_err(|error| format!("{}: {error}", folder.display()))?;
        }
    }
    Ok(())
}

/// Like [`keep_files`], with the identity that decrypts them.
pub fn keep(kind: &str, folder: &Path, files: &[String], identity: &str) -> Outcome {
    keep_files(kind, folder, files)?;
    release().map_or(Ok(()), |release| write(&format!("{kind}/{release}/{IDENTITY}"), identity))
}

/// Decrypts and decompresses a snapshot or a delta.
pub fn decrypt(object: Vec<u8>, identity: &str) -> Result<Vec<u8>, Failure> {
    let (sender, pieces) = tokio::sync::mpsc::channel(1);
    sender.try_send(Ok(object))?;
    drop(sender);
    let mut content = Vec::new();
    DecryptingReader::new(pieces, identity)?.read_to_end(&mut content)?;
    Ok(content)
}

/// Finds the backup by its name, parses its manifest, and decrypts and verifies it with the code
/// that a restore uses.
fn check(folder: &Path, identity: &str) -> Result<BackupName, Failure> {
    let name = find(folder, "")?.ok_or("no file has the name of a backup")?;
    let manifest: Manifest = serde_json::from_slice(&fs::read(folder.join(name.manifest()))?)?;
    let object = fs::read(folder.join(name.snapshot()))?;
    assert_eq!(manifest.cluster_id, name.cluster_id);
    assert_eq!(manifest.object_size, u64::try_from(object.len())?);

    let snapshot = decrypt(object, identity)?;
    let mut checked = Checked::default();
    checked.take(&snapshot);
    let database = checked.finish()?;
    assert_eq!((database.size, database.sha256), (manifest.size, manifest.sha256));
    let mut windows = snapshot.windows(MARKER.len());
    assert!(windows.any(|bytes| bytes == MARKER.as_bytes()), "the snapshot lacks the marker");
    Ok(name)
}

fn find(folder: &Path, prefix: &str) -> Result<Option<BackupName>, Failure> {
    for entry in fs::read_dir(folder.join(prefix))? {
        let entry = entry?;
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        let found = if entry.file_type()?.is_dir() {
            find(folder, &format!("{path}/"))?
        } else {
            BackupName::parse(&path).map(|(name, _)| name)
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
