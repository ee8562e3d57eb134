//! Rewrites a snapshot without its history and its free pages, as a compaction and a
//! defragmentation would.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{self, BufRead},
    ops::ControlFlow,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown},
    path::Path,
};

use aws_lc_rs::digest::{SHA256, digest};

use super::{
    bolt::{Appender, Database, WithoutChecksum},
    chain::ReplayError,
    mvcc::{COMPACTED, KEYS, KeyOnly, META, is_put, record_key, revision_of},
    replay::{Replayed, replay_reporting},
};

/// Bounds the memory to about 20 MB. More records take more passes over the file.
const KEYS_PER_PASS: usize = 800_000;

/// Like [`replay`](super::replay()), and keeps only the data at `target`. The copy is written to
/// `<path>.part`, and then renamed. `report` receives the revision after each delta. Blocks.
pub fn recover(
    path: &Path,
    deltas: impl BufRead,
    target: i64,
    report: impl Fn(i64),
) -> Result<Replayed, ReplayError> {
    replay_reporting(path, deltas, target, report)?;
    let (size, sha256) = compact(path, target)?.append_checksum()?;
    Ok(Replayed { size, sha256 })
}

/// Like [`recover`], for a restore, which needs no checksum. etcd compacts the history itself when
/// it starts, but its file does not shrink. So the copy, which needs space and time, is written
/// only if the file has grown beyond `max_bytes`.
pub fn advance(
    path: &Path,
    deltas: impl BufRead,
    target: i64,
    max_bytes: u64,
    report: impl Fn(i64),
) -> Result<(), ReplayError> {
    if replay_reporting(path, deltas, target, report)?.size_bytes() > max_bytes {
        compact(path, target)?;
    }
    Ok(())
}

fn compact(path: &Path, revision: i64) -> io::Result<WithoutChecksum> {
    let part = path.with_added_extension("part");
    let _ = fs::remove_file(&part);
    let compacted =
        write_copy(path, &part, revision).and_then(|done| fs::rename(&part, path).map(|()| done));
    compacted.inspect_err(|_| drop(fs::remove_file(&part)))
}

fn write_copy(path: &Path, to: &Path, revision: i64) -> io::Result<WithoutChecksum> {
    let source = Database::open(path)?;
    let original = fs::metadata(path)?;
    let file =
        File::options().read(true).write(true).create_new(true).mode(original.mode()).open(to)?;
    fchown(&file, Some(original.uid()), Some(original.gid()))?;
    let mut copy = source.empty_copy(file);
    let mut is_live = live_records(&source, revision)?;
    let names = source.names();
    let mut buckets = Vec::new();
    for name in &names {
        let mut bucket = Appender::empty();
        if name == META {
            let mut meta = source.read(META)?;
            meta.extend(COMPACTED.map(|key| (key.to_vec(), record_key(revision, 0, false))));
            bucket = Appender::of(&mut copy, meta)?;
        } else {
            source.visit(name, &mut |key, value| {
                if name == KEYS && is_live.pop() == Some(false) {
                    return Ok(());
                }
                bucket.push(&mut copy, key, value)
            })?;
        }
        buckets.push((name.as_slice(), bucket));
    }
    copy.commit(buckets)
}

/// For each record, newest first, whether it is the last change of a key that exists. Deletions at
/// `revision` stay too, because etcdutl takes the revision from the last record.
fn live_records(database: &Database, revision: i64) -> io::Result<Vec<bool>> {
    let mut is_live = Vec::new();
    database.visit_backwards(KEYS, |key, _| {
        is_live.push(is_put(key) || revision_of(key) == revision);
        ControlFlow::Continue(())
    })?;
    let passes = is_live.len().div_ceil(KEYS_PER_PASS) as u128;
    for pass in 0..passes {
        let mut seen = HashSet::with_capacity(is_live.len().min(KEYS_PER_PASS));
        let mut index = 0;
        database.visit_backwards(KEYS, |_, record| {
            // A restore reports a record that cannot be decoded.
            if let Ok(KeyOnly { key, .. }) = KeyOnly::of(record) {
                let hash = u128::from_le_bytes(
                    *digest(&SHA256, &key).as_ref().first_chunk().expect("32 bytes"),
                );
                is_live[index] &= hash % passes != pass || seen.insert(hash);
            }
            index += 1;
            ControlFlow::Continue(())
        })?;
    }
    Ok(is_live)
}
