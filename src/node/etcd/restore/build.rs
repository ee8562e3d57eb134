//! Turns the staged database into a member's data, while the member may still be running.

use std::{fs, io};

use formats::backup::access::Rules;
use prost::Message as _;
use store::database::Database;

use super::{
    TIMEOUT, response,
    staging::{self, DATABASE, Staging},
};
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{
        BuildDataRequest, Outcome, PrepareDatabaseRequest, PrepareDatabaseResponse,
        RestoreResponse, failure::Kind,
    },
    system::{
        account,
        command::{self, WORKING_DIRECTORY},
    },
};

/// The response of [`prepare`], for a repeated call.
const PREPARED: &str = "prepared";
/// The directory in which etcdutl works.
const UNFINISHED: &str = "building";
const SKELETON: &str = "skeleton.db";
/// The database while its revision is bumped, which a repeated call must not do again.
const GRAFTING: &str = "grafting";

pub(crate) fn prepare(
    root: &Root,
    request: PrepareDatabaseRequest,
) -> Result<PrepareDatabaseResponse, Failed> {
    let target = request.staging.unwrap_or_default();
    let staging = Staging::open(root, &target)?;
    if let Ok(recorded) = input::read(staging.entry(PREPARED), input::TEXT_FILE_BYTES) {
        return PrepareDatabaseResponse::decode(recorded.as_slice())
            .map_err(|_| staging::missing(&target.data_path));
    }
    let rules = Rules::parse(&request.rules);
    let prepared = Database::open(&staging.entry(DATABASE))
        .and_then(|database| database.prepare(rules.as_ref(), request.max_lease_ttl_s))
        .map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => {
                Failed::new(Kind::ChecksumMismatch, &target.data_path, error.to_string())
                    .hint("No data was replaced. Choose another backup.")
            }
            _ => staging.failed("verifying", &error),
        })?;
    let response = PrepareDatabaseResponse {
        revision: prepared.revision,
        size_bytes: prepared.size_bytes,
        checksum: prepared.checksum,
        storage_version: prepared.storage_version,
        has_authentication: prepared.has_authentication,
        dropped_leases: prepared.dropped.leases,
        dropped_keys: prepared.dropped.keys,
    };
    fs::write(staging.entry(PREPARED), response.encode_to_vec())
        .map_err(|error| staging.failed("preparing", &error))?;
    Ok(response)
}

/// Leaves `member` and `wal` in a directory that gets its final name only once they are synced.
pub(crate) fn build(root: &Root, request: &BuildDataRequest) -> Result<RestoreResponse, Failed> {
    let target = request.staging.clone().unwrap_or_default();
    let staging = Staging::open(root, &target)?;
    let built = staging::built(&request.token);
    if staging.has(&built) {
        return Ok(response(Outcome::NotNeeded));
    }
    if !staging.has(PREPARED) || !staging.has(DATABASE) {
        return Err(staging::missing(&target.data_path));
    }
    let ids = account::ids(root, &request.user, &request.group)?;
    let failed = |error: io::Error| staging.failed("restoring", &error);
    let file = staging.tree.open_file_to_write(DATABASE)?;
    let database = Database::new(file.try_clone().map_err(failed)?).map_err(failed)?;

    staging.tree.remove(UNFINISHED.as_ref())?;
    let work = staging.tree.private_subdirectory(UNFINISHED)?;
    database.write_skeleton(work.create_file(SKELETON)?).map_err(failed)?;
    work.give_to(ids)?;
    let arguments = [
        "snapshot",
        "restore",
        &format!("{WORKING_DIRECTORY}/{SKELETON}"),
        &format!("--data-dir={WORKING_DIRECTORY}/data"),
        &format!("--wal-dir={WORKING_DIRECTORY}/wal"),
        &format!("--name={}", request.member),
        &format!("--initial-cluster={}", request.initial_cluster),
        &format!("--initial-cluster-token={}", request.token),
        &format!("--initial-advertise-peer-urls={}", request.peer_url),
    ];
    command::run_in(&work, ids, &request.binary, &arguments, TIMEOUT)?;

    let member = work.subdirectory("data")?.subdirectory("member")?;
    let snap = member.subdirectory("snap")?;
    let restored = Database::new(snap.open_file(DATABASE)?).map_err(failed)?;
    staging.tree.rename(DATABASE, &staging.tree, GRAFTING)?;
    database.graft(&restored, request.revision_bump).map_err(failed)?;
    staging.tree.rename(GRAFTING, &snap, DATABASE)?;
    snap.change_owner(ids)?;
    file.sync_all().map_err(failed)?;
    work.subdirectory("data")?.rename("member", &work, "member")?;
    // etcdutl syncs its files, but not all of their directories.
    for directory in [&snap, &member, &work.subdirectory("wal")?, &work] {
        directory.sync()?;
    }
    staging.tree.rename(UNFINISHED, &staging.tree, &built)?;
    staging.tree.sync()?;
    Ok(response(Outcome::Added))
}
