//! A restore from a data directory that has survived its host's installation.

use host::{proto::SetDataAsideRequest, rpc};
use model::Diagnostic;
use planner::{
    etcd_cluster::{
        Desired, DiskSource, Observed,
        copies::{find_database, old_directories},
        names,
    },
    lifecycle::on_hosts::OnHostsExt as _,
};
use runtime::diagnostics::HostError;

use crate::{
    remote::{
        copies::{self, Buckets},
        hosts::Hosts,
    },
    restore::Backup,
};

/// Moves the old data directories aside, and returns a warning that says where they are now.
pub(super) async fn move_aside(
    hosts: &Hosts,
    desired: &Desired,
    observed: &Observed,
) -> Result<Option<Diagnostic>, HostError> {
    let mut lines = Vec::new();
    for (key, path) in old_directories(desired, observed) {
        let host = observed.host(&key);
        let mut databases =
            host.iter().flat_map(|host| &host.copies).flat_map(|copies| &copies.databases);
        let database =
            databases.find(|database| database.path == path && database.error.is_empty());
        let request = SetDataAsideRequest {
            owner: desired.owner(),
            path,
            unit: names::unit(&desired.name, &key),
            now_ms: host.map_or(0, |host| host.now_ms),
            is_unmanaged: true,
        };
        let moved = hosts.call(&key, "SetDataAside", rpc!(set_data_aside, request)).await?;
        let revision =
            database.map(|database| format!(", at revision {} or later", database.revision));
        lines.push(format!(
            "  {}: {}{}",
            desired.label(&key),
            moved.moved_to,
            revision.unwrap_or_default()
        ));
    }
    Ok((!lines.is_empty()).then(|| {
        let detail = format!("Delete it when you no longer need it:\n{}", lines.join("\n"));
        Diagnostic::warning(
            format!("The old data of cluster {} was moved aside", desired.name),
            detail,
        )
    }))
}

/// Finds the directory again, because it has been moved aside since the plan.
pub(super) async fn open(
    hosts: &Hosts,
    desired: &Desired,
    source: &DiskSource,
) -> Result<Backup, HostError> {
    let key = &source.key;
    let request = copies::request(desired, &Observed::default(), key, Buckets::Skipped);
    let copies = copies::fact(hosts.call(key, "ReadCopies", rpc!(read_copies, request)).await?);
    let database = find_database(desired, source, &copies)?;
    Ok(Backup::on_disk(hosts.node(key).await?, source.to_string(), database))
}
