//! The rows of the table of checks that combine several checks, or select what a check reads.

use model::{Diagnostic, Diagnostics, Path};

use crate::{
    backup::RestoreConfig,
    config::common::Common,
    etcd_cluster::{
        change::nodes::{forces_new_cluster, joining},
        copies::Advice,
        names,
        preflight::{
            View,
            access::{admin_user, former_members},
            backup::check_on_version_path,
            certificate_names,
            changes::{
                ca_rotation::{has_unfinished_rotation, warn},
                client_address,
                combinations::refuse,
                migration, readdress,
            },
            hosts::{
                data_directories, lost_ledger, superseded, total_loss,
                unapplied::check_any_host_observed, unsaved_move, user::check_user,
            },
            new_cluster::{
                admission::{admit, admit_readdressed, check_name},
                unfinished_create::check_unfinished_create,
                unsupported::check_token_files,
            },
        },
        spec::config::Config,
        state::{
            cluster::ClusterState,
            hosts::{
                machines::check_machines,
                root_certificate::reissued,
                unmanaged::{forgotten, nodes_with_orphaned_data},
            },
            quota::check_quota,
        },
        takeover,
    },
    lifecycle::{creation, leave, on_hosts, problems, unchecked},
    observation::observed::Observed,
    options::attribute_of,
};

/// The observed state, with the newer observations in `answers`, if the plan has requested them.
fn with_answers<'a>(view: &'a View, answers: Option<&Observed>) -> ClusterState<'a> {
    let mut observed = view.observed.clone();
    observed.hosts.extend(answers.into_iter().flat_map(|answers| answers.hosts.clone()));
    ClusterState::new(&view.desired, &observed)
}

pub(super) fn certificates_and_tokens(
    view: &View,
    _: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    certificate_names::check(&view.desired, &view.answers.authorities, diagnostics);
    if let Some(access) = &view.answers.access {
        check_token_files(&ClusterState::new(&view.desired, access), diagnostics);
    }
}

pub(super) fn skipped(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let answers = &view.answers;
    let checks = [
        (answers.port_probes.as_ref(), "whether the new ports and addresses can be used"),
        (answers.access.as_ref(), "the members' user and the files that auth-token names"),
        (answers.sizes.as_ref(), "whether the data still fits into the lower quota"),
        (answers.disks.as_ref(), "the new data directories"),
    ];
    diagnostics.0.extend(unchecked::find(view, &checks));
}

pub(super) fn allowed_changes(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if let Some(before) = &view.before {
        if total_loss::refuses_unsaved_recovery(before, &view.desired, &view.known, diagnostics) {
            return;
        }
        let known = &ClusterState::new(&view.desired, &view.known);
        refuse(before, &view.desired, diagnostics);
        readdress::refuse_other_members(before, known, diagnostics);
        migration::check_change(before, &view.desired, diagnostics);
        migration::check_confirmation(state, diagnostics);
        former_members::warn(before, known, diagnostics);
        admin_user::check(before, state, diagnostics);
        // Adopted members get their directories when they converge.
        if before.nodes.keys().any(|key| state.origin(key).is_none()) {
            data_directories::refuse(before, state, view.connection_changed, diagnostics);
        }
    }
}

/// A cluster that is on none of the hosts in its state may have moved, or be lost.
pub(super) fn lost_cluster(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    // The configuration of an unsaved move leads to the cluster, and brings the state up to date.
    let is_found = view.known.is_gone() && state.is_bootstrapped();
    let mut registered = view.answers.registered.iter();
    if !is_found
        && !registered.any(|found| unsaved_move::refuses(&view.desired, found, diagnostics))
    {
        total_loss::check(before, &view.desired, &view.known, diagnostics);
    }
}

pub(super) fn moved_cluster(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some(registered) = &view.answers.registered {
        unsaved_move::refuses(&view.desired, registered, diagnostics);
    }
}

pub(super) fn backup_to_restore(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let backup = view.answers.backup.as_ref().and_then(|(_, manifest)| manifest.as_ref());
    let previous = backup.and_then(|backup| backup.limits.get("quota-backend-bytes"));
    if let Some(previous) = previous.filter(|previous| **previous > view.desired.quota_bytes()) {
        diagnostics
            .warning(
                attribute_of("quota-backend-bytes"),
                "The backed-up cluster had a larger quota",
                "This cluster would have a smaller quota.",
            )
            .hint(format!("Set quota_backend_bytes = {previous} to keep the previous one."));
    }
    if let Some(refusal) = backup.and_then(|backup| check_on_version_path(state, backup)) {
        let Diagnostic { cause: why, hint, .. } = refusal;
        diagnostics
            .error(
                Config::RESTORE.member(RestoreConfig::FROM),
                "The backup cannot be restored",
                format!("The restore is refused because {why}. Nothing was changed."),
            )
            .hint(hint);
    }
}

