//! Checks and warnings for a migration by joining.

use model::{AttributeName, Diagnostics};

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        names,
        preflight::View,
        spec::config::Config,
        state::{
            cluster::ClusterState,
            old_cluster::{has_joined, join_obstacle, may_have_old_members, may_mix_versions},
        },
    },
};

/// Checks the creation of a cluster that joins another.
pub(crate) fn check_creation(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    check_plaintext_port(None, desired, diagnostics);
    if !desired.migration.joins() {
        return;
    }
    if desired.is_version_open && !desired.migration.is_plaintext() {
        diagnostics
            .error(
                Config::VERSION,
                "A join over TLS needs version",
                "The new members must run the minor version of the old ones, which answer only \
                 once the new hosts have certificates. Nothing was changed.",
            )
            .hint(
                "Set version to the latest patch release of the minor version that `etcdctl \
                 endpoint status` shows, or of 3.5 if that is 3.4.",
            );
    }
    if desired.migration.are_clients_moved {
        diagnostics
            .error(
                Config::CLIENTS_MOVED,
                "clients_moved cannot be set before the members have joined",
                "Clients cannot use the new members yet. Nothing was changed.",
            )
            .hint(
                "Apply without clients_moved, move the clients, and then set it. If the old \
                 cluster no longer exists, also remove join_endpoints.",
            );
    }
    check_directories(state, diagnostics);
    if desired.migration.is_plaintext() && !desired.has_gateway {
        diagnostics
            .warning(
                Config::HTTP_GATEWAY,
                "The new members will not serve the HTTP gateway",
                "etcd serves it by default, and clients such as Patroni and APISIX need it.",
            )
            .hint("Set http_gateway = true if any client does.");
    }
    // With TLS, the hosts can query the old members only once they have certificates.
    if state.old_responses().next().is_some()
        && !state.is_bootstrapped()
        && let Some(why) = join_obstacle(state)
    {
        diagnostics.error(
            Config::JOIN_ENDPOINTS,
            "The old cluster cannot be joined",
            format!("Nothing was changed: {why}."),
        );
    }
    diagnostics
        .warning(
            Config::JOIN_ENDPOINTS,
            format!("Cluster {} will join a running cluster", desired.name),
            "The new members count toward its quorum, so keep all old members running until an \
             apply has removed them. Once a new member is the leader, this configuration's \
             auto_compaction_retention applies to the whole cluster.",
        )
        .hint(format!(
            "Once `status` is ready, give all clients these endpoints, then set clients_moved = \
             true:\n  {}",
            desired.endpoints_for_old_clients().join(",")
        ));
    warn_of_mixed_versions(state, diagnostics);
}

/// Warns about requests that harm etcd 3.4 members. The helper does not send them, but cannot stop
/// other clients from sending them.
fn warn_of_mixed_versions(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if may_mix_versions(state) {
        diagnostics
            .warning(
                Config::JOIN_ENDPOINTS,
                format!(
                    "Cluster {}: some requests harm old members that run etcd 3.4",
                    state.desired.name
                ),
                "Sent to a new member, `etcdctl auth status` crashes every member older than \
                 3.4.31, and the cluster loses quorum. A password that is set through a new \
                 member is empty on all 3.4 members.",
            )
            .hint(
                "While an old member runs 3.4, do not use `etcdctl auth` or `etcdctl user`, or \
                 clients that send those requests.",
            );
    }
}

/// Refuses to store data where cleaning up an old member would delete it.
fn check_directories(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    for (key, node) in &state.desired.nodes {
        let Some(host) = state.host(key) else {
            continue;
        };
        let mut paths = names::old_data_paths().into_iter();
        let Some(path) = paths.find(|path| host.files.contains_key(path)) else {
            continue;
        };
        if let Some(attribute) = state.desired.disks.attribute_in_conventional_home() {
            diagnostics
                .error(
                    attribute,
                    format!(
                        "{} on {} holds another member's data",
                        names::CONVENTIONAL_HOME,
                        node.host
                    ),
                    format!(
                        "{path} exists. Cleaning up that member, for example with `kubeadm \
                         reset`, would also delete the data of the new one. Nothing was changed."
                    ),
                )
                .hint(format!(
                    "Set {attribute} to a directory outside it, such as \"{}\".",
                    names::HOME
                ));
        }
    }
}

