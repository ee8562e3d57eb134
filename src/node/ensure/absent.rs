//! Removes files that an owner no longer needs.

use std::{fs, io, time::Duration};

use crate::{
    failure::Failed,
    files::{atomic, root::Root},
    proto::{Outcome, control_unit_request::Verb},
    state::ledger::{ItemKind, Ledger, Ownership},
    system::unit,
};

/// Checks that the owner may remove `path`.
pub(super) fn check(root: &Root, ledger: &Ledger, owner: &str, path: &str) -> Result<(), Failed> {
    let exists = fs::symlink_metadata(root.checked_path(path)?).is_ok();
    match ledger.ownership(path, owner) {
        Ownership::Other(other) => Err(Failed::conflict(path, other)),
        Ownership::Unknown if exists => Err(Failed::unmanaged(path)),
        Ownership::Unknown | Ownership::Shared => Ok(()),
        Ownership::Own => {
            let kind = ledger
                .owners
                .get(owner)
                .and_then(|entry| entry.items.get(path))
                .map(|item| item.kind);
            match kind {
                Some(ItemKind::Directory | ItemKind::Data) => Err(Failed::invalid(
                    path,
                    format!(
                        "{path} is a directory and can only be removed together with its owner"
                    ),
                )),
                _ => Ok(()),
            }
        }
    }
}

const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// Removes the file and its ledger entry. The ledger is saved afterwards, so an interrupted run
/// repeats the removal.
pub(super) fn remove(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    path: &str,
) -> Result<Outcome, Failed> {
    if let Some(shared) = ledger.shared.get_mut(path) {
        let was_user = shared.owners.remove(owner);
        if !shared.owners.is_empty() || !shared.is_created {
            return Ok(if was_user { Outcome::Updated } else { Outcome::NotNeeded });
        }
        ledger.shared.remove(path);
    } else if let Some(entry) = ledger.owners.get_mut(owner) {
        let item = entry.items.remove(path);
        // A unit whose file is deleted would keep running until the next boot.
        if item.is_some_and(|item| item.kind == ItemKind::Unit) {
            let name = path.rsplit('/').next().unwrap_or_default();
            unit::apply_verb(name, Verb::Disable, false, STOP_TIMEOUT)?;
            unit::apply_verb(name, Verb::Stop, false, STOP_TIMEOUT)?;
        }
    }
    let place = root.at(path);
    atomic::sweep(&place);
    match atomic::remove(&place) {
        Ok(()) => Ok(Outcome::Updated),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Outcome::NotNeeded),
        Err(error) => Err(Failed::io("removing", &place, &error)),
    }
}