pub(super) fn new_hosts_are_reachable(
    view: &View,
    _: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let before = view.before.as_ref();
    if before.is_some_and(|before| !forces_new_cluster(before, &view.desired)) {
        on_hosts::refuse_unreachable_new_hosts(view, diagnostics);
    }
}

pub(super) fn joining_hosts(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let Some(before) = &view.before else { return };
    let mut joining = joining(before, &view.desired);
    joining.nodes.retain(|key, _| {
        view.joining.contains(key) && state.host(key).is_some_and(|host| host.owner.is_none())
    });
    if !joining.nodes.is_empty() {
        admit(&state.towards(&joining), Some(&view.desired.id), diagnostics);
    }
}

pub(super) fn new_addresses(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some(before) = &view.before {
        let now = with_answers(view, view.answers.port_probes.as_ref());
        admit_readdressed(before, &now, diagnostics);
        client_address::check_port(before, &now, diagnostics);
        readdress::refuse_duplicates(&now, diagnostics);
    }
}

pub(super) fn unfinished_creation(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if view.replaced.is_none() {
        check_unfinished_create(state, view.own_id(), diagnostics);
    }
}

pub(super) fn new_hosts(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    superseded::check_unfinished_recovery(view, state, diagnostics);
    if !superseded::refuses_recovery(state, diagnostics) {
        admit(state, view.own_id(), diagnostics);
    }
}

pub(super) fn takeover_credentials(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    takeover::warn_of_last_backup(state, diagnostics);
    if let Some(before) = &view.before {
        takeover::check_new_credentials(before, state, diagnostics);
    }
}

pub(super) fn planned_registration(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if state.hosts().next().is_some() || view.answers.may_have_moved(&view.desired) {
        registration(view, state, diagnostics);
        return;
    }
    let mut refusal = Diagnostics::default();
    registration(view, state, &mut refusal);
    if refusal.has_errors() {
        diagnostics.warning(
            Common::NAME,
            format!(
                "The CA {} already serves a cluster named {}",
                view.desired.issuer.name, view.desired.name
            ),
            "No host could be observed. If that cluster is an unfinished creation on these \
             hosts, the apply resumes it. Otherwise the apply fails before it changes them.",
        );
    }
}

pub(super) fn resumed_creation(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    on_hosts::warn_resumed(view, diagnostics);
}

pub(super) fn lost_ledger(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    for key in forgotten(state) {
        let fallback = lost_ledger::fallback(state, key);
        let what = format!("Cluster {}", desired.name);
        creation::forgotten(&what, &desired.nodes[key].host, &fallback, diagnostics);
    }
}

/// Reports a host that has a member's data directory but no other files of the cluster.
pub(super) fn unmanaged_data(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    if state.is_gone() {
        return;
    }
    let orphans = nodes_with_orphaned_data(state)
        .into_iter()
        .filter(|key| !view.joining.contains(*key))
        .collect::<Vec<_>>();
    let move_aside = |key| {
        let command = desired.paths(key).move_aside_command();
        leave::unless_managed(&names::owner(&desired.name), &command)
    };
    for &key in &orphans {
        // Without a quorum, it may be the newest copy. A refresh cannot see a `restore` block that
        // recovers from it, so only the plan of another change refuses.
        if state.is_unavailable() {
            if let Some(before) = &view.before {
                let (list, steps) =
                    Advice::of(&ClusterState::new(before, &view.known), &[]).texts();
                let summary = format!(
                    "Cluster {} has no quorum, and a reinstalled host has data",
                    desired.name
                );
                let commands = orphans
                    .iter()
                    .map(|key| format!("\n  {}: {}", desired.label(key), move_aside(key)));
                diagnostics
                    .error(Path::NONE, summary, format!("Nothing was changed. {list}"))
                    .hint(format!(
                        "{steps}\n\nTo recover from another copy, first move that data aside, as \
                     root:{}",
                        commands.collect::<String>()
                    ));
            }
            return;
        }
        let host = &desired.nodes[key].host;
        let paths = desired.paths(key);
        let data = &paths.data;
        let command = move_aside(key);
        diagnostics
            .error(
                Path::NONE,
                format!("Cluster {}: unmanaged data in {data} on {host}", desired.name),
                format!(
                    "{host} has no other files of the cluster, which happens when a host is \
                     reinstalled and keeps its data disk. The provider does not reuse data that it \
                     cannot verify. Nothing was changed."
                ),
            )
            .hint(format!(
                "The cluster has quorum, so move the data aside as root and apply. The member \
                 rejoins and replicates its data from the others:\n  {command}"
            ));
    }
}