/// Checks a change of a cluster against the stages of a migration.
pub(crate) fn check_change(before: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    check_plaintext_port(Some(before), desired, diagnostics);
    let was = &before.migration;
    let now = &desired.migration;
    let mut refuse = |attribute: AttributeName, summary: &str, hint: &str| {
        let detail = "Nothing was changed.";
        diagnostics.error(attribute, summary, detail).hint(hint);
    };
    match (was.joins(), now.joins()) {
        (false, true) => refuse(
            Config::JOIN_ENDPOINTS,
            "An existing cluster cannot join another",
            "Remove join_endpoints, and use it in a new etcd_cluster.",
        ),
        (true, false) if !was.are_clients_moved => refuse(
            Config::JOIN_ENDPOINTS,
            "The migration is not finished",
            "Keep join_endpoints, set clients_moved = true and apply. To roll back instead, \
             destroy this resource.",
        ),
        (_, false) => {}
        (true, true) if was.are_clients_moved && !now.are_clients_moved => refuse(
            Config::CLIENTS_MOVED,
            "The old members have been removed",
            "Set clients_moved = true again, or remove join_endpoints too.",
        ),
        (true, true) if was.is_plaintext() != now.is_plaintext() => refuse(
            Config::JOIN_ENDPOINTS,
            "The scheme of join_endpoints cannot change",
            "Restore the previous URLs.",
        ),
        (true, true) if was.are_clients_moved => {}
        (true, true) => check_while_migrating(before, desired, diagnostics),
    }
}

/// Refuses a confirmation that no client can have acted on. Otherwise one apply would join and
/// remove the old members.
pub(crate) fn check_confirmation(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    // Without the member list, the plan announces neither a join nor a removal.
    if state.desired.change.is_cutover && state.members().is_some() && !has_joined(state) {
        diagnostics
            .error(
                Config::CLIENTS_MOVED,
                "clients_moved cannot be set before the members have joined",
                "Not all nodes are voters in the member list. Nothing was changed.",
            )
            .hint(
                "Apply without clients_moved until `status` is ready, move the clients, and then \
                 set it.",
            );
    }
}

fn check_while_migrating(before: &Desired, desired: &Desired, diagnostics: &mut Diagnostics) {
    let change = &desired.change;
    let changes_members = !change.former.is_empty() || !change.new_nodes.is_empty();
    let has_other_ports =
        (before.client_port, before.peer_port) != (desired.client_port, desired.peer_port);
    let is_readdressed = !change.former_places.is_empty() && !has_other_ports;
    let changed = [
        (NODES, changes_members || is_readdressed),
        (Config::CLIENT_PORT, before.client_port != desired.client_port),
        (Config::CLIENT_ADDRESS, before.client_address != desired.client_address),
        (Config::PEER_PORT, before.peer_port != desired.peer_port),
        (Config::VERSION, before.version != desired.version),
        (Config::ISSUER, before.issuer.name != desired.issuer.name),
        (Config::DATA_DIR, before.disks.data != desired.disks.data),
        (Config::WAL_DIR, before.disks.wal != desired.disks.wal),
        (Config::RESTORE, before.restore != desired.restore),
    ];
    for (attribute, _) in changed.into_iter().filter(|(_, is_changed)| *is_changed) {
        diagnostics
            .error(
                attribute,
                format!("{attribute} cannot change while the old members remain"),
                "Nothing was changed.",
            )
            .hint(
                "Finish the migration with clients_moved = true first, or roll it back by \
                 destroying this resource.",
            );
    }
    let has_other_endpoints = before.migration.endpoints != desired.migration.endpoints;
    diagnostics.reject_combined_changes(
        "clients_moved",
        "Apply the two changes separately, clients_moved last. Nothing was changed.",
        [(Config::JOIN_ENDPOINTS, change.is_cutover && has_other_endpoints)],
    );
    if change.is_cutover {
        diagnostics
            .warning(
                Config::CLIENTS_MOVED,
                format!("The old members of cluster {} will be removed", desired.name),
                "They stop serving clients, and the migration cannot be rolled back after the \
                 first removal.",
            )
            .hint(format!(
                "Before you apply, make sure that all clients use these endpoints:\n  {}",
                desired.endpoints_for_old_clients().join(",")
            ));
    }
}

