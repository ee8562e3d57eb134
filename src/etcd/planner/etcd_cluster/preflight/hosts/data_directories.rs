//! Checks of `data_dir` and `wal_dir`.

use model::Problems;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired, phases::members::move_data::MIN_MEMBERS_TO_MOVE, spec::config::Config,
        state::cluster::ClusterState,
    },
    host::disk_space,
    observation::facts::FileKind,
};

/// Refuses a change of directories that is impossible or is combined with another change.
pub(crate) fn refuse(
    before: &Desired,
    desired: &Desired,
    connection_changed: bool,
    problems: &mut Problems,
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
        problems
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
    problems.reject_combined_changes(
        "data_dir or wal_dir",
        "Apply the two changes separately. Nothing was changed.",
        others,
    );
}

/// Refuses new directories that have too little space, or whose contents another user could
/// replace.
pub(crate) fn admit(state: &ClusterState<'_>, problems: &mut Problems) {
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
            disk_space::check(&node.host, host, &needs, &attribute.into(), problems);
        }
        for (attribute, path) in desired.disks.ancestors() {
            let Some(found) = host.files.get(path) else {
                continue;
            };
            if found.kind != FileKind::Directory
                || found.user != "root"
                || found.mode & 0o023 != 0o001
            {
                problems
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
