//! Keeps a snapshot on this host before an upgrade.

use std::{fs, fs::OpenOptions, os::unix::fs::OpenOptionsExt as _};

use store::database::Database;

use super::restore;
use crate::{
    backup,
    failure::Failed,
    files::{atomic, record::root_ids, root::Root},
    install::{self, Chunks},
    proto::{KeepSnapshotRequest, KeepSnapshotResponse, Outcome},
    state::{
        ledger::{ItemKind, Ledger, Ownership},
        lock,
    },
};

/// Takes a snapshot from a member and stores it on this host. Earlier snapshots are deleted only
/// after the new one is verified.
pub(crate) async fn keep(
    root: &Root,
    mut request: KeepSnapshotRequest,
    operator: String,
) -> Result<KeepSnapshotResponse, Failed> {
    let source = backup::find(root, &request.source.take().unwrap_or_default()).await?;
    let (sender, chunks) = install::channel();
    let place = root.clone();
    let storing = tokio::task::spawn_blocking(move || {
        store(&place, &request, chunks, &operator)?;
        delete_previous(&place, &request, &operator)
    });
    let reading = backup::read(root, &source, sender, |chunk| Ok(chunk.into()));
    let (read, stored) = tokio::join!(reading, storing);
    read?;
    stored.map_err(|error| Failed::internal("KeepSnapshot", error))??;
    Ok(KeepSnapshotResponse { outcome: Outcome::Added.into() })
}

/// Keeps the snapshot only if it passes verification.
fn store(
    root: &Root,
    request: &KeepSnapshotRequest,
    chunks: Chunks,
    operator: &str,
) -> Result<(), Failed> {
    let place = root.checked_path(&request.path)?;
    let part = place.with_added_extension("part");
    track(root, request, operator)?;
    let failed = |error: std::io::Error| Failed::io("writing", &place, &error);
    // The snapshot contains all of the cluster's data, so it is private from the start.
    let mut options = OpenOptions::new();
    let options = options.read(true).write(true).create(true).truncate(true).mode(0o600);
    let file = options.open(&part).map_err(failed)?;
    atomic::protect_file(&part, root_ids(), 0o400)?;
    let stored = restore::receive(&file, &request.path, "", chunks).and_then(|()| {
        file.sync_all().map_err(failed)?;
        let verified = Database::new(file).and_then(|database| database.verify());
        verified.map_err(|error| Failed::io("verifying", &place, &error))
    });
    if stored.is_err() {
        let _ = fs::remove_file(&part);
    }
    stored?;
    atomic::rename(&part, &place).map_err(failed)
}

/// Deletes the earlier snapshots whose paths start with `former`.
fn delete_previous(
    root: &Root,
    request: &KeepSnapshotRequest,
    operator: &str,
) -> Result<(), Failed> {
    let KeepSnapshotRequest { owner, id, former, .. } = request;
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let items = &mut ledger.owner_mut(owner, id)?.items;
    let is_former = |path: &str| {
        !former.is_empty() && path.starts_with(former) && !path.starts_with(&request.path)
    };
    for path in items.keys().filter(|path| is_former(path)) {
        let place = root.at(path);
        match atomic::remove(&place) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(Failed::io("removing", &place, &error));
            }
            _ => {}
        }
    }
    items.retain(|path, _| !is_former(path));
    ledger.save(root)
}

/// Records the snapshot in the ledger, so that it is removed with its owner.
fn track(root: &Root, request: &KeepSnapshotRequest, operator: &str) -> Result<(), Failed> {
    let KeepSnapshotRequest { owner, id, path, .. } = request;
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    if let Ownership::Other(other) = ledger.ownership(path, owner) {
        return Err(Failed::conflict(path, other));
    }
    ledger.owner_mut(owner, id)?;
    for path in [path.clone(), format!("{path}.part")] {
        ledger.track(root, owner, &path, ItemKind::File, None);
    }
    ledger.save(root)
}
