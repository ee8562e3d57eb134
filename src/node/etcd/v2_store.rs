//! Content of the v2 API, with which etcd 3.6 does not start.

use std::time::Duration;

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{FindV2ContentRequest, FindV2ContentResponse},
    system::{account, command},
};

/// The log since the last snapshot of raft, on a slow disk.
const LIMIT: Duration = Duration::from_mins(10);
/// What the findings of `etcdutl check v2store` begin with (`check_command.go`).
const FOUND: &str = "detected custom";

/// Asks etcdutl, as the user that owns the data. It opens neither the database nor a lock, so the member can run.
pub(crate) fn find(
    root: &Root,
    request: &FindV2ContentRequest,
) -> Result<FindV2ContentResponse, Failed> {
    let ids = account::ids(root, &request.user, &request.group)?;
    let words = [
        "check",
        "v2store",
        "--data-dir",
        &request.data_path,
        "--wal-dir",
        &request.wal_path,
    ];
    let Err(failed) = command::run_as(ids, &request.program, &words, LIMIT) else {
        return Ok(FindV2ContentResponse::default());
    };
    let found = failed
        .0
        .output
        .iter()
        .find_map(|line| line.get(line.find(FOUND)?..));
    let found = found.map(str::to_owned).ok_or(failed)?;
    Ok(FindV2ContentResponse { found })
}
