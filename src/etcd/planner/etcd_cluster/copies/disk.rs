//! Data directories that have survived the installation of their hosts.

use model::Diagnostic;

use crate::{
    etcd_cluster::{
        change::Desired,
        spec::{restore::DiskSource, trust::Trust},
        state::{cluster::ClusterState, hosts::unmanaged::is_unmanaged_data},
    },
    name::NodeKey,
    observation::{
        facts::{CopiesFact, DatabaseFact},
        observed::Observed,
    },
};

/// Whether this creation moves unmanaged data directories aside. That needs a state that has lost
/// the cluster, or a `restore` block that names one of them.
pub(crate) fn replaces_old_directories(desired: &Desired) -> bool {
    let has_lost = desired.change.predecessor.as_ref().is_some_and(|lost| !lost.hosts.is_empty());
    // The block may have stayed in the configuration, while the nodes change.
    let has_same_hosts = desired.change.new_nodes.is_empty() && desired.change.former.is_empty();
    let restore = desired.restore.as_ref();
    desired.trust != Trust::PreviousTool
        && restore
            .is_some_and(|restore| has_lost || (has_same_hosts && restore.source_disk().is_some()))
}

/// Whether an observed host has a data directory that its ledger does not list.
pub fn has_unmanaged_data(desired: &Desired, observed: &Observed) -> bool {
    desired.nodes.keys().any(|key| {
        let data = observed.host(key).and_then(|host| host.files.get(&desired.paths(key).data));
        data.is_some_and(is_unmanaged_data)
    })
}

/// The directories that a creation moves aside once it has verified its data. The log of a member
/// comes before its data.
pub fn old_directories(state: &ClusterState<'_>) -> Vec<(NodeKey, String)> {
    let desired = state.desired;
    if !replaces_old_directories(desired) {
        return Vec::new();
    }
    let mut found = Vec::new();
    for key in desired.nodes.keys() {
        let Some(host) = state.host(key) else { continue };
        let paths = desired.paths(key).directories().into_iter().rev();
        let old = paths.filter(|path| host.files.get(path).is_some_and(is_unmanaged_data));
        found.extend(old.map(|path| (key.clone(), path)));
    }
    found
}

/// The database that `source` names, among the copies on its host.
///
/// # Errors
/// There is none, or it cannot be read.
pub fn find_database<'a>(
    desired: &Desired,
    source: &DiskSource,
    copies: &'a CopiesFact,
) -> Result<&'a DatabaseFact, Diagnostic> {
    let key = &source.key;
    let data_path = desired.paths(key).data;
    let readable = || copies.databases.iter().filter(|database| database.error.is_empty());
    let found = readable().find(|database| match source.revision {
        Some(revision) => database.revision == revision,
        None => database.path == data_path,
    });
    found.ok_or_else(|| {
        let label = desired.label(key);
        let unreadable = copies.databases.iter().find(|database| database.path == data_path);
        let cause = match (source.revision, unreadable) {
            (_, Some(database)) if !database.error.is_empty() => {
                format!("the database in {data_path} on {label} cannot be read: {}", database.error)
            }
            (Some(revision), _) => format!("{label} has no database at revision {revision}"),
            (None, _) => format!("{label} has no data in {data_path}"),
        };
        let choice = |database: &DatabaseFact| {
            let source = DiskSource { key: key.clone(), revision: Some(database.revision) };
            format!("\n  from = \"{source}\" for {}", database.path)
        };
        let hint = match readable().map(choice).collect::<String>() {
            none if none.is_empty() => "Mount its disk, or choose another copy.".to_owned(),
            choices => format!("Choose another copy, or one that this host has:{choices}"),
        };
        Diagnostic::refusal(cause, hint)
    })
}
