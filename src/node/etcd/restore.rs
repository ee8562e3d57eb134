//! Receives and verifies snapshots.

use std::{
    fs::{self, File, OpenOptions},
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::Path,
    time::Duration,
};

use formats::backup::access::Rules;
use store::{Checked, database::Database, trailer};

use crate::{
    backup, disk_space,
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    install::{self, Chunks},
    progress::Tracker,
    proto::{KeepSnapshotRequest, Outcome, StageHeader, StageSnapshotResponse, failure::Kind},
    state::{
        ledger::{ItemKind, Ledger, Ownership},
        lock,
    },
    system::{account, command},
};

/// Enough to process 8 GB twice on a slow disk.
pub(super) const TIMEOUT: Duration = Duration::from_hours(1);

/// The space that etcd preallocates for its first WAL segment (`SegmentSizeBytes` in `wal.go`).
const WAL_BYTES: u64 = 64 << 20;

/// The hint for a file without a manifest, which may not be a snapshot at all.
const NOT_A_SNAPSHOT_HINT: &str = "If the file is a truncated or corrupt snapshot, copy it again \
                                   or choose another backup. If it is compressed, decompress it. \
                                   If it is a complete copy of member/snap/db, which has no \
                                   checksum, append one with `{ cat db; openssl dgst -sha256 \
                                   -binary db; } > snapshot.db`.";

/// Whether a received snapshot must survive a power cut.
#[derive(Clone, Copy)]
enum Durability {
    Synced,
    Cached,
}

/// Receives the snapshot for a restore. It is not synced: an interrupted restore receives it again,
/// and etcdutl verifies the checksum of what it reads back.
pub(crate) fn stage(
    root: &Root,
    header: &StageHeader,
    chunks: Chunks,
    operator: &str,
) -> Result<StageSnapshotResponse, Failed> {
    receive(root, header, chunks, operator, Durability::Cached)
}

/// Receives a snapshot, and keeps it only if it passes verification.
fn receive(
    root: &Root,
    header: &StageHeader,
    mut chunks: Chunks,
    operator: &str,
    durability: Durability,
) -> Result<StageSnapshotResponse, Failed> {
    let place = root.checked_path(&header.path)?;
    let ids = account::ids(root, &header.user, &header.group)?;
    let part = place.with_added_extension("part");
    track(root, header, operator)?;
    let failed = |error: &std::io::Error| Failed::io("writing", &place, error);
    // The snapshot contains all of the cluster's data, so it is private from the start.
    let mut options = OpenOptions::new();
    let options = options.read(true).write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(&part).map_err(|error| failed(&error))?;
    atomic::protect_file(&part, ids, 0o400)?;
    let mut content = needs_hashing(header).then(Checked::default);
    let tracker = Tracker::new(&header.path, 0);
    let written = loop {
        match chunks.blocking_recv() {
            None => break Ok(()),
            Some(Err(error)) => break Err(error),
            Some(Ok(chunk)) => {
                tracker.add(chunk.len());
                if let Some(content) = &mut content {
                    content.take(&chunk);
                }
                if let Err(error) = file.write_all(&chunk) {
                    break Err(error);
                }
            }
        }
    };
    drop(tracker);
    let checked = written.map_err(|error| failed(&error)).and_then(|()| {
        let verify = || {
            check_space(root, header, check(header, content, &file)?)?;
            if let Some(rules) = Rules::parse(&header.rules) {
                Database::open(&part)
                    .and_then(|database| database.carry_over(&rules))
                    .map_err(|error| failed(&error))?;
            }
            storage_version(&header.binary, ids, &part)
        };
        match durability {
            Durability::Cached => verify(),
            // etcdutl reads from the page cache while the disk catches up.
            Durability::Synced => std::thread::scope(|scope| {
                let syncing = scope.spawn(|| file.sync_all());
                let checked = verify();
                let synced = syncing.join().expect("a sync does not panic");
                synced.map_err(|error| failed(&error)).and(checked)
            }),
        }
    });
    if checked.is_err() {
        let _ = fs::remove_file(&part);
    }
    let storage_version = checked?;
    atomic::rename(&part, &place).map_err(|error| failed(&error))?;
    Ok(StageSnapshotResponse {
        outcome: Outcome::Added.into(),
        storage_version,
        has_authentication: needs_hashing(header)
            && Database::open(&place)
                .and_then(|database| database.rules())
                .is_ok_and(|rules| rules.is_enabled),
    })
}

