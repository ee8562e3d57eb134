//! Applies deltas to a staged snapshot, while the members are still running.

use std::{fs, io::BufReader};

use store::{
    ChunkReader,
    database::{self, ReplayError},
};

use super::restore::{check_space, storage_version};
use crate::{
    failure::Failed,
    files::root::Root,
    install::Chunks,
    progress::Tracker,
    proto::{ReplayDeltasResponse, ReplayHeader, failure::Kind},
    state::ledger::{Ledger, Ownership},
    system::account,
};

/// Keeps the snapshot only if it reaches the requested revision and passes verification.
pub(crate) fn replay(
    root: &Root,
    header: ReplayHeader,
    chunks: Chunks,
) -> Result<ReplayDeltasResponse, Failed> {
    let staged = header.staged.unwrap_or_default();
    let place = root.checked_path(&staged.path)?;
    if !matches!(Ledger::load(root)?.ownership(&staged.path, &staged.owner), Ownership::Own) {
        return Err(Failed::unmanaged(&staged.path));
    }
    let ids = account::ids(root, &staged.user, &staged.group)?;
    let deltas = BufReader::new(ChunkReader::new(chunks));
    let tracker = Tracker::new(&staged.path, header.revision.unsigned_abs());
    let report = |revision: i64| tracker.set(revision.unsigned_abs());
    let replayed =
        database::recover(&place, deltas, header.revision, report).map_err(|error| match error {
            ReplayError::Io(error) => Failed::io("applying the deltas to", &place, &error),
            other => Failed::new(
                Kind::ChecksumMismatch,
                &staged.path,
                format!("the deltas cannot be applied: {other}"),
            )
            .hint(
                "Choose an earlier time or revision, or set restore.from to a snapshot without a \
                 target.",
            ),
        });
    let checked = replayed.and_then(|replayed| {
        check_space(root, &staged, replayed.size)?;
        storage_version(&staged.binary, ids, &place)?;
        Ok(ReplayDeltasResponse { size: replayed.size, sha256: replayed.sha256 })
    });
    if checked.is_err() {
        let _ = fs::remove_file(&place);
    }
    checked
}
