//! Data directories that have survived the installation of their hosts.

use host::{proto::SetDataAsideRequest, rpc};
use model::Diagnostic;
use planner::{
    etcd_cluster::{
        ClusterState, Observed,
        copies::{find_database, old_directories},
        names,
        spec::DiskSource,
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{
    remote::copies::{
        Buckets, {self},
    },
    restore::Backup,
};

impl ClusterWork<'_> {
    /// Moves the old directories aside, once the new data of `nodes` is verified.
    pub(in super::super) async fn set_old_data_aside(
        &self,
        nodes: &[NodeKey],
    ) -> Result<Ensure, HostError> {
        if !nodes.is_empty() {
            let prepared = Box::pin(self.prepare_databases(nodes)).await?;
            self.restore.lock().prepared = Some(prepared);
        }
        let desired = self.desired;
        let observed = self.last_observed.lock().clone();
        let mut lines = Vec::new();
        for (key, path) in old_directories(&ClusterState::new(desired, &observed)) {
            let copies = self.job.view.observed.host(&key).and_then(|host| host.copies.as_ref());
            let mut databases = copies.iter().flat_map(|copies| &copies.databases);
            let database =
                databases.find(|database| database.path == path && database.error.is_empty());
            let request = SetDataAsideRequest {
                owner: self.owner(),
                path,
                unit: names::unit(&desired.name, &key),
                now_ms: observed.host(&key).map_or(0, |host| host.now_ms),
                is_unmanaged: true,
                ..SetDataAsideRequest::default()
            };
            let moved =
                self.hosts.call(&key, "SetDataAside", rpc!(set_data_aside, request)).await?;
            let revision =
                database.map(|database| format!(", at revision {} or later", database.revision));
            let label = desired.label(&key);
            lines.push(format!("  {label}: {}{}", moved.moved_to, revision.unwrap_or_default()));
        }
        self.job.warnings.lock().push(Diagnostic::warning(
            format!("The old data of cluster {} was moved aside", desired.name),
            format!("Delete it when you no longer need it:\n{}", lines.join("\n")),
        ));
        Ok(Ensure::Updated)
    }

    /// Finds the directory again, because an interrupted apply may have moved it aside.
    pub(super) async fn open_disk(&self, source: &DiskSource) -> Result<Backup, HostError> {
        let key = &source.key;
        let request = copies::request(self.desired, &Observed::default(), key, Buckets::Skipped);
        let found = self.hosts.call(key, "ReadCopies", rpc!(read_copies, request)).await?;
        let copies = copies::fact(found);
        let database = find_database(self.desired, source, &copies)?;
        Ok(Backup::on_disk(self.hosts.node(key).await?, source.to_string(), database))
    }
}
