//! Files of an owner that get another user and keep their content.

use std::{fs, os::unix::fs::MetadataExt};

use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    proto::{Outcome, Owned},
    state::ledger::{Ledger, Standing},
    system::account,
};

pub(super) fn check(
    root: &Root,
    ledger: &Ledger,
    owner: &str,
    desired: &Owned,
) -> Result<(), Failed> {
    let is_there = fs::symlink_metadata(root.wanted(&desired.path)?).is_ok();
    match ledger.standing(&desired.path, owner) {
        Standing::Other(other) => Err(Failed::conflict(&desired.path, other)),
        Standing::Shared => Err(Failed::conflict(&desired.path, "several owners")),
        Standing::Unknown if is_there => Err(Failed::foreign(&desired.path)),
        Standing::Own | Standing::Unknown => Ok(()),
    }
}

pub(super) fn give(root: &Root, desired: &Owned) -> Result<Outcome, Failed> {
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
