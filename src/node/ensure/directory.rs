//! Directories with owner and mode.

use std::{
    fs::{self, DirBuilder, Metadata},
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::Path,
};

use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, record, root::Root, tree::Tree},
    proto::{Directory, Outcome, failure::Kind},
    state::ledger::{ItemKind, Ledger, Ownership, SharedKind},
    system::account,
};

pub(super) fn track(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &Directory,
) -> Result<(), Failed> {
    let path = root.checked_path(&desired.path)?;
    if desired.data || !path.exists() {
        super::mount::check_mounted(root, &desired.path)?;
    }
    let found = fs::symlink_metadata(&path).ok();
    if found.as_ref().is_some_and(Metadata::is_symlink) {
        // Do not advise moving the link away: it may point to a member's data.
        let message = format!("{} is a symbolic link, but must be a directory", desired.path);
        let hint = "Replace it with a bind mount of its target, and add the mount to /etc/fstab.";
        return Err(Failed::new(Kind::Unmanaged, &desired.path, message).hint(hint));
    }
    if found.as_ref().is_some_and(|found| !found.is_dir()) {
        return Err(Failed::unmanaged(&desired.path));
    }
    if desired.shared
        && let Some(found) = &found
    {
        check_not_unmanaged_data(root, &desired.path, found)?;
    }
    match ledger.ownership(&desired.path, owner) {
        Ownership::Other(other) => Err(Failed::conflict(&desired.path, other)),
        Ownership::Own | Ownership::Unknown | Ownership::Shared if desired.shared => {
            ledger.share(root, owner, &desired.path, SharedKind::Directory, None);
            Ok(())
        }
        Ownership::Shared => Err(Failed::conflict(&desired.path, "several owners")),
        Ownership::Unknown if found.is_some() && is_in_use(&path, desired) => {
            Err(Failed::unmanaged(&desired.path))
        }
        Ownership::Own | Ownership::Unknown => {
            let kind = if desired.data { ItemKind::Data } else { ItemKind::Directory };
            ledger.track(root, owner, &desired.path, kind, None);
            Ok(())
        }
    }
}

/// A data directory that is a mount point keeps its earlier contents in `deleted` inside it.
fn is_in_use(path: &Path, desired: &Directory) -> bool {
    Tree::open(path)
        .is_ok_and(|found| if desired.data { found.holds_data() } else { found.is_populated() })
}

/// Whether a directory contains anything other than `lost+found`.
pub(crate) fn is_populated(path: &Path) -> bool {
    Tree::open(path).is_ok_and(|directory| directory.is_populated())
}

pub(super) fn create(root: &Root, ledger: &Ledger, desired: &Directory) -> Result<Outcome, Failed> {
    let path = root.at(&desired.path);
    let ids = account::ids(root, &desired.user, &desired.group)?;
    let Ok(found) = fs::symlink_metadata(&path) else {
        create_parents(&path)?;
        // Keep it private until its ownership is set.
        DirBuilder::new()
            .mode(0o700)
            .create(&path)
            .map_err(|error| Failed::io("creating", &path, &error))?;
        atomic::protect_directory(&path, ids, desired.mode)?;
        atomic::sync_directory(&path)
            .and_then(|()| atomic::sync_parent(&path))
            .map_err(|error| Failed::io("creating", &path, &error))?;
        return Ok(Outcome::Added);
    };
    // The service cannot write to files that an operator restored as root.
    let content_was_chowned = desired.data && Tree::open(&path)?.change_owner(ids)?;
    let is_preexisting = ledger.shared.get(&desired.path).is_some_and(|shared| !shared.is_created);
    if Ids::of(&found) == ids && found.mode() & 0o7777 == desired.mode {
        return Ok(if content_was_chowned { Outcome::Updated } else { Outcome::NotNeeded });
    }
    if is_preexisting {
        return secure_preexisting(&path, &found);
    }
    atomic::protect_directory(&path, ids, desired.mode)?;
    Ok(Outcome::Updated)
}

/// Refuses to take over another etcd's data directory: that etcd could not start once root owns it.
pub(crate) fn check_not_unmanaged_data(
    root: &Root,
    path: &str,
    found: &Metadata,
) -> Result<(), Failed> {
    let is_data = found.uid() != record::root_ids().uid && root.at(path).join("member").exists();
    if !is_data {
        return Ok(());
    }
    let user = account::user_name(root, found.uid());
    let message = format!("{path} is the data directory of another etcd, which runs as {user}");
    Err(Failed::new(Kind::Conflict, path, message).hint(format!(
        "That user could replace other clusters' data in this directory. Move its data to a \
         subdirectory of {path}, and run `chown root {path}`."
    )))
}

/// Adjusts a pre-existing shared directory as little as possible: services must be able to traverse
/// it, and only root may write to it. Any other user with write access could run code as root, or
/// obtain other users' keys and data.
pub(crate) fn secure_preexisting(path: &Path, found: &Metadata) -> Result<Outcome, Failed> {
    let root = record::root_ids();
    let before = found.mode() & 0o7777;
    let others = if found.gid() == root.gid { 0o002 } else { 0o022 };
    let mode = before & !others;
    let mode = if mode & 0o001 == 0 { mode | 0o111 } else { mode };
    if found.uid() == root.uid && mode == before {
        return Ok(Outcome::NotNeeded);
    }
    let ids = Ids { uid: root.uid, gid: found.gid() };
    atomic::protect_directory(path, ids, mode)?;
    Ok(Outcome::Updated)
}

/// Creates the missing parents of `path`, owned by root and world-readable.
pub(crate) fn create_parents(path: &Path) -> Result<(), Failed> {
    let Some(parent) = path.parent() else {
        return Ok(());
    };
    if parent.is_dir() {
        return Ok(());
    }
    create_parents(parent)?;
    DirBuilder::new()
        .mode(0o755)
        .create(parent)
        .and_then(|()| {
            use std::os::unix::fs::PermissionsExt;
            // Override the umask inherited from sudo.
            fs::set_permissions(parent, fs::Permissions::from_mode(0o755))
        })
        .and_then(|()| atomic::sync_parent(parent))
        .map_err(|error| Failed::io("creating", parent, &error))
}
