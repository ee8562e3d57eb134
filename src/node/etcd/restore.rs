//! Data of a member out of a snapshot.
//!
//! The data directory belongs to the member's user, which could put a link anywhere in it. So everything that happens in
//! there is done by programs that run as that user.

use std::{
    fs::{self, OpenOptions},
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::Path,
    time::Duration,
};

use formats::backup::revision_flags;
use store::Checked;

use crate::{
    backup, disk_space,
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    install::{self, Pieces},
    proto::{
        KeepSnapshotRequest, Outcome, RestoreDataRequest, RestoreDataResponse, StageHeader,
        StageSnapshotResponse, failure::Kind,
    },
    state::{
        ledger::{ItemKind, Ledger, Standing},
        lock,
    },
    system::{account, command, unit},
};

/// Eight gigabytes on a slow disk, twice.
const LIMIT: Duration = Duration::from_hours(1);

/// What etcd takes for the beginning of its log, in bytes (`wal.go`, `SegmentSizeBytes`).
const LOG: u64 = 64 << 20;

/// Where a data directory is made before it gets its name, below the directory that it is for.
const UNFINISHED: &str = "restoring";

/// Files that people take for a snapshot.
const NO_SNAPSHOT: &str = "If the file is compressed, unpack it. A copy of member/snap/db has no \
    checksum: append one by `{ cat db; openssl dgst -sha256 -binary db; } > snapshot.db`. Otherwise choose another backup.";

/// Takes a snapshot, and keeps it only if it is whole.
pub(crate) fn stage(
    root: &Root,
    header: &StageHeader,
    mut pieces: Pieces,
    operator: &str,
) -> Result<StageSnapshotResponse, Failed> {
    let place = root.wanted(&header.path)?;
    let ids = account::ids(root, &header.user, &header.group)?;
    let part = place.with_added_extension("part");
    enter(root, header, operator)?;
    let failed = |error: &std::io::Error| Failed::io("writing", &place, error);
    // It holds all that the cluster knows, so it stays private meanwhile.
    let mut options = OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(&part).map_err(|error| failed(&error))?;
    atomic::protect_file(&part, ids, 0o400)?;
    let mut content = Checked::default();
    let written = loop {
        match pieces.blocking_recv() {
            None => break Ok(()),
            Some(Err(error)) => break Err(error),
            Some(Ok(piece)) => {
                content.take(&piece);
                if let Err(error) = file.write_all(&piece) {
                    break Err(error);
                }
            }
        }
    };
    let checked = written
        .and_then(|()| file.sync_all())
        .map_err(|error| failed(&error));
    let checked = checked.and_then(|()| check(root, header, content));
    let checked = checked.and_then(|()| storage_version(&header.program, ids, &part));
    if checked.is_err() {
        let _ = fs::remove_file(&part);
    }
    let storage_version = checked?;
    fs::rename(&part, &place).map_err(|error| failed(&error))?;
    Ok(StageSnapshotResponse {
        outcome: Outcome::Added.into(),
        storage_version,
    })
}

/// Has etcdutl read all of a snapshot: a checksum also fits a database that was damaged before it was saved.
fn storage_version(etcdutl: &str, ids: Ids, snapshot: &Path) -> Result<String, Failed> {
    if etcdutl.is_empty() {
        return Ok(String::new());
    }
    let words = [
        "snapshot",
        "status",
        "--write-out=json",
        &snapshot.to_string_lossy(),
    ];
    let status = command::run_as(ids, etcdutl, &words, LIMIT).map_err(|failed| {
        failed.hint("If it calls the database damaged, choose another backup.")
    })?;
    let status: serde_json::Value = serde_json::from_str(&status).unwrap_or_default();
    Ok(status["version"].as_str().unwrap_or_default().to_owned())
}

/// Takes a snapshot from a member, and keeps it here instead of the former ones.
///
/// # Errors
/// No member gives one, or it is not whole. Then the former ones stay.
pub(crate) async fn keep(
    root: &Root,
    request: KeepSnapshotRequest,
    operator: String,
) -> Result<StageSnapshotResponse, Failed> {
    let source = backup::find(root, &request.source.unwrap_or_default()).await?;
    let (sender, pieces) = install::channel();
    let (place, header) = (root.clone(), request.header.unwrap_or_default());
    let staging = tokio::task::spawn_blocking(move || {
        let staged = stage(&place, &header, pieces, &operator)?;
        forget_former(&place, &header, &request.former, &operator)?;
        Ok(staged)
    });
    let reading = backup::read(root, &source, sender, |piece| Ok(piece.into()));
    let (read, staged) = tokio::join!(reading, staging);
    read?;
    staged.map_err(|error| Failed::internal("KeepSnapshot", error))?
}