/// A port without TLS exists only for the clients of a cluster that had none.
fn check_plaintext_port(
    before: Option<&Desired>,
    desired: &Desired,
    diagnostics: &mut Diagnostics,
) {
    let was = before.and_then(|before| before.migration.plaintext_client_port);
    let now = desired.migration.plaintext_client_port;
    if now.is_some() && now != was && !desired.migration.is_plaintext() {
        diagnostics
            .error(
                Config::PLAINTEXT_CLIENT_PORT,
                "plaintext_client_port needs join_endpoints without TLS",
                "It can be opened or changed only while a cluster without TLS is migrated. \
                 Nothing was changed.",
            )
            .hint("Remove the attribute, or restore its previous value.");
    }
    if now != was
        && let Some(port) = was
    {
        diagnostics
            .warning(
                Config::PLAINTEXT_CLIENT_PORT,
                format!("Port {port} of cluster {} will close", desired.name),
                "Each member stops serving it when it restarts.",
            )
            .hint("Before you apply, move all clients to `endpoints`.");
    }
}

/// Warns, at every refresh, about each stage that is still to come. A refresh sees only the state,
/// so each text must also be true when the configuration already has the next stage.
pub(crate) fn warn(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let what = format!("Cluster {}", desired.name);
    let migration = &desired.migration;
    if desired.is_migrating() {
        let has_joined = has_joined(state);
        let (detail, hint) = if !has_joined {
            (
                "Not all nodes are known to be voters.",
                "Do not move clients yet. Apply to finish the joins, or destroy this resource to \
                 roll back."
                    .to_owned(),
            )
        } else if may_have_old_members(state) {
            (
                "The old members remain, and count toward the quorum.",
                format!(
                    "An apply with clients_moved = true removes them. Before that apply, all \
                     clients must use these endpoints:\n  {}",
                    desired.endpoints_for_old_clients().join(",")
                ),
            )
        } else {
            (
                "No old member is left.",
                "An apply with clients_moved = true completes this stage.".to_owned(),
            )
        };
        let progress = if has_joined { "is in progress" } else { "waits for nodes to join" };
        let summary = format!("{what}: the migration {progress}");
        diagnostics.warning(Config::JOIN_ENDPOINTS, summary, detail).hint(hint);
        warn_of_mixed_versions(state, diagnostics);
    } else if migration.is_plaintext() {
        diagnostics
            .warning(
                Config::JOIN_ENDPOINTS,
                format!("{what}: peer traffic is not encrypted"),
                "The members still use the peer URLs of the old cluster.",
            )
            .hint("An apply without join_endpoints and clients_moved switches the peers to TLS.");
    }
    if let Some(port) = migration.plaintext_client_port {
        diagnostics
            .warning(
                Config::PLAINTEXT_CLIENT_PORT,
                format!("{what} serves clients without TLS on port {port}"),
                "That port requires no certificate. While it is open, the HTTP gateway of a \
                 restarting member can return errors for several seconds, so pause Patroni during \
                 restarts.",
            )
            .hint(
                "An apply without plaintext_client_port closes the port. Before that apply, all \
                 clients must use `endpoints`.",
            );
    }
}
