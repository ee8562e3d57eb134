//! Lets etcdutl restore a database of any size in constant time.
//!
//! `etcdutl snapshot restore` copies, hashes and scans the whole file, but changes only the members
//! and the raft index. So it gets a skeleton: a snapshot without keys and leases. It writes the WAL
//! and those small buckets as its own version needs them, and they are then appended to the full
//! database.

use std::{fs::File, io};

use crate::database::{
    bolt::{Appender, Database, corrupt},
    chain::Chain,
    mvcc::{KEYS, LEASES, META, SCHEDULED_COMPACTION, record_key},
};

/// The buckets that can be large, and that etcdutl does not change.
const LARGE: [&[u8]; 2] = [KEYS, LEASES];

impl Database {
    /// Writes a snapshot with everything but the keys and the leases to the empty `file`.
    pub fn write_skeleton(&self, file: File) -> io::Result<()> {
        let mut skeleton = self.empty_copy(file);
        let names = self.names();
        let mut buckets = Vec::new();
        for name in names.iter().map(Vec::as_slice) {
            let bucket = if LARGE.contains(&name) {
                Appender::empty()
            } else {
                Appender::copy(&mut skeleton, self, name)?
            };
            buckets.push((name, bucket));
        }
        skeleton.commit(buckets)?.append_checksum().map(drop)
    }

    /// Takes everything but the keys and the leases from the `restored` skeleton. Then adds `bump`
    /// to the revision and marks all earlier ones as compacted, as etcdutl does with
    /// `--bump-revision` and `--mark-compacted`. Returns the new revision. The file is not synced.
    pub fn graft(mut self, restored: &Self, bump: i64) -> io::Result<i64> {
        for name in LARGE {
            restored.visit(name, &mut |_, _| {
                Err(io::Error::other("this version of etcdutl writes keys or leases in a restore"))
            })?;
        }
        let last = Chain::of(&self)?.revision;
        self.take_buckets(restored, &LARGE)?;
        let mut records = self.appender(KEYS)?;
        let revision = last.checked_add(bump).ok_or_else(|| corrupt("its revision is too high"))?;
        let position = record_key(revision, 0, false);
        records.push(&mut self, position.clone(), Vec::new())?;
        let mut meta = restored.read(META)?;
        meta.insert(SCHEDULED_COMPACTION.to_vec(), position);

        let mut changed = vec![(KEYS, records), (META, Appender::of(&mut self, meta)?)];
        let names = restored.names();
        for name in names.iter().map(Vec::as_slice) {
            if !LARGE.contains(&name) && name != META {
                changed.push((name, Appender::copy(&mut self, restored, name)?));
            }
        }
        self.commit(changed)?;
        Ok(revision)
    }
}
