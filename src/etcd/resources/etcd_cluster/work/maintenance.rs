//! Maintenance of running members' data.

use host::{
    proto::{CompactRequest, EtcdQuery, MaintainRequest, maintain_request::Work},
    rpc,
};
use planner::name::NodeKey;
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{etcd_cluster::observe, remote::requests::ensured};

/// Timeout of one operation, in milliseconds. A large database takes minutes.
const LIMIT_MS: u32 = 10 * 60 * 1000;

impl ClusterWork<'_> {
    /// Runs one maintenance operation on a node's member.
    pub(super) async fn maintain(
        &self,
        key: &NodeKey,
        work: Work,
        version: &str,
    ) -> Result<Ensure, HostError> {
        let request = MaintainRequest {
            etcd: Some(EtcdQuery { timeout_ms: LIMIT_MS, ..observe::member(self.desired, key) }),
            work: work.into(),
            version: version.to_owned(),
            configuration_path: String::new(),
        };
        let response = self.hosts.call(key, "Maintain", rpc!(maintain, request)).await?;
        Ok(ensured(response.outcome()))
    }

    /// Compacts the history to the current revision, and waits until the member has removed it.
    pub(super) async fn compact(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let request = CompactRequest {
            etcd: Some(EtcdQuery { timeout_ms: LIMIT_MS, ..observe::member(self.desired, key) }),
        };
        let response = self.hosts.call(key, "Compact", rpc!(compact, request)).await?;
        Ok(ensured(response.outcome()))
    }

    /// Switches all members to the storage format of the minor version `line`. For a downgrade,
    /// waits until they have switched.
    pub(super) async fn change_format(
        &self,
        key: &NodeKey,
        line: &str,
        is_older: bool,
    ) -> Result<Ensure, HostError> {
        if !is_older {
            return self.maintain(key, Work::CancelDowngrade, "").await;
        }
        let version = format!("{line}.0");
        let done = self.maintain(key, Work::Downgrade, &version).await?;
        let joiners = self.state().absent();
        self.check_storage_version(line, &joiners).await?;
        Ok(done)
    }
}