/// Has etcdutl read the whole snapshot, because the checksum also matches a database that was
/// already corrupt when it was saved. Returns the storage version.
pub(super) fn storage_version(etcdutl: &str, ids: Ids, snapshot: &Path) -> Result<String, Failed> {
    if etcdutl.is_empty() {
        return Ok(String::new());
    }
    let words = ["snapshot", "status", "--write-out=json", &snapshot.to_string_lossy()];
    let status = command::run_as(ids, etcdutl, &words, TIMEOUT).map_err(|failed| {
        failed.hint("If etcdutl reports that the database is corrupt, choose another backup.")
    })?;
    let status: serde_json::Value = serde_json::from_str(&status).unwrap_or_default();
    Ok(status["version"].as_str().unwrap_or_default().to_owned())
}

/// Takes a snapshot from a member and stores it on this host. Earlier snapshots are deleted only
/// after the new one is verified.
pub(crate) async fn keep(
    root: &Root,
    request: KeepSnapshotRequest,
    operator: String,
) -> Result<StageSnapshotResponse, Failed> {
    let source = backup::find(root, &request.source.unwrap_or_default()).await?;
    let (sender, chunks) = install::channel();
    let place = root.clone();
    let header = request.header.unwrap_or_default();
    let staging = tokio::task::spawn_blocking(move || {
        let staged = receive(&place, &header, chunks, &operator, Durability::Synced)?;
        delete_previous(&place, &header, &request.former, &operator)?;
        Ok(staged)
    });
    let reading = backup::read(root, &source, sender, |chunk| Ok(chunk.into()));
    let (read, staged) = tokio::join!(reading, staging);
    read?;
    staged.map_err(|error| Failed::internal("KeepSnapshot", error))?
}

/// Deletes the earlier snapshots whose paths start with `former`.
fn delete_previous(
    root: &Root,
    header: &StageHeader,
    former: &str,
    operator: &str,
) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let items = &mut ledger.owner_mut(&header.owner, &header.id)?.items;
    let is_former = |path: &str| {
        !former.is_empty() && path.starts_with(former) && !path.starts_with(&header.path)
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

/// Records the snapshot in the ledger, so that it is removed with its owner even if the restore
/// fails.
fn track(root: &Root, header: &StageHeader, operator: &str) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    if let Ownership::Other(other) = ledger.ownership(&header.path, &header.owner) {
        return Err(Failed::conflict(&header.path, other));
    }
    ledger.owner_mut(&header.owner, &header.id)?;
    for path in [header.path.clone(), format!("{}.part", header.path)] {
        ledger.track(root, &header.owner, &path, ItemKind::File, None);
    }
    ledger.save(root)
}

/// `etcdutl snapshot restore` verifies the checksum at the end of a snapshot, so it is enough to
/// compare that checksum with the manifest. The content is also hashed here if there is no
/// manifest, if this host inspects the backup, or if new rules will replace the checksum. A replay
/// replaces it too, but its result must equal that of the inspecting host.
fn needs_hashing(header: &StageHeader) -> bool {
    header.sha256.is_empty() || !header.binary.is_empty() || !header.rules.is_empty()
}

/// Returns the size of the database.
fn check(header: &StageHeader, content: Option<Checked>, snapshot: &File) -> Result<u64, Failed> {
    let hint =
        if header.sha256.is_empty() { NOT_A_SNAPSHOT_HINT } else { "Choose another backup." };
    let damaged = |why: String| Failed::new(Kind::ChecksumMismatch, &header.path, why).hint(hint);
    let found = match content {
        Some(content) => content.finish().map(|content| (content.size, content.sha256)),
        None => trailer(snapshot).map_err(|error| error.to_string()),
    };
    let (size, sha256) = found.map_err(|why| damaged(format!("the snapshot is corrupt: {why}")))?;
    if !header.sha256.is_empty() && header.sha256 != sha256 {
        let why = "the snapshot is corrupt: its checksum does not match its manifest";
        return Err(damaged(why.to_owned()));
    }
    Ok(size)
}

/// Checks the space while the members are still running. etcdutl writes a copy of the database and
/// one WAL segment.
pub(super) fn check_space(root: &Root, header: &StageHeader, size: u64) -> Result<(), Failed> {
    let needed = size + WAL_BYTES;
    let free = disk_space::free_bytes(&root.at(&header.data_path));
    if free < needed {
        let needed = needed >> 20;
        let free = free >> 20;
        let message = format!(
            "the restored data needs {needed} MiB in {}, but only {free} MiB are free",
            header.data_path
        );
        return Err(Failed::new(Kind::DiskFull, &header.data_path, message)
            .hint("Free up space there, for example in the `deleted` directory beside it."));
    }
    Ok(())
}
