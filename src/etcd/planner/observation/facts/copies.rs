//! The copies of a cluster's data that a host has or can see.

use formats::backup::BucketCopy;
use serde::{Deserialize, Serialize};

/// The copies are read only while no member is healthy, and before a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiesFact {
    /// The database of the data directory if there is one, and then the databases in `deleted`,
    /// newest first.
    pub databases: Vec<DatabaseFact>,
    /// The buckets of the cluster's schedules on this host.
    pub buckets: Vec<BucketCopy>,
    /// The revision that the host's member reported when the copies were read. The member's own
    /// facts are stored without a revision.
    pub member_revision: Option<i64>,
}

/// The database file of a data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseFact {
    /// The data directory.
    pub path: String,
    /// Why it cannot be read; empty if it can.
    pub error: String,
    /// The revision of the database. The write-ahead log may contain later revisions.
    pub revision: i64,
    pub raft_index: u64,
    pub size_bytes: u64,
    /// The peer URLs of the voters.
    pub voters: Vec<String>,
}
