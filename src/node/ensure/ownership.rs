//! Changes the user, group and mode of a managed file without changing its content.

use std::{fs, os::unix::fs::MetadataExt};

use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    proto::{Outcome, Owned},
    state::ledger::{Ledger, Ownership},
    system::account,
};

pub(super) fn check(
    root: &Root,
    ledger: &Ledger,
    owner: &str,
    desired: &Owned,
) -> Result<(), Failed> {
    let exists = fs::symlink_metadata(root.checked_path(&desired.path)?).is_ok();
    match ledger.ownership(&desired.path, owner) {
        Ownership::Other(other) => Err(Failed::conflict(&desired.path, other)),
        Ownership::Shared => Err(Failed::conflict(&desired.path, "several owners")),
        Ownership::Unknown if exists => Err(Failed::unmanaged(&desired.path)),
        Ownership::Own | Ownership::Unknown => Ok(()),
    }
}

pub(super) fn chown(root: &Root, desired: &Owned) -> Result<Outcome, Failed> {
    let path = root.at(&desired.path);
    let ids = account::ids(root, &desired.user, &desired.group)?;
    let Ok(found) = fs::symlink_metadata(&path) else {
        return Ok(Outcome::NotNeeded);
    };
    if Ids::of(&found) == ids && found.mode() & 0o7777 == desired.mode {
        return Ok(Outcome::NotNeeded);
    }
    atomic::protect_file(&path, ids, desired.mode)?;
    Ok(Outcome::Updated)
}
