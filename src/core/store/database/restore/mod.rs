//! Turns a snapshot into the database of a restored member, without copying it.
//!
//! | Step | Reads | Appends |
//! |---|---|---|
//! | [`Database::prepare`] | Every page | The users and roles; the deletions of leased keys |
//! | [`Database::write_skeleton`] | The small buckets | Nothing |
//! | [`Database::graft`] | What etcdutl has made of the skeleton | Its buckets; the revision bump |
//!
//! The same snapshot and arguments always give the same keys, so all members agree.

mod graft;
mod leases;
#[cfg(test)]
mod tests;

use std::io;

use crc_fast::{CrcAlgorithm, Digest};
use formats::backup::access::Rules;

pub use leases::Dropped;
use leases::Expired;

use super::{
    bolt::{Appender, Database, corrupt},
    chain::Chain,
    mvcc::{ALARMS, KEYS, KeyOnly, META, is_record_key},
};

/// A database that has passed verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    /// Its revision before any lease was dropped.
    pub revision: i64,
    /// The size of its pages at that time.
    pub size_bytes: u64,
    /// A CRC of its content at that time, by which hosts compare their copies.
    pub checksum: u64,
    /// The version of its storage format, which etcd records since 3.6.
    pub storage_version: String,
    /// Whether authentication is enabled now.
    pub has_authentication: bool,
    /// What was removed.
    pub dropped: Dropped,
}

impl Database {
    /// Reads the whole database, and fails if etcd could not load it. Blocks.
    pub fn verify(&self) -> io::Result<()> {
        self.verify_records(|_| {}).map(drop)
    }

    /// Like [`Self::verify`], and visits each record. Returns a checksum of the content.
    fn verify_records(&self, mut visit: impl FnMut(&KeyOnly)) -> io::Result<u64> {
        let mut checksum = Digest::new(CrcAlgorithm::Crc32Iscsi);
        self.check(|bucket, key, value| {
            checksum.update(key);
            checksum.update(value);
            if bucket == KEYS {
                if !is_record_key(key) {
                    return Err(corrupt("a record has no revision"));
                }
                visit(&KeyOnly::of(value)?);
            }
            Ok(())
        })?;
        Ok(checksum.finalize())
    }

    /// Verifies the database, puts `rules` into it if they [replace](Rules::replace) its own, and
    /// drops the leases whose TTL is at most `max_ttl_s`, with their keys. The alarms are cleared
    /// with them, because they concern the previous members. Blocks.
    pub fn prepare(
        mut self,
        rules: Option<&Rules>,
        max_ttl_s: Option<i64>,
    ) -> io::Result<Prepared> {
        let mut expired = max_ttl_s.map(|limit| Expired::find(&self, limit)).transpose()?;
        let checksum = self.verify_records(|record| {
            if let Some(expired) = &mut expired {
                expired.measure(record);
            }
        })?;
        let version = self.read(META)?.remove(b"storageVersion".as_slice()).unwrap_or_default();
        let own_rules = self.rules()?;
        let rules = rules.filter(|rules| rules.replace(&own_rules));
        let mut prepared = Prepared {
            revision: Chain::of(&self)?.revision,
            size_bytes: self.size_bytes(),
            checksum,
            storage_version: String::from_utf8_lossy(&version).into_owned(),
            has_authentication: rules.unwrap_or(&own_rules).is_enabled,
            dropped: Dropped::default(),
        };
        let mut changed = Vec::new();
        if let Some(rules) = rules {
            changed.extend(self.write_rules(rules)?);
        }
        if let Some(expired) = expired {
            prepared.dropped = expired.remove(&mut self, prepared.revision, &mut changed)?;
            changed.push((ALARMS, Appender::empty()));
        }
        self.commit(changed)?;
        Ok(prepared)
    }
}
