//! Stages a snapshot that arrives in chunks.

use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
    sync::mpsc,
    thread,
};

use store::Checked;

use super::{
    WAL_BYTES, response,
    staging::{DATABASE, Place, Staging, discard},
};
use crate::{
    failure::Failed,
    files::root::Root,
    install::Chunks,
    progress::Tracker,
    proto::{Outcome, RestoreResponse, StageHeader, failure::Kind},
};

/// The disk starts to write after this many bytes, instead of at the final sync.
const FLUSH_BYTES: usize = 64 << 20;

/// The hint for a file without a manifest, which may not be a snapshot at all.
const NOT_A_SNAPSHOT_HINT: &str = "If the file is a truncated or corrupt snapshot, copy it again \
                                   or choose another backup. If it is compressed, decompress it. \
                                   If it is a complete copy of member/snap/db, which has no \
                                   checksum, append one with `{ cat db; openssl dgst -sha256 \
                                   -binary db; } > snapshot.db`.";

/// Keeps the snapshot only if its checksum matches.
pub(crate) fn stage(
    root: &Root,
    header: StageHeader,
    chunks: Chunks,
    operator: &str,
) -> Result<RestoreResponse, Failed> {
    let request = header.staging.unwrap_or_default();
    discard(root, &request, operator)?;
    let place = Place::near(root, &request.data_path)?;
    let needed = header.size_bytes.saturating_add(WAL_BYTES);
    if place.free_bytes(root) < needed {
        return Err(place.lacks_room(root, needed));
    }
    let staging = Staging::create(root, &request, place, operator)?;
    let file = staging.tree.create_file(DATABASE)?;
    if let Err(failed) = receive(&file, &request.data_path, &header.sha256, chunks) {
        staging.tree.remove(DATABASE.as_ref())?;
        return Err(failed);
    }
    Ok(response(Outcome::Added))
}

/// Writes a snapshot to `file`, and verifies the checksum at its end. That must also equal
/// `sha256`, unless this is empty. Progress and errors are reported for `path`.
pub(crate) fn receive(file: &File, path: &str, sha256: &str, chunks: Chunks) -> Result<(), Failed> {
    let content = write(file, path, chunks);
    let content = content.map_err(|error| Failed::io("writing to", Path::new(path), &error))?;
    let hint = if sha256.is_empty() { NOT_A_SNAPSHOT_HINT } else { "Choose another backup." };
    let damaged = |why: &str| {
        Failed::new(Kind::ChecksumMismatch, path, format!("the snapshot is corrupt: {why}"))
            .hint(hint)
    };
    let found = content.finish().map_err(|why| damaged(&why))?;
    if !sha256.is_empty() && sha256 != found.sha256 {
        return Err(damaged("its checksum does not match its manifest"));
    }
    Ok(())
}

fn write(mut file: &File, path: &str, mut chunks: Chunks) -> io::Result<Checked> {
    let tracker = Tracker::new(path, 0);
    thread::scope(|scope| {
        let (flush, requests) = mpsc::sync_channel(0);
        let flusher = scope.spawn(move || requests.iter().try_for_each(|()| file.sync_data()));
        let mut content = Checked::default();
        let mut unflushed = 0;
        while let Some(chunk) = chunks.blocking_recv().transpose()? {
            tracker.add(chunk.len());
            content.take(&chunk);
            file.write_all(&chunk)?;
            unflushed += chunk.len();
            if unflushed >= FLUSH_BYTES && flush.try_send(()).is_ok() {
                unflushed = 0;
            }
        }
        drop(flush);
        // The kernel reports a failed write to only one sync.
        flusher.join().expect("a sync does not panic")?;
        Ok(content)
    })
}
