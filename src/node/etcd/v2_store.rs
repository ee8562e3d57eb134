//! Detects v2 API content, which prevents etcd 3.6 from starting.

use std::time::Duration;

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{FindV2ContentRequest, FindV2ContentResponse},
    system::{account, command},
};

/// Enough to read the WAL since the last Raft snapshot on a slow disk.
const TIMEOUT: Duration = Duration::from_mins(10);
/// The prefix of the findings of `etcdutl check v2store` (`check_command.go`).
const FINDING_PREFIX: &str = "detected custom";

/// Runs etcdutl as the data's user. It neither opens the database nor takes a lock, so the member
/// can keep running.
pub(crate) fn find(
    root: &Root,
    request: &FindV2ContentRequest,
) -> Result<FindV2ContentResponse, Failed> {
    let ids = account::ids(root, &request.user, &request.group)?;
    let words =
        ["check", "v2store", "--data-dir", &request.data_path, "--wal-dir", &request.wal_path];
    let Err(failed) = command::run_as(ids, &request.binary, &words, TIMEOUT) else {
        return Ok(FindV2ContentResponse::default());
    };
    let found = failed.0.output.iter().find_map(|line| line.get(line.find(FINDING_PREFIX)?..));
    let found = found.map(str::to_owned).ok_or(failed)?;
    Ok(FindV2ContentResponse { found })
}
