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
    state::ledger::{ItemKind, Ledger, SharedKind, Standing},
    system::account,
};

pub(super) fn enter(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &Directory,
) -> Result<(), Failed> {
    let path = root.wanted(&desired.path)?;
    if desired.data || !path.exists() {
        super::mount::refuse_unmounted(root, &desired.path)?;
    }
    let found = fs::symlink_metadata(&path).ok();
    if found.as_ref().is_some_and(Metadata::is_symlink) {
        // Not "move it away": the data of a member may lie behind it.
        let message = format!("{} is a link, and must be a directory", desired.path);
        let hint = "Replace it by a bind mount of its target, with an entry in /etc/fstab.";
        return Err(Failed::new(Kind::Foreign, &desired.path, message).hint(hint));
    }
    if found.as_ref().is_some_and(|found| !found.is_dir()) {
        return Err(Failed::foreign(&desired.path));
    }
    if let Some(found) = found.as_ref().filter(|_| desired.shared) {
        refuse_data_of_others(root, &desired.path, found)?;
    }
    match ledger.standing(&desired.path, owner) {
        Standing::Other(other) => Err(Failed::conflict(&desired.path, other)),
        Standing::Own | Standing::Unknown | Standing::Shared if desired.shared => {
            ledger.share(root, owner, &desired.path, SharedKind::Directory, None);
            Ok(())
        }
        Standing::Shared => Err(Failed::conflict(&desired.path, "several owners")),
        Standing::Unknown if found.is_some() && is_populated(&path) => {
            Err(Failed::foreign(&desired.path))
        }
        Standing::Own | Standing::Unknown => {
            let kind = if desired.data {
                ItemKind::Data
            } else {
                ItemKind::Directory
            };
            ledger.enter(root, owner, &desired.path, kind, None);
            Ok(())
        }
    }
}

/// Whether a directory holds anything but what its file system came with.
pub(crate) fn is_populated(path: &Path) -> bool {
    Tree::open(path).is_ok_and(|directory| directory.is_populated())
}

pub(super) fn make(root: &Root, ledger: &Ledger, desired: &Directory) -> Result<Outcome, Failed> {
    let path = root.at(&desired.path);
    let ids = account::ids(root, &desired.user, &desired.group)?;
    let Ok(found) = fs::symlink_metadata(&path) else {
        make_parents(&path)?;
        // Closed until it has its owner.
        DirBuilder::new()
            .mode(0o700)
            .create(&path)
            .map_err(|error| Failed::io("making", &path, &error))?;
        atomic::protect_directory(&path, ids, desired.mode)?;
        return Ok(Outcome::Added);
    };
    // The service cannot write what a person put back as root.
    let content_was_given = desired.data && Tree::open(&path)?.give(ids)?;
    let was_there_before_us = ledger
        .shared
        .get(&desired.path)
        .is_some_and(|shared| !shared.made);
    if Ids::of(&found) == ids && found.mode() & 0o7777 == desired.mode {
        return Ok(if content_was_given {
            Outcome::Updated
        } else {
            Outcome::NotNeeded
        });
    }
    if was_there_before_us {
        return open_to_services(&path, &found);
    }
    atomic::protect_directory(&path, ids, desired.mode)?;
    Ok(Outcome::Updated)
}

/// An etcd whose data lies in a directory that becomes root's would not start any more.
pub(crate) fn refuse_data_of_others(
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
        "It could replace data of others in there. Move its data to a directory below {path}, and run `chown root \
         {path}`."
    )))
}

/// A directory that others made, and use too, keeps its group and mode, as far as services pass it and root alone can
/// replace its contents: another user able to runs programs as root, or gets keys and data of others.
pub(crate) fn open_to_services(path: &Path, found: &Metadata) -> Result<Outcome, Failed> {
    let (root, before) = (record::root_ids(), found.mode() & 0o7777);
    let others = if found.gid() == root.gid {
        0o002
    } else {
        0o022
    };
    let mode = before & !others;
    let mode = if mode & 0o001 == 0 {
        mode | 0o111
    } else {
        mode
    };
    if found.uid() == root.uid && mode == before {
        return Ok(Outcome::NotNeeded);
    }
    let ids = Ids {
        uid: root.uid,
        gid: found.gid(),
    };
    atomic::protect_directory(path, ids, mode)?;
    Ok(Outcome::Updated)
}

/// Makes the directories on the way to a path, root's and readable by all.
pub(crate) fn make_parents(path: &Path) -> Result<(), Failed> {
    let Some(parent) = path.parent() else {
        return Ok(());
    };
    if parent.is_dir() {
        return Ok(());
    }
    make_parents(parent)?;
    DirBuilder::new()
        .mode(0o755)
        .create(parent)
        .and_then(|()| {
            use std::os::unix::fs::PermissionsExt;
            // Whatever umask sudo left us.
            fs::set_permissions(parent, fs::Permissions::from_mode(0o755))
        })
        .map_err(|error| Failed::io("making", parent, &error))
}
