//! Keeps binaries executable, and their directories traversable, for all users.

use std::{
    collections::BTreeSet,
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use super::path_of;
use crate::{
    ensure,
    failure::Failed,
    files::{
        atomic,
        ownership::Ids,
        record,
        root::{Root, parents},
    },
    proto::{InstallHeader, Outcome, failure::Kind},
    state::ledger::Ledger,
};

/// The mode of binaries and their parent directories.
const MODE: u32 = 0o755;

/// Restores root ownership and mode 0755 on the binaries and on the directories that the helper
/// created, and makes pre-existing ones traversable. Otherwise services that run as other users
/// could not start. Returns whether anything changed.
pub(super) fn repair(root: &Root, header: &InstallHeader) -> Result<bool, Failed> {
    let ledger = Ledger::load(root)?;
    let ids = record::root_ids();
    let links = header.binaries.iter().flat_map(|binary| &binary.links);
    // The parents of a custom link directory may belong to an application, so they are repaired
    // only if the helper created them.
    let above = links.flat_map(|link| {
        let own = Path::new(&link.path).parent();
        let is_ours =
            move |path: &str| Some(Path::new(path)) == own || ["/opt", "/opt/bin"].contains(&path);
        let ledger = &ledger;
        parents(&link.path).filter(move |path| is_ours(path) || ledger.is_created(path))
    });
    let directories: BTreeSet<&str> =
        above.chain(parents(&header.directory)).chain([header.directory.as_str()]).collect();
    let mut changed = false;
    for directory in directories {
        let path = root.at(directory);
        let Ok(found) = fs::symlink_metadata(&path) else {
            continue;
        };
        let (path, found) = if found.is_symlink() {
            linked_directory(root, directory).ok_or_else(|| unusable_link(directory))?
        } else {
            (path, found)
        };
        if !ledger.is_created(directory) {
            changed |= ensure::secure_preexisting(&path, &found)? != Outcome::NotNeeded;
        } else if needs_repair(&found, ids) {
            atomic::protect_directory(&path, ids, MODE)?;
            changed = true;
        }
    }
    for binary in &header.binaries {
        let path = root.at(&path_of(header, &binary.name));
        let found = fs::symlink_metadata(&path)
            .map_err(|error| Failed::io("reading the metadata of", &path, &error))?;
        if needs_repair(&found, ids) {
            atomic::protect_file(&path, ids, MODE)?;
            changed = true;
        }
    }
    Ok(changed)
}

/// The directory that a symlink at or below `/opt` leads to, if root owns the link.
///
/// ostree systems link `/opt` to `/var/opt`, and administrators link it to larger disks. Another
/// user's link is not followed: that user would choose which directory gets a new owner and mode.
pub(crate) fn linked_directory(root: &Root, path: &str) -> Option<(PathBuf, Metadata)> {
    let link = root.at(path);
    let found = fs::symlink_metadata(&link).ok()?;
    let is_roots_link = found.is_symlink() && found.uid() == record::root_ids().uid;
    if !is_roots_link || !Path::new(path).starts_with("/opt") {
        return None;
    }
    let target = fs::canonicalize(link).ok()?;
    let found = fs::metadata(&target).ok().filter(Metadata::is_dir)?;
    Some((target, found))
}

fn unusable_link(path: &str) -> Failed {
    let message = format!(
        "{path} is a symbolic link that root does not own, or that does not point to a directory"
    );
    Failed::new(Kind::Unmanaged, path, message)
        .hint(format!("Check its target, run `chown -h root {path}`, and apply again."))
}

fn needs_repair(found: &Metadata, ids: Ids) -> bool {
    Ids::of(found) != ids || found.mode() & 0o7777 != MODE
}
