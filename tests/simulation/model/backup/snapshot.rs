//! The plaintext of snapshots and deltas.

use std::collections::BTreeSet;

use formats::{
    etcd::member,
    name::NodeKey,
    pki::{revocation, serial::Serial},
};
use node::proto::{EtcdQuery, SnapshotSource, failure::Kind};
use planner::host::rendered_file::sha256;
use serde::{Deserialize, Serialize};

use crate::model::{
    ca::CaCopy,
    etcd::{auth::Rules, database::Point},
    names,
    world::{CallResult, Host, World, failed},
};

const CHECKSUM_BYTES: usize = 32;

/// All writes up to a point, and the users and roles.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) point: Point,
    pub(crate) index: u64,
    pub(crate) rules: Rules,
    /// Set instead in the backup of a CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ca: Option<CaCopy>,
}

/// The writes after one point, up to a revision. It has no changes of users and roles.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Delta {
    pub(crate) after: Point,
    pub(crate) to: i64,
}

impl Delta {
    /// Whether it can be applied to the data of a point.
    pub(crate) fn continues(self, point: Point) -> bool {
        self.after.history == point.history && self.after.revision <= point.revision
    }
}

impl Snapshot {
    pub(crate) fn to_text(&self) -> String {
        serde_json::to_string(self).expect("plain data")
    }

    /// Like a snapshot of etcd, it ends with its checksum.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let content = self.to_text().into_bytes();
        let checksum = hex::decode(sha256(&content)).expect("hex");
        [content, checksum].concat()
    }

    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let content = &bytes[..bytes.len().checked_sub(CHECKSUM_BYTES)?];
        serde_json::from_slice(content).ok().filter(|found: &Self| found.to_bytes() == bytes)
    }
}

impl Host {
    pub(crate) fn incarnation(&self) -> u32 {
        member::incarnation(self.ledger.get(names::OWNER).map_or("", |entry| &entry.manifest))
    }

    pub(crate) fn revoked(&self) -> BTreeSet<Serial> {
        self.files.get(names::REVOKED).map_or_default(|file| revocation::parse(&file.content))
    }
}

impl World {
    pub(crate) fn snapshot(&self) -> Snapshot {
        Snapshot {
            point: self.point(),
            index: self.acknowledged,
            rules: self.database.rules.clone(),
            ca: None,
        }
    }

    /// Reads a snapshot from the first of `members` that serves the helper on `from`.
    pub(crate) fn read_snapshot(
        &self,
        from: &NodeKey,
        members: impl IntoIterator<Item = (String, EtcdQuery)>,
    ) -> CallResult<(SnapshotSource, Snapshot)> {
        let mut facts =
            members.into_iter().map(|(node, query)| (node, self.query_etcd(from, &query)));
        let Some((node, fact)) =
            facts.find(|(_, fact)| fact.linearizable && fact.denied.is_empty())
        else {
            return failed(Kind::NotYet, "no member is healthy");
        };
        let snapshot = self.snapshot();
        let size = snapshot.to_text().len() as u64;
        Ok((
            SnapshotSource {
                node,
                version: fact.version,
                revision: fact.revision,
                revoked: revocation::to_wire(&self.hosts[from].revoked()),
                size,
                incarnation: self.hosts[from].incarnation(),
                ..SnapshotSource::default()
            },
            snapshot,
        ))
    }
}
