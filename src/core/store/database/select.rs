//! Reads some keys from a snapshot and its deltas, without building a database.
//!
//! etcd orders its records by revision, not by key, so a selection reads all of them once. It holds
//! only the newest value of each selected key.

use std::{
    collections::BTreeMap,
    io::{self, BufRead},
};

use formats::etcd::key::{Change, Stored};
use prost::Message as _;

use super::{
    bolt::Database,
    chain::{Chain, Next, ReplayError},
    mvcc::{KEYS, KeyOnly, KeyValue, is_put},
};

/// The selected keys that exist at a revision.
pub struct Selection {
    /// The revision.
    pub revision: i64,
    /// By key.
    pub keys: BTreeMap<Vec<u8>, Stored>,
}

impl Selection {
    /// Reads the keys of a snapshot at its own revision. `report` receives the number of bytes that
    /// were read so far. Blocks.
    pub fn of_snapshot(
        database: &Database,
        is_selected: impl Fn(&[u8]) -> bool,
        report: impl Fn(u64),
    ) -> io::Result<Self> {
        let mut selection = Self { revision: Chain::of(database)?.revision, keys: BTreeMap::new() };
        let mut read_bytes = 0;
        let undecodable = |_| io::Error::new(io::ErrorKind::InvalidData, "a record is corrupt");
        database.visit(KEYS, &mut |position, record| {
            read_bytes += record.len() as u64;
            report(read_bytes);
            let key = KeyOnly::of(&record)?.key;
            if is_selected(&key) {
                let pair = KeyValue::decode(record.as_slice()).map_err(undecodable)?;
                selection.set(key, is_put(&position).then(|| stored(pair)));
            }
            Ok(())
        })?;
        Ok(selection)
    }

    /// Applies the deltas that follow `database`, as [`replay`](super::replay()) does. Blocks.
    pub fn advance(
        &mut self,
        database: &Database,
        deltas: impl BufRead,
        target: i64,
        is_selected: impl Fn(&[u8]) -> bool,
        report: impl Fn(i64),
    ) -> Result<(), ReplayError> {
        let mut apply = |next: Next| {
            if is_selected(&next.pair.key) {
                let Change { key, stored, .. } = change(next);
                self.set(key, stored);
            }
            Ok(())
        };
        Chain::of(database)?.follow(deltas, target, &mut apply, report)?;
        self.revision = target;
        Ok(())
    }

    fn set(&mut self, key: Vec<u8>, stored: Option<Stored>) {
        match stored {
            Some(stored) => self.keys.insert(key, stored),
            None => self.keys.remove(&key),
        };
    }
}

/// Visits the changes of a delta after revision `after`, up to `last`. Blocks.
pub fn changes(
    delta: impl BufRead,
    after: i64,
    last: i64,
    mut visit: impl FnMut(Change),
) -> Result<(), ReplayError> {
    let mut apply = |next| {
        visit(change(next));
        Ok(())
    };
    Chain::at(after).follow(delta, last, &mut apply, |_| {})
}

fn change(next: Next) -> Change {
    let Next { revision, mut pair, .. } = next;
    let key = std::mem::take(&mut pair.key);
    Change { revision, key, stored: (!pair.is_deletion()).then(|| stored(pair)) }
}

fn stored(pair: KeyValue) -> Stored {
    Stored { value: pair.value, has_lease: pair.lease != 0 }
}
