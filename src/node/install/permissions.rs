//! Programs that any user may run, in directories that any user may pass.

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

/// Mode of programs and of the directories on the way to them.
const MODE: u32 = 0o755;

/// Gives programs and the directories that we made for them back to root and opens them for all, those of
/// others as far as only root can pass; answers whether that was needed. A service of another user could
/// not be started else.
pub(super) fn open(root: &Root, header: &InstallHeader) -> Result<bool, Failed> {
    let ledger = Ledger::load(root)?;
    let ids = record::root_ids();
    let links = header.programs.iter().flat_map(|program| &program.links);
    let above = links.flat_map(|link| parents(&link.path));
    let directories: BTreeSet<&str> = above
        .chain(parents(&header.directory))
        .chain([header.directory.as_str()])
        .collect();
    let mut opened = false;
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
        if !ledger.made(directory) {
            opened |= ensure::open_to_services(&path, &found)? != Outcome::NotNeeded;
        } else if is_shut(&found, ids) {
            atomic::protect_directory(&path, ids, MODE)?;
            opened = true;
        }
    }
    for program in &header.programs {
        let path = root.at(&path_of(header, &program.name));
        let found =
            fs::symlink_metadata(&path).map_err(|error| Failed::io("looking at", &path, &error))?;
        if is_shut(&found, ids) {
            atomic::protect_file(&path, ids, MODE)?;
            opened = true;
        }
    }
    Ok(opened)
}

/// The directory that a symlink at or below `/opt` leads to, if root owns the link.
///
/// ostree systems link `/opt` to `/var/opt`, and administrators link it to larger disks. Another user's link is not
/// followed: that user would choose which directory gets a new owner and mode.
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
    let message =
        format!("{path} is a symlink that root does not own, or that leads to no directory");
    Failed::new(Kind::Foreign, path, message).hint(format!(
        "Check where it leads, run `chown -h root {path}`, and apply again."
    ))
}

fn is_shut(found: &Metadata, ids: Ids) -> bool {
    Ids::of(found) != ids || found.mode() & 0o7777 != MODE
}
