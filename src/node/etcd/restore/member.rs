//! Stages the data of the local member, for a recovery from quorum loss.
//!
//! A member's log can have writes that its database lacks, and only etcd can apply them. Without a
//! quorum it does so only with `force-new-cluster`, and then serves revisions that the lost members
//! have already used. So a copy is forced, on sockets that no client can reach, and only its
//! database is kept. The original is never written.

use std::{io, path::Path, time::Instant};

use store::database::{Database, wal};

use super::{
    TIMEOUT, WAL_BYTES, response,
    staging::{DATABASE, Place, Staging, discard},
};
use crate::{
    etcd::{copies::damage, membership::check_stopped_data},
    failure::Failed,
    files::{bounded, record::root_ids, root::Root, tree::Tree},
    proto::{Outcome, RestoreResponse, StageMemberRequest, failure::Kind},
    state::lock,
    system::{
        account,
        command::{self, WORKING_DIRECTORY},
    },
};

/// The directory of the copy.
const COPY: &str = "forcing";
const LOG: &str = "etcd.log";

/// The sockets are files in the working directory. No quota or compaction may interfere.
const OPTIONS: [&str; 11] = [
    "--force-new-cluster",
    "--name=recovery",
    "--listen-client-urls=unix://localhost:1",
    "--advertise-client-urls=unix://localhost:1",
    "--listen-peer-urls=unix://localhost:2",
    "--initial-advertise-peer-urls=unix://localhost:2",
    "--initial-cluster=recovery=unix://localhost:2",
    "--quota-backend-bytes=-1",
    "--heartbeat-interval=20",
    "--election-timeout=200",
    "--log-level=panic",
];

pub(crate) fn stage_member(
    root: &Root,
    request: &StageMemberRequest,
    operator: &str,
) -> Result<RestoreResponse, Failed> {
    let target = request.staging.clone().unwrap_or_default();
    let data = root.checked_path(&target.data_path)?;
    let member = Tree::open(&data)?.subdirectory("member")?;
    let snap = member.subdirectory("snap")?;
    let wal = match request.wal_path.as_str() {
        "" => member.subdirectory("wal")?,
        separate => Tree::open(&root.checked_path(separate)?)?,
    };
    discard(root, &target, operator)?;
    // etcd preallocates one more segment for the copy, and etcdutl one for the result.
    let needed = snap.size_bytes()? + wal.size_bytes()? + 2 * WAL_BYTES;
    let place = choose_place(root, &target.data_path, needed)?;
    if request.only_checks {
        return Ok(response(Outcome::NotNeeded));
    }
    check_stopped_data(root, &target.owner, &target.data_path, &request.unit)?;
    damage::verify(root, &data)?;

    let staging = Staging::create(root, &target, place, operator)?;
    let work = staging.tree.private_subdirectory(COPY)?;
    let copy = work.private_subdirectory("member")?;
    let copied_snap = copy.private_subdirectory("snap")?;
    let copied_wal = copy.private_subdirectory("wal")?;
    snap.copy_into(&copied_snap)?;
    wal.copy_into(&copied_wal)?;
    let unusable = |why: &str| damage::record_for_log(root, &data, why);
    let last_index = commit_log(&copied_wal).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => unusable(&error.to_string()),
        _ => Failed::io("reading", wal.path(), &error),
    })?;
    if applied_index(&copied_snap) < Some(last_index)
        && let Err(why) = apply_log(root, request, &staging, &copied_snap, last_index)?
    {
        return Err(unusable(&why));
    }
    copied_snap.rename(DATABASE, &staging.tree, DATABASE)?;
    // Later calls open it by its path, so it must not be a link that the member's user has planted.
    staging.tree.open_file(DATABASE)?;
    staging.tree.remove(COPY.as_ref())?;
    staging.tree.change_owner(root_ids())?;
    Ok(response(Outcome::Added))
}

/// Another file system must also have room for the original, which moves there so that the result
/// can take its place.
fn choose_place(root: &Root, data_path: &str, needed_bytes: u64) -> Result<Place, Failed> {
    let near = Place::near(root, data_path)?;
    if near.free_bytes(root) >= needed_bytes {
        return Ok(near);
    }
    let mut others = Place::others(data_path).into_iter();
    let other = others.find(|place| place.free_bytes(root) >= 2 * needed_bytes);
    other.ok_or_else(|| near.lacks_room(root, needed_bytes))
}

/// Returns the index of the last entry.
fn commit_log(log: &Tree) -> io::Result<u64> {
    let names = log.names().map_err(io::Error::other)?;
    let names = names.into_iter().filter_map(|name| name.into_string().ok());
    let segments = names.filter_map(|name| wal::first_index(&name).map(|index| (name, index)));
    let (name, first_index) = segments.max().ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "the write-ahead log has no segment")
    })?;
    wal::commit_all(&log.open_file_to_write(&name).map_err(io::Error::other)?, first_index)
}

/// The last entry that the database has. `None` if etcd was rewriting the pages that were read.
fn applied_index(snap: &Tree) -> Option<u64> {
    let database = Database::new(snap.open_file(DATABASE).ok()?).ok()?;
    Some(database.summary().ok()?.raft_index)
}

/// Runs etcd until its database has the last entry of the log. The inner error is why etcd has
/// rejected the data.
fn apply_log(
    root: &Root,
    request: &StageMemberRequest,
    staging: &Staging,
    snap: &Tree,
    last_index: u64,
) -> Result<Result<(), String>, Failed> {
    let binary = &request.binary;
    let ids = account::ids(root, &request.user, &request.group)?;
    let work = staging.tree.subdirectory(COPY)?;
    work.give_to(ids)?;
    let data_directory = format!("--data-dir={WORKING_DIRECTORY}");
    let arguments = [&OPTIONS[..], &[&data_directory]].concat();
    let log = staging.tree.create_file(LOG)?;
    let mut etcd = command::start_in(&work, ids, binary, &arguments, log)?;
    let started = Instant::now();
    let exit = loop {
        let exit = etcd.try_wait();
        if !matches!(exit, Ok(None)) {
            break exit;
        }
        // A transaction of bbolt is atomic, so etcd needs no graceful shutdown.
        if applied_index(snap) >= Some(last_index) || started.elapsed() > TIMEOUT {
            break etcd.kill().and_then(|()| etcd.wait()).map(Some);
        }
        lock::pause();
    };
    let exit = exit.map_err(|error| Failed::io("waiting for", Path::new(binary), &error))?;
    if applied_index(snap) >= Some(last_index) {
        return Ok(Ok(()));
    }
    let output = bounded::text(&staging.entry(LOG)).unwrap_or_default();
    let is_rejected = exit.is_some_and(|exit| exit.code().is_some())
        && staging.place.free_bytes(root) >= WAL_BYTES;
    if is_rejected {
        return Ok(Err(format!("etcd rejects it: {}", cause(&output))));
    }
    let message = format!("{binary} was stopped before it had applied the member's log");
    Err(Failed::new(Kind::CommandFailed, binary, message)
        .output(&output)
        .hint("The member's data is unchanged. Check the host's memory and disk, and apply again."))
}

/// The message of a panic or a fatal error, without its stack trace.
fn cause(output: &str) -> String {
    let line = output.lines().next().unwrap_or_default();
    let Ok(entry) = serde_json::from_str::<serde_json::Value>(line) else {
        return line.to_owned();
    };
    let parts = ["msg", "error"].map(|field| entry[field].as_str());
    parts.into_iter().flatten().collect::<Vec<_>>().join(": ")
}
