//! Starts members at new addresses without a quorum (ADR 34).

use futures::future::join_all;
use host::proto::control_unit_request::Verb;
use planner::{
    etcd_cluster::{
        names,
        render::{Note, written_with_proxy},
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::remote::requests::control;

impl ClusterWork<'_> {
    /// A member stops before it gets the proxy, so one that has the proxy and runs is done. A retry
    /// leaves such members running, because they may have quorum by then.
    pub(super) async fn reconnect(&self, nodes: &[NodeKey]) -> Result<Ensure, HostError> {
        let starts = nodes.iter().map(|key| async move {
            self.stop_once(key).await?;
            let items = written_with_proxy(&self.state(), key);
            self.write_with_note(key, Note::NeedsRestart, self.request(items)).await?;
            let unit = names::unit(&self.desired.name, key);
            control(self.hosts, key, &self.owner(), &unit, Verb::Start, false).await
        });
        join_all(starts).await.into_iter().try_for_each(|result| result.map(drop))?;
        self.stopped_together.lock().clear();
        Ok(Ensure::Updated)
    }
}
