//! Checks of `data_dir`, `wal_dir` and the other configurable directories.

use model::{Diagnostics, Severity};

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        names::HOME,
        phases::members::move_data::MIN_MEMBERS_TO_MOVE,
        spec::config::Config,
        state::{cluster::ClusterState, old_cluster::attribute_in_default_data_dir},
    },
    host::{
        debian_package::{self, SAFE_DATA_DIR},
        disk_space,
    },
    observation::facts::{FileFact, FileKind},
};

/// Refuses a change of directories that is impossible or is combined with another change.
pub(crate) fn refuse(
    before: &Desired,
    desired: &Desired,
    connection_changed: bool,
    diagnostics: &mut Diagnostics,
) {
    if before.disks == desired.disks {
        return;
    }
    if desired.nodes.len() < MIN_MEMBERS_TO_MOVE {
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
    let others = [
        (Config::VERSION, before.version != desired.version),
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
        if !is_new && !state.is_on_other_disks(key) {
            continue;
        }
        let database = state.member(key).map_or(0, |etcd| etcd.database_size_bytes);
        for ((attribute, path), bytes) in desired.disks.by_attribute().zip([database, 0]) {
            let needs = [(path, disk_space::DATA.1.saturating_add(bytes))];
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

/// Warns about data in the directory of Debian's package. Only the user can move it.
pub(crate) fn warn_of_package(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let nodes =
        desired.nodes.iter().filter(|(key, _)| state.host(key).is_some_and(debian_package::is_on));
    let hosts: Vec<&str> = nodes.map(|(_, node)| node.host.as_str()).collect();
    if hosts.is_empty() {
        return;
    }
    let Some(attribute) = attribute_in_default_data_dir(desired) else { return };
    diagnostics
        .warning(
            attribute,
            format!(
                "Cluster {}: a purge of the package etcd-server would delete its data",
                desired.name
            ),
            format!(
                "That package owns {HOME} on {}. `apt purge etcd-server` deletes everything in it, \
                 and an upgrade of the package stops the members until the next apply.",
                hosts.join(", ")
            ),
        )
        .hint(format!(
            "Set {attribute} to a directory outside it, such as \"{SAFE_DATA_DIR}\". If {HOME} is \
             a mount, or an existing cluster has fewer than {MIN_MEMBERS_TO_MOVE} members, follow \
             \"Remove Debian's package\" in the guide \"Take over an existing cluster\" instead."
        ));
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
