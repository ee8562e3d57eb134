//! The cluster version, and which versions can read the data.

use formats::name::NodeKey;
use semver::Version;

use crate::model::world::{CallResult, World, violation};

impl World {
    /// A member can read only data of its own minor version or of the one before. The data of a
    /// removed member has not followed the cluster's version.
    pub(super) fn check_data_version(&mut self, key: &NodeKey, version: &Version) -> CallResult {
        let cluster_version = self.cluster_minor;
        let is_removed = self.hosts[key].data.is_some_and(|data| !self.is_listed(data.member_id));
        let is_readable = (cluster_version..=cluster_version + 1).contains(&version.minor);
        if !is_readable && !is_removed {
            return violation(format!(
                "{key} runs etcd {version} in a cluster of 3.{cluster_version}"
            ));
        }
        let data = self.host(key).data.as_mut().expect("a member has data");
        if version.minor == 7 && data.log_minor < 6 {
            return violation(format!("{key} panics on entries of 3.5 in its log"));
        }
        data.log_minor = data.log_minor.min(version.minor);
        Ok(())
    }

    /// With `snapshot-count: 1`, a member's log keeps no entries of older versions.
    pub(super) fn compact_logs(&mut self) {
        for key in self.connected() {
            let process = self.process(&key).expect("a connected member");
            let minor = process.version.minor;
            let snapshots_every_entry =
                process.options.get("snapshot-count").map(String::as_str) == Some("1");
            if snapshots_every_entry && let Some(data) = &mut self.host(&key).data {
                data.log_minor = minor;
            }
        }
    }

    /// The leader changes the cluster version once all members are connected.
    pub(super) fn agree_on_version(&mut self) {
        let connected = self.connected();
        let versions = connected.iter().filter_map(|key| self.process(key));
        let mut versions: Vec<u64> = versions.map(|process| process.version.minor).collect();
        versions.sort_unstable();
        let (Some(lowest), Some(highest)) = (versions.first(), versions.last()) else {
            return;
        };
        if connected.len() != self.member_list.len() {
            return;
        }
        if self.downgrade_target == Some(*highest) {
            self.downgrade_target = None;
        }
        let target = self.downgrade_target.unwrap_or(*lowest);
        if target != self.cluster_minor && self.commit() {
            self.cluster_minor = target;
        }
    }
}
