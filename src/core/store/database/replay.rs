//! Applies deltas to a snapshot file.
//!
//! etcd stores each change under its revision, so a replay appends the records that the member
//! itself wrote (`storeTxnWrite` in `kvstore_txn.go`). The same input always gives the same bytes.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufRead},
    path::Path,
};

use prost::Message;

use super::{
    bolt::{Appender, Database, WithoutChecksum},
    chain::{Chain, Next, ReplayError},
    mvcc::{KEYS, LEASES, Lease, record_key},
};

/// The TTL of a lease that ended before its delta was saved.
const UNKNOWN_TTL_S: i64 = 60;

/// The resulting snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replayed {
    /// Size of the database in bytes.
    pub size: u64,
    /// SHA-256 of the database in hex.
    pub sha256: String,
}

/// Brings the snapshot at `path` to revision `target` with `deltas`, which are concatenated in
/// order. After an error, the file has no valid checksum or is unchanged. Blocks.
pub fn replay(path: &Path, deltas: impl BufRead, target: i64) -> Result<Replayed, ReplayError> {
    let (size, sha256) = replay_reporting(path, deltas, target, |_| {})?.append_checksum()?;
    Ok(Replayed { size, sha256 })
}

/// Like [`replay`], and reports the revision after each delta.
pub(super) fn replay_reporting(
    path: &Path,
    deltas: impl BufRead,
    target: i64,
    report: impl Fn(i64),
) -> Result<WithoutChecksum, ReplayError> {
    let mut replay = Replay::open(path)?;
    let chain = Chain::of(&replay.database)?;
    chain.follow(deltas, target, &mut |next| replay.append(next), report)?;
    Ok(replay.finish()?)
}

struct Replay {
    database: Database,
    keys: Appender,
    leases: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The IDs of the leases that the snapshot lacks.
    granted: BTreeSet<i64>,
    /// The keys that are attached to a lease in `granted`, with its ID.
    attached: BTreeMap<Vec<u8>, i64>,
}

impl Replay {
    fn open(path: &Path) -> io::Result<Self> {
        let database = Database::open(path)?;
        Ok(Self {
            keys: database.appender(KEYS)?,
            leases: database.read(LEASES)?,
            granted: BTreeSet::new(),
            attached: BTreeMap::new(),
            database,
        })
    }

    fn append(&mut self, next: Next) -> io::Result<()> {
        let Next { revision, index, pair, ttl_s } = next;
        let key = record_key(revision, index, pair.is_deletion());
        self.keys.push(&mut self.database, key, pair.encode_to_vec())?;
        self.attach(pair.key, pair.lease, ttl_s);
        Ok(())
    }

    /// Records the lease of a changed key, which is 0 for a deletion. A key whose lease does not
    /// exist would never expire.
    fn attach(&mut self, key: Vec<u8>, id: i64, ttl_s: Option<i64>) {
        let name = id.to_be_bytes().to_vec();
        if id != 0 && (ttl_s.is_some() || !self.leases.contains_key(&name)) {
            let ttl_s = ttl_s.unwrap_or(UNKNOWN_TTL_S);
            if self.leases.insert(name, Lease { id, ttl_s }.encode_to_vec()).is_none() {
                self.granted.insert(id);
            }
        }
        if self.granted.contains(&id) {
            self.attached.insert(key, id);
        } else {
            self.attached.remove(&key);
        }
    }

    fn finish(mut self) -> io::Result<WithoutChecksum> {
        // A new leader spreads the expiries of its leases (`Promote` in `lessor.go`), so leases
        // that have ended would delay the expiry of the others.
        let in_use = self.attached.into_values().collect();
        for id in self.granted.difference(&in_use) {
            self.leases.remove(id.to_be_bytes().as_slice());
        }
        let leases = Appender::of(&mut self.database, self.leases)?;
        self.database.commit([(KEYS, self.keys), (LEASES, leases)])
    }
}
