//! The facts that distinguish two copies of a cluster's data.

use std::{io, ops::ControlFlow};

use serde_json::Value;

use super::{bolt::Database, mvcc};

/// The state of a member's database file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The revision of its last change.
    pub revision: i64,
    /// The last raft entry that was applied. Unlike the revision, a change of users raises it.
    pub raft_index: u64,
    /// The size without the space that etcd has preallocated.
    pub size_bytes: u64,
    /// The sorted peer URLs of the voters.
    pub voters: Vec<String>,
}

impl Database {
    /// Reads a few pages, whatever the size of the database.
    pub fn summary(&self) -> io::Result<Summary> {
        // A compaction can remove the last change, if that was a deletion.
        let mut revision = mvcc::compacted_revision(self)?;
        self.visit_backwards(mvcc::KEYS, |key, _| {
            revision = revision.max(mvcc::revision_of(key));
            ControlFlow::Break(())
        })?;
        let meta = self.read(mvcc::META)?;
        let index = meta.get(b"consistent_index".as_slice()).and_then(|bytes| bytes.first_chunk());
        let mut voters = Vec::new();
        // Each is a `membership.Member` in JSON.
        for member in self.read(b"members")?.values() {
            let member: Value = serde_json::from_slice(member)?;
            if member["isLearner"] != true {
                let urls = member["peerURLs"].as_array().into_iter().flatten();
                voters.extend(urls.filter_map(Value::as_str).map(str::to_owned));
            }
        }
        voters.sort();
        Ok(Summary {
            revision,
            raft_index: index.map_or(0, |bytes| u64::from_be_bytes(*bytes)),
            size_bytes: self.size_bytes(),
            voters,
        })
    }
}