pub(super) fn changed_machines(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if view.connection_changed || !view.joining.is_empty() {
        check_machines(state, &view.known, diagnostics);
    }
}

pub(super) fn machines(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    check_machines(state, &view.known, diagnostics);
}

pub(super) fn reissued_root(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let before = view.before.as_ref();
    if let Some(diagnostic) = before.and_then(|before| reissued(before, &view.desired)) {
        diagnostics.push(diagnostic);
    }
}

pub(super) fn planned_rotation(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if view.desired.change.former_issuer.is_some() {
        warn(state, diagnostics);
    }
}

pub(super) fn unfinished_rotation(
    _: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    // A restore starts every member with certificates and roots from the configured CA.
    if !state.desired.has_new_restore() && has_unfinished_rotation(state) {
        diagnostics
            .error(
                Config::ISSUER,
                "The cluster has an unfinished CA rotation",
                "Some members already trust only the new CA, and would reject certificates \
                 from the configured one. Nothing was changed.",
            )
            .hint(
                "Set issuer to the new CA again and apply to finish the rotation. Then change \
                 it back. If a finished rotation has skipped those members instead, recover \
                 the unreachable hosts and apply again.",
            );
    }
}

pub(super) fn zones(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    if view.before.as_ref().is_none_or(|before| before.zones != desired.zones) {
        diagnostics.0.extend(desired.zones.quorum_warning(&desired.name));
    }
}

pub(super) fn directories(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    data_directories::check_ancestors(state, diagnostics);
}

pub(super) fn data_hazard(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    data_directories::warn_of_hazard(state, diagnostics);
}

pub(super) fn default_data_dir(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if view.answers.is_data_dir_unset {
        data_directories::require_choice(state, diagnostics);
    }
}

pub(super) fn disks(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    data_directories::admit(&with_answers(view, view.answers.disks.as_ref()), diagnostics);
}

pub(super) fn quota(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some(before) = &view.before {
        check_quota(before, &with_answers(view, view.answers.sizes.as_ref()), diagnostics);
    }
}

pub(super) fn new_user(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let before = view.before.as_ref();
    if before.is_some_and(|before| before.user != view.desired.user) {
        check_user(&with_answers(view, view.answers.access.as_ref()), diagnostics);
    }
}

pub(super) fn any_host_is_observed(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    if !view.stores_settings_only && !view.has_new_machine() {
        check_any_host_observed(state, diagnostics);
    }
}

pub(super) fn health(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if !state.is_gone() {
        problems::warn(view, diagnostics);
        migration::warn(state, diagnostics);
        takeover::report(state, diagnostics);
    }
}

pub(super) fn registration(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some(registered) = &view.answers.registered {
        check_name(state, view.own_id(), registered, diagnostics);
    }
}

/// Reports a host that runs a different cluster with the same name.
pub(super) fn other_cluster(_: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let owner = |key| Some((key, state.host(key)?.owner.as_ref()?));
    let owners = || state.observed_nodes().filter_map(owner);
    let Some((key, owner)) = owners().find(|(_, owner)| owner.id != desired.id) else {
        return;
    };
    let host = &desired.nodes[key].host;
    let as_of = state.as_observed(key);
    let hint = if owners().any(|(_, owner)| owner.id == desired.id) {
        format!(
            "The other hosts run the cluster in this state. If {host} only has leftovers of an \
             earlier cluster, run this there, then apply to rejoin the member:\n  {}",
            leave::command(&names::owner(&desired.name), &owner.id, as_of)
        )
    } else {
        "Remove this resource from the state and import the cluster that is on the hosts."
            .to_owned()
    };
    diagnostics
        .error(
            Path::NONE,
            format!("Another cluster {} is on {host}", desired.name),
            format!(
                "The cluster on the host has the ID {}, but the one in this state has the ID {}. \
                 Nothing was changed.",
                owner.id, desired.id
            ),
        )
        .hint(hint);
}
