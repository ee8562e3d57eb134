//! Drops the leases that could have expired since a backup, with their keys.
//!
//! At 02:00, Patroni's leader key names host 1, with a lease of 30 s. The primary then moves to
//! host 2. A restore of that backup would hand the lock back to host 1, which promotes itself
//! however far it lags. Shortening the lease is not enough, because its holder can renew it by its
//! ID. Removing only the lease would leave its keys for ever. So the keys get the deletions that
//! etcd writes when a lease expires.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use crc_fast::CrcAlgorithm;
use prost::Message as _;

use crate::database::{
    bolt::{Appender, Database, corrupt},
    mvcc::{KEYS, KeyOnly, KeyValue, LEASES, Lease, record_key},
};

/// Bounds the memory for keys. More of them take more passes over the file.
const BYTES_PER_PASS: u64 = if cfg!(test) { 1 << 10 } else { 16 << 20 };

/// What a key needs in a set, besides its own bytes.
const KEY_OVERHEAD_BYTES: u64 = 64;

/// The number of leases and keys that a restore has removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are enough")]
pub struct Dropped {
    pub leases: u64,
    pub keys: u64,
}

/// The leases to drop.
pub(super) struct Expired {
    /// Sorted.
    ids: Vec<i64>,
    /// An upper bound of the memory for their keys.
    key_bytes: u64,
}

fn lease(record: &[u8]) -> io::Result<Lease> {
    Lease::decode(record).map_err(|_| corrupt("a lease cannot be decoded"))
}

impl Expired {
    pub(super) fn find(database: &Database, max_ttl_s: i64) -> io::Result<Self> {
        let mut ids = Vec::new();
        database.visit(LEASES, &mut |_, record| {
            let lease = lease(&record)?;
            if lease.ttl_s <= max_ttl_s {
                ids.push(lease.id);
            }
            Ok(())
        })?;
        ids.sort_unstable();
        Ok(Self { ids, key_bytes: 0 })
    }

    fn contains(&self, id: i64) -> bool {
        id != 0 && self.ids.binary_search(&id).is_ok()
    }

    /// Must be called for every record before [`Self::remove`].
    pub(super) fn measure(&mut self, record: &KeyOnly) {
        if self.contains(record.lease) {
            self.key_bytes += record.key.len() as u64 + KEY_OVERHEAD_BYTES;
        }
    }

    /// Deletes the keys in the revision after `revision`, and adds the buckets to `changed`.
    pub(super) fn remove(
        &self,
        database: &mut Database,
        revision: i64,
        changed: &mut Vec<(&'static [u8], Appender)>,
    ) -> io::Result<Dropped> {
        if self.ids.is_empty() {
            return Ok(Dropped::default());
        }
        let next = revision.checked_add(1).ok_or_else(|| corrupt("its revision is too high"))?;
        let mut records = database.appender(KEYS)?;
        let mut count = 0;
        let passes = self.key_bytes.div_ceil(BYTES_PER_PASS);
        for pass in 0..passes {
            for key in self.attached_keys(database, pass, passes)? {
                let deletion = KeyValue { key, ..KeyValue::default() }.encode_to_vec();
                records.push(database, record_key(next, count, true), deletion)?;
                count += 1;
            }
        }
        let mut kept = BTreeMap::new();
        database.visit(LEASES, &mut |name, record| {
            if !self.contains(lease(&record)?.id) {
                kept.insert(name, record);
            }
            Ok(())
        })?;
        changed.push((KEYS, records));
        changed.push((LEASES, Appender::of(database, kept)?));
        Ok(Dropped { leases: self.ids.len() as u64, keys: count.unsigned_abs() })
    }

    /// The keys of one pass whose latest version has one of these leases.
    fn attached_keys(
        &self,
        database: &Database,
        pass: u64,
        passes: u64,
    ) -> io::Result<BTreeSet<Vec<u8>>> {
        let mut keys = BTreeSet::new();
        database.check(|bucket, _, record| {
            if bucket != KEYS {
                return Ok(());
            }
            // A deletion has no lease.
            let KeyOnly { key, lease, .. } = KeyOnly::of(record)?;
            if !self.contains(lease) {
                keys.remove(&key);
            } else if crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, &key) % passes == pass {
                keys.insert(key);
            }
            Ok(())
        })?;
        Ok(keys)
    }
}
