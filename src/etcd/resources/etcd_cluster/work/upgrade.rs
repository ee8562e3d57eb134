//! Upgrades and downgrades between etcd versions.

use futures::future::try_join_all;
use host::{
    proto::{FindV2ContentRequest, KeepSnapshotRequest, ObserveRequest, ReadSnapshotRequest},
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
use crate::{
    etcd_cluster::observe,
    remote::{facts::from_response, requests::ensured},
};

impl ClusterWork<'_> {
    /// Waits until the members have reached the version of the last rollout. The cluster version
    /// changes a few seconds after the last member, and the storage version follows.
    pub(super) async fn await_cluster_version(&self) -> Result<(), HostError> {
        let Some(version) = &self.awaited_version else {
            return Ok(());
        };
        let line = format!("3.{}", version.minor);
        let check = || self.check_storage_version(&line, &[]);
        self.is_version_reached.get_or_try_init(check).await.copied()
    }

    /// Fails while a member's cluster or storage version differs from `line`. `joiners` are
    /// skipped, because they get the format from the others.
    pub(super) async fn check_storage_version(
        &self,
        line: &str,
        joiners: &[&NodeKey],
    ) -> Result<(), HostError> {
        let listed = self.desired.nodes.keys().filter(|key| !joiners.contains(key));
        let queries = listed.map(|key| async move {
            let request = ObserveRequest {
                etcd: vec![observe::member(self.desired, key)],
                ..ObserveRequest::default()
            };
            let response = self.hosts.observe(key, request).await?;
            Ok::<_, HostError>((key, from_response(response, "").etcd.unwrap_or_default()))
        });
        for (key, etcd) in try_join_all(queries).await? {
            if !cluster::phases::has_settled(&etcd, line) {
                let label = self.desired.label(key);
                return Err(HostError::NotYet(format!(
                    "{label} has not switched to etcd {line} yet"
                )));
            }
        }
        Ok(())
    }

    async fn check_no_v2_data(&self, key: &NodeKey, binary: String) -> Result<(), HostError> {
        let desired = self.current_configuration(key);
        let paths = desired.paths(key);
        let request = FindV2ContentRequest {
            binary,
            user: desired.user.clone(),
            group: names::GROUP.to_owned(),
            wal_path: paths.wal(),
            data_path: paths.data,
        };
        let response =
            self.hosts.call(key, "FindV2Content", rpc!(find_v2_content, request)).await?;
        if response.found.is_empty() {
            return Ok(());
        }
        Err(HostError::refused(
            format!(
                "etcd 3.6 would not start on {}: etcdutl {}",
                desired.label(key),
                response.found
            ),
            "see \"v2 API data\" in the guide \"Upgrade etcd\".",
        ))
    }

    /// Stores a snapshot on a node's host, taken from the least busy healthy member.
    pub(super) async fn keep_snapshot(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let desired = self.desired;
        let checks = cluster::phases::v2_checks(&self.state());
        try_join_all(checks.into_iter().map(|(key, binary)| self.check_no_v2_data(key, binary)))
            .await?;
        // The data may still be in another directory.
        self.ensure(key, vec![cluster::render::home(desired)]).await?;
        let members = desired.nodes.iter().map(|(other, node)| {
            let query = observe::remote_member(desired, key, desired.client_url(node));
            (other.to_string(), query)
        });
        let request = KeepSnapshotRequest {
            source: Some(ReadSnapshotRequest {
                cluster: desired.name.to_string(),
                node: key.to_string(),
                members: members.collect(),
                configuration_file: desired.configuration_path(key),
                data_path: String::new(),
            }),
            owner: self.owner(),
            id: desired.id.clone(),
            path: names::kept(desired.disks.home(), &desired.name, &desired.version),
            former: names::upgrade_snapshot_prefix(
                desired.disks.home(),
                &desired.name,
                &desired.version,
            ),
        };
        let response = self.hosts.call(key, "KeepSnapshot", rpc!(keep_snapshot, request)).await?;
        Ok(ensured(response.outcome()))
    }
}
