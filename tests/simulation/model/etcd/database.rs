//! The contents and the size of the database.

use std::collections::BTreeSet;

use formats::name::NodeKey;
use serde::{Deserialize, Serialize};

use super::auth::Rules;
use crate::model::world::{Effect, Host, Recovery, World};

/// The size of the current keys.
pub(crate) const LIVE_BYTES: i64 = 20_480;
const DEFAULT_QUOTA_BYTES: i64 = 2 << 30;

/// Stands for all writes up to one of them. Later points are greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Point {
    /// Differs between clusters that started empty.
    pub(crate) lineage: u64,
    /// Changes whenever writes may have been dropped, so that a revision has one meaning within it.
    pub(crate) history: u64,
    pub(crate) revision: i64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Database {
    /// The point at the log index 0. Each entry adds one revision.
    pub(crate) start: Point,
    pub(crate) rules: Rules,
    pub(crate) compacted_revision: i64,
    /// The size of the revisions that a compaction discards.
    pub(crate) history_bytes: i64,
    pub(crate) has_space_alarm: bool,
    pub(crate) removed_members: BTreeSet<u64>,
}

impl World {
    /// The last acknowledged write.
    pub(crate) fn point(&self) -> Point {
        let start = self.database.start;
        Point { revision: start.revision + self.acknowledged.cast_signed(), ..start }
    }

    /// Forgets a cluster of which no member is left, so that the next member to start creates a new
    /// one.
    pub(crate) fn end_cluster(&mut self) {
        let next = self.database.start.history + 1;
        self.database = Database {
            start: Point { lineage: next, history: next, revision: 0 },
            ..Database::default()
        };
        self.member_list.clear();
        self.served_revision = 0;
        self.cluster_id += 1;
        self.cluster_minor = self.desired.version.minor;
        (self.acknowledged, self.leader, self.downgrade_target, self.disrupted) =
            (0, None, None, None);
        self.recovery = Recovery::None;
    }

    pub(crate) fn used_bytes(&self) -> i64 {
        LIVE_BYTES + self.database.history_bytes
    }

    pub(crate) fn file_bytes(&self, key: &NodeKey) -> i64 {
        self.used_bytes() + self.hosts[key].fragmented_bytes
    }

    /// What a new member inherits. The leader sends it its whole file, including the free pages
    /// (bbolt's `Tx.WriteTo`).
    pub(super) fn leaders_fragmented_bytes(&self) -> i64 {
        let leads =
            |host: &&Host| host.data.is_some_and(|data| Some(data.member_id) == self.leader);
        self.hosts.values().find(leads).map_or(0, |host| host.fragmented_bytes)
    }

    /// `None` unless the host runs a member of the current cluster. No other can raise its alarm.
    fn quota_bytes(&self, key: &NodeKey) -> Option<i64> {
        let process = self.process(key).filter(|process| {
            self.is_in_current_cluster(key) && self.is_listed(process.member_id)
        })?;
        let quota = process.options.get("quota-backend-bytes");
        Some(quota.and_then(|quota| quota.parse().ok()).unwrap_or(DEFAULT_QUOTA_BYTES))
    }

    /// Clients overwrite keys until etcd raises the NOSPACE alarm.
    pub(crate) fn fill_database(&mut self) {
        let quota = self.hosts.keys().filter_map(|key| self.quota_bytes(key)).min();
        if let Some(quota) = quota
            && self.commit()
        {
            self.database.history_bytes = quota;
            self.database.has_space_alarm = true;
        }
    }

    /// Returns whether there was anything to compact.
    pub(crate) fn compact(&mut self) -> bool {
        self.effects.push(Effect::Compaction);
        let (freed, revision) =
            (std::mem::take(&mut self.database.history_bytes), self.point().revision);
        for host in self.hosts.values_mut().filter(|host| host.data.is_some()) {
            host.fragmented_bytes += freed;
        }
        std::mem::replace(&mut self.database.compacted_revision, revision) != revision
    }

    /// Returns whether there was an alarm. The next write raises it again if a member is still over
    /// its quota.
    pub(crate) fn disarm(&mut self) -> bool {
        let is_full =
            |key| self.quota_bytes(key).is_some_and(|quota| self.file_bytes(key) >= quota);
        let stays = self.hosts.keys().any(is_full);
        std::mem::replace(&mut self.database.has_space_alarm, stays)
    }
}
