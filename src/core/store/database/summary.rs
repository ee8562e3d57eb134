//! The facts that distinguish two copies of a cluster's data.

use std::{collections::BTreeSet, io, ops::ControlFlow};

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
    /// The sorted peer URLs of the members. That includes learners, because etcd up to 3.5.19 does
    /// not record their promotion.
    pub peer_urls: Vec<String>,
    /// The sorted IDs of the members, and of those that were removed.
    pub member_ids: Vec<u64>,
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
        let members = self.read(b"members")?;
        let mut peer_urls = Vec::new();
        // Each is a `membership.Member` in JSON.
        for member in members.values() {
            let member: Value = serde_json::from_slice(member)?;
            let urls = member["peerURLs"].as_array().into_iter().flatten();
            peer_urls.extend(urls.filter_map(Value::as_str).map(str::to_owned));
        }
        peer_urls.sort();
        let mut member_ids = BTreeSet::new();
        for id in members.keys().chain(self.read(b"members_removed")?.keys()) {
            member_ids.extend(u64::from_str_radix(&String::from_utf8_lossy(id), 16));
        }
        Ok(Summary {
            revision,
            raft_index: index.map_or(0, |bytes| u64::from_be_bytes(*bytes)),
            size_bytes: self.size_bytes(),
            peer_urls,
            member_ids: member_ids.into_iter().collect(),
        })
    }
}
