//! The copies of a cluster's data that a host has or can see.

use std::collections::BTreeSet;

use formats::{backup::BucketCopy, pki::serial::Serial};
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
    /// The serial numbers in the revocation lists beside those databases. `None` without a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<BTreeSet<Serial>>,
    /// Whether an unfinished restore has built data that only needs to be installed.
    #[serde(default)]
    pub has_built_data: bool,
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
    /// The peer URLs of the members.
    #[serde(rename = "voters")]
    pub peer_urls: Vec<String>,
    /// The IDs of the members, and of those that were removed. Empty if they were not stored.
    #[serde(default)]
    pub member_ids: BTreeSet<u64>,
    /// When the file was last written, if that was stored.
    #[serde(default)]
    pub modified_ms: Option<i64>,
    /// Why a recovery could not apply the log to it; empty if none has failed.
    #[serde(default)]
    pub log_error: String,
}