/// Removes those whose paths begin with `former`.
fn forget_former(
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
        match fs::remove_file(&place) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(Failed::io("removing", &place, &error));
            }
            _ => {}
        }
    }
    items.retain(|path, _| !is_former(path));
    ledger.save(root)
}

/// It goes with its owner, whatever becomes of the restore.
fn enter(root: &Root, header: &StageHeader, operator: &str) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    if let Standing::Other(other) = ledger.standing(&header.path, &header.owner) {
        return Err(Failed::conflict(&header.path, other));
    }
    ledger.owner_mut(&header.owner, &header.id)?;
    for path in [header.path.clone(), format!("{}.part", header.path)] {
        ledger.enter(root, &header.owner, &path, ItemKind::File, None);
    }
    ledger.save(root)
}

fn check(root: &Root, header: &StageHeader, content: Checked) -> Result<(), Failed> {
    let damaged = |why: String| Failed::new(Kind::ChecksumMismatch, &header.path, why);
    let content = content
        .finish()
        .map_err(|why| damaged(format!("the snapshot is damaged: {why}")).hint(NO_SNAPSHOT))?;
    if !header.sha256.is_empty() && header.sha256 != content.sha256 {
        return Err(damaged(
            "the snapshot is another one than its manifest describes".to_owned(),
        ));
    }
    // While the members still run: etcdutl writes all of it once more, and a log of 64 MiB.
    let (wanted, free) = (
        content.size + LOG,
        disk_space::free_bytes(&root.at(&header.data_path)),
    );
    if free < wanted {
        let (wanted, free) = (wanted >> 20, free >> 20);
        let message = format!(
            "the data needs {wanted} MiB in {}, and {free} MiB are free",
            header.data_path
        );
        return Err(Failed::new(Kind::DiskFull, &header.data_path, message)
            .hint("Make room there, for example in the directory `deleted` beside it."));
    }
    Ok(())
}

/// Makes a data directory, unless the member has one.
pub(crate) fn restore(
    root: &Root,
    request: &RestoreDataRequest,
) -> Result<RestoreDataResponse, Failed> {
    let answer = |outcome: Outcome| RestoreDataResponse {
        outcome: outcome.into(),
    };
    let ledger = Ledger::load(root)?;
    let owner = ledger.owners.get(&request.owner);
    let is_data = owner
        .and_then(|owner| owner.items.get(&request.path))
        .is_some_and(|item| item.kind == ItemKind::Data);
    if !is_data {
        let message = format!(
            "{} is not a data directory that was made for {}",
            request.path, request.owner
        );
        return Err(Failed::new(Kind::Foreign, &request.path, message));
    }
    let fact = unit::facts(std::slice::from_ref(&request.unit))?.remove(0);
    if unit::is_up(&fact) {
        return Err(Failed::invalid(
            &request.unit,
            format!("{} is {}, not stopped", request.unit, fact.active_state),
        ));
    }
    let directory = root.wanted(&request.path)?;
    if directory.join("member").exists() {
        return Ok(answer(Outcome::NotNeeded));
    }
    let ids = account::ids(root, &request.user, &request.group)?;
    let unfinished = directory.join(UNFINISHED);
    make(request, ids, &directory, &unfinished)?;
    Ok(answer(Outcome::Added))
}

fn make(
    request: &RestoreDataRequest,
    ids: Ids,
    directory: &Path,
    unfinished: &Path,
) -> Result<(), Failed> {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let (directory, unfinished) = (text(directory), text(unfinished));
    let as_user = |words: &[&str]| command::run_as(ids, words[0], &words[1..], LIMIT);
    let is_apart = !request.wal_path.is_empty();
    let wal = if is_apart {
        format!("{}.{UNFINISHED}", request.wal_path)
    } else {
        format!("{unfinished}/member/wal")
    };
    let clear = || as_user(&["rm", "-rf", "--", &unfinished, &wal]);
    clear()?;
    let [bump, compact] = revision_flags(request.revision_bump);
    let made = as_user(&[
        &request.program,
        "snapshot",
        "restore",
        &request.snapshot,
        "--data-dir",
        &unfinished,
        "--wal-dir",
        &wal,
        "--name",
        &request.member,
        "--initial-cluster",
        &request.initial_cluster,
        "--initial-cluster-token",
        &request.token,
        "--initial-advertise-peer-urls",
        &request.peer_url,
        &bump,
        &compact,
    ]);
    if made.is_err() {
        clear()?;
    }
    made?;
    if is_apart {
        // A log without its database is from a restore that was cut off.
        as_user(&["rm", "-rf", "--", &request.wal_path])?;
        as_user(&["mv", "-T", "--", &wal, &request.wal_path])?;
    }
    // Under its name it is whole: a run that is cut off begins anew.
    as_user(&[
        "mv",
        "-T",
        "--",
        &format!("{unfinished}/member"),
        &format!("{directory}/member"),
    ])?;
    clear().map(|_| ())
}
