//! Work on the data of members that run.

use host::proto::{CompactRequest, EtcdQuery, MaintainRequest, maintain_request::Work};
use planner::{etcd_cluster::absent, name::NodeKey};

use super::{ClusterWork, held};
use crate::{
    common::ensured,
    etcd_cluster::observe,
    lifecycle::{diagnostics::HostError, executor::Ensure},
};

/// Limit for one piece of it, in milliseconds: a large database takes minutes.
const LIMIT_MS: u32 = 10 * 60 * 1000;

impl ClusterWork<'_> {
    /// Asks the member of a node for a piece of maintenance.
    pub(super) async fn maintain(
        &self,
        key: &NodeKey,
        work: Work,
        version: &str,
    ) -> Result<Ensure, HostError> {
        let request = MaintainRequest {
            etcd: Some(EtcdQuery {
                timeout_ms: LIMIT_MS,
                ..observe::member(self.desired, key)
            }),
            work: work.into(),
            version: version.to_owned(),
        };
        let response = self
            .hosts
            .call(key, "Maintain", |mut client| async move {
                client.maintain(request).await
            })
            .await?;
        Ok(ensured(response.outcome()))
    }

    /// Compacts the history to the current revision, and waits until the member has removed it.
    pub(super) async fn compact(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let request = CompactRequest {
            etcd: Some(EtcdQuery {
                timeout_ms: LIMIT_MS,
                ..observe::member(self.desired, key)
            }),
        };
        let response = self
            .hosts
            .call(key, "Compact", |mut client| async move {
                client.compact(request).await
            })
            .await?;
        Ok(ensured(response.outcome()))
    }

    /// Has all members write the data of the minor version `line`, and waits until they do if it is an older one.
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
        let joiners = absent(self.desired, &held(&self.last));
        self.all_write(line, &joiners).await?;
        Ok(done)
    }
}
