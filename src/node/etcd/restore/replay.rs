//! Applies deltas to the staged database.

use std::io::BufReader;

use store::{
    ChunkReader,
    database::{self, ReplayError},
};

use super::{
    response,
    staging::{DATABASE, Staging},
};
use crate::{
    failure::Failed,
    files::root::Root,
    install::Chunks,
    progress::Tracker,
    proto::{Outcome, ReplayHeader, RestoreResponse, failure::Kind},
};

/// Keeps the database only if it reaches the requested revision.
pub(crate) fn replay(
    root: &Root,
    header: ReplayHeader,
    chunks: Chunks,
) -> Result<RestoreResponse, Failed> {
    let request = header.staging.unwrap_or_default();
    let staging = Staging::open(root, &request)?;
    let deltas = BufReader::new(ChunkReader::new(chunks));
    let tracker = Tracker::new(&request.data_path, header.revision.unsigned_abs());
    let report = |revision: i64| tracker.set(revision.unsigned_abs());
    let path = staging.entry(DATABASE);
    let Err(error) = database::advance(&path, deltas, header.revision, header.max_bytes, report)
    else {
        return Ok(response(Outcome::Updated));
    };
    let failed = match error {
        ReplayError::Io(error) => staging.failed("applying the deltas to", &error),
        other => Failed::new(
            Kind::ChecksumMismatch,
            &request.data_path,
            format!("the deltas cannot be applied: {other}"),
        )
        .hint(
            "Choose an earlier time or revision, or set restore.from to a snapshot without a \
             target.",
        ),
    };
    staging.tree.remove(DATABASE.as_ref())?;
    Err(failed)
}
