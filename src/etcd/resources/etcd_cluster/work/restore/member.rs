//! Recovery from quorum loss: one member's data becomes a new cluster, which the others then join.

use host::{
    proto::{StageMemberRequest, control_unit_request::Verb},
    rpc,
};
use planner::{
    etcd_cluster::{
        names, {self as cluster},
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::backup::access;

impl ClusterWork<'_> {
    /// If it is interrupted, it is repeated with the data that the member has by then, so no write
    /// is lost. No node joins before it completes.
    pub(in super::super) async fn force_new_cluster(
        &self,
        key: &NodeKey,
    ) -> Result<Ensure, HostError> {
        let observed = self.last_observed.lock().clone();
        let recorded = observed.manifest(key).and_then(|manifest| manifest.restored);
        // Without its data, the member was interrupted while the built data was being installed.
        let recorded = recorded.filter(|_| !observed.has_data(self.desired, key));
        let mut prepared = None;
        let mark = if let Some(mark) = recorded {
            mark
        } else {
            let staged = Box::pin(self.prepare_databases(std::slice::from_ref(key))).await?;
            self.build_data(prepared.insert(staged)).await?
        };
        self.record_restore(key, &mark, false).await?;
        self.control_all(&[key], Verb::Stop).await?;
        let moved_to = self.replace_data(key, true, &mark).await?;
        self.ensure(key, cluster::render::kept_rules(self.desired, key, None)).await?;
        self.report(&mark, prepared.as_ref(), Some(&moved_to));
        self.restart(key, false, false).await?;
        self.await_healthy(std::slice::from_ref(key)).await?;
        self.record_restore(key, &mark, true).await?;
        // This writes the marker that stops the lost members. After a failure, the next timer does.
        access::save(self.hosts, vec![key], &self.desired.name, &self.desired.id).await;
        Ok(Ensure::Updated)
    }

    /// Stops the member only if there is room for its copy.
    pub(super) async fn stage_member(&self, key: &NodeKey) -> Result<(), HostError> {
        let running = self.current_configuration(key);
        let stage = |only_checks| {
            let request = StageMemberRequest {
                staging: Some(self.staging(key)),
                unit: names::unit(&self.desired.name, key),
                wal_path: running.paths(key).separate_wal().unwrap_or_default(),
                binary: format!("{}/etcd", names::binaries(&running.version)),
                user: running.user.clone(),
                group: names::GROUP.to_owned(),
                only_checks,
            };
            self.hosts.call(key, "StageMember", rpc!(stage_member, request))
        };
        stage(true).await?;
        self.control_all(&[key], Verb::Stop).await?;
        stage(false).await.map(drop)
    }
}
