//! Checks of `data_dir`, `wal_dir` and the other configurable directories.

use std::path::Path;

use model::{Diagnostics, Severity};

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        names::{CONVENTIONAL_HOME, HOME},
        phases::members::move_data::MIN_MEMBERS_TO_MOVE,
        spec::{Disks, Trust, config::Config},
        state::{cluster::ClusterState, upgrade},
    },
    host::disk_space,
    name::NodeKey,
    observation::facts::{FileFact, FileKind},
};

/// Refuses a change of directories that is impossible or is combined with another change.
pub(crate) fn refuse(
    before: &Desired,
    state: &ClusterState<'_>,
    connection_changed: bool,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    if before.disks == desired.disks {
        return;
    }
    let is_rename = before.disks.in_other_home().as_ref() == Some(&desired.disks)
        && state.nodes().all(|key| !state.is_on_other_disks(key) || state.moves_by_rename(key));
    if !is_rename && desired.nodes.len() < MIN_MEMBERS_TO_MOVE {
        let attribute = if before.disks.data == desired.disks.data {
            Config::WAL_DIR
        } else {
            Config::DATA_DIR
        };
        diagnostics
            .error(
                attribute,
                format!("Moving data requires at least {MIN_MEMBERS_TO_MOVE} members"),
                "Each member replicates its data from the others after the move. Nothing was \
                 changed.",
            )
            .hint(
                "Add nodes first, or restore a snapshot into a new cluster that uses these \
                 directories.",
            );
    }
    let is_other_line = before.version.minor != desired.version.minor;
    let others = [
        (
            Config::VERSION,
            if is_rename { is_other_line } else { before.version != desired.version },
        ),
        (NODES, connection_changed || before.nodes != desired.nodes),
        (Config::ISSUER, before.issuer.name != desired.issuer.name),
        (Config::TAKE_OVER, before.trust != desired.trust),
        (Config::RESTORE, desired.has_new_restore()),
    ];
    diagnostics.reject_combined_changes(
        "data_dir or wal_dir",
        "Apply the two changes separately. Nothing was changed.",
        others,
    );
}

/// Refuses new directories that have too little space, or whose contents another user could
/// replace.
pub(crate) fn admit(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    for (key, node) in &desired.nodes {
        let Some(host) = state.host(key) else {
            continue;
        };
        let is_new =
            (host.owner.is_none() || state.origin(key).is_some()) && !desired.disks.is_default();
        if !is_new && (!state.is_on_other_disks(key) || state.moves_by_rename(key)) {
            continue;
        }
        let database = state.member(key).map_or(0, |etcd| etcd.database_size_bytes);
        for ((attribute, path), bytes) in desired.disks.by_attribute().zip([database, 0]) {
            let needs = [(path, disk_space::DATA_BYTES.saturating_add(bytes))];
            disk_space::check(&node.host, host, &needs, &attribute.into(), diagnostics);
        }
        for (attribute, path) in desired.disks.ancestors() {
            let Some(found) = host.files.get(path) else {
                continue;
            };
            if !is_secure(found) {
                diagnostics
                    .error(
                        attribute,
                        format!("{path} on {} cannot hold the data of a member", node.host),
                        "The path must be a directory (not a symbolic link) that only root can \
                         write to and all users can traverse. Otherwise, another user could \
                         replace the data. Nothing was changed.",
                    )
                    .hint(format!(
                        "Choose another directory, or run `chown root {path} && chmod 755 {path}` \
                         on the host."
                    ));
            }
        }
    }
}

/// Refuses the default `data_dir` for a new cluster whose hosts have a disk or its earlier data in
/// the conventional directory. Its members would start empty, and on another disk.
pub(crate) fn require_choice(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    if !desired.id.is_empty() || desired.disks.data != HOME {
        return;
    }
    let conventional = Disks::default();
    let reason = |key: &NodeKey| {
        let host = state.host(key)?;
        let data = conventional.paths(&desired.name, key).data;
        let mount = host.mounts.get(&data).map(|mount| &mount.point);
        let label = desired.label(key);
        if let Some(point) = mount.filter(|point| !Path::new(HOME).starts_with(point)) {
            return Some(format!("A disk is mounted at {point} on {label}"));
        }
        // A takeover moves that data.
        let has_data = desired.trust != Trust::PreviousTool
            && host.files.get(&data).is_some_and(|file| file.populated && file.owner.is_empty());
        has_data.then(|| format!("{data} on {label} holds the data of an earlier member"))
    };
    if let Some(reason) = state.nodes().find_map(reason) {
        diagnostics
            .error(
                Config::DATA_DIR,
                format!("Cluster {} needs an explicit data_dir", desired.name),
                format!("{reason}, but the default is {HOME}. Nothing was changed."),
            )
            .hint(format!(
                "Set data_dir = \"{CONVENTIONAL_HOME}\" to use it, or data_dir = \"{HOME}\" to \
                 leave it alone."
            ));
    }
}

/// Warns about a new cluster whose data another program would delete.
pub(crate) fn warn_of_hazard(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let attribute = state.desired.disks.attribute_in_conventional_home();
    if let Some((attribute, hazard)) = attribute.zip(upgrade::hazard(state)) {
        let summary =
            format!("Cluster {}: another program can delete its data", state.desired.name);
        diagnostics
            .warning(attribute, summary, format!("{hazard}."))
            .hint(format!("Set {attribute} to a directory outside it, such as \"{HOME}\"."));
    }
}

/// Whether only root can write to a directory, and all users can traverse it. Unlike
/// `directory_drift`, this refuses `root:root 0775`: it judges a path that the user can still
/// choose, whereas drift makes an apply change a directory of the distribution.
fn is_secure(found: &FileFact) -> bool {
    found.kind == FileKind::Directory && found.user == "root" && found.mode & 0o023 == 0o001
}

/// Reports insecure ancestors of `bin_dir`, `config_dir` and `certificate_dir`. That is an error
/// only for a new cluster.
pub(crate) fn check_ancestors(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    for (key, node) in &desired.nodes {
        let Some(host) = state.host(key) else { continue };
        for (attribute, path) in desired.ancestors_of_directories() {
            // A link that root owns is accepted, because `/usr/local` is one on ostree systems.
            let is_roots_link =
                |found: &FileFact| found.kind == FileKind::Link && found.user == "root";
            if host.files.get(path).is_none_or(|found| is_secure(found) || is_roots_link(found)) {
                continue;
            }
            let diagnostic = diagnostics.error(
                attribute,
                format!("{path} on {} is unsafe above {attribute}", node.host),
                "It must be a directory that only root can write to and all users can traverse. \
                 Otherwise another user could replace the member's files, or the member could not \
                 read them. The provider does not change it.",
            );
            diagnostic.hint(format!(
                "Choose another {attribute}, or run `chown root {path} && chmod 755 {path}` on the \
                 host if nothing else depends on its owner and mode."
            ));
            if !desired.id.is_empty() {
                diagnostic.severity = Severity::Warning;
            }
        }
    }
}
