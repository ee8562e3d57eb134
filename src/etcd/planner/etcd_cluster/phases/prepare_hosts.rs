//! Installs what a member needs on its host: user, directories, binaries, certificates and files.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        findings::{CertificateLevel, Findings, Remedy, has_certificate},
        phases::{
            draft::Draft,
            members::{
                join_members::{can_run, is_empty_without_quorum},
                move_data::moves_instead_of_starting,
                reconnect::disconnected_members,
                restart_all,
            },
        },
        render::{files::has_fingerprint, running::has_ownership_mismatch},
        state::{
            cluster::ClusterState,
            network::{
                peer_urls::{is_renamed, must_start_at_old_address},
                reachability::has_lost_client_address,
            },
            safety::may_disrupt,
        },
        step::Step,
    },
    name::NodeKey,
};

/// Drops findings whose repair could not help.
pub(crate) fn skip_futile_repairs(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let idle: Vec<&NodeKey> =
        state.nodes().filter(|key| is_empty_without_quorum(state, key)).collect();
    let moving: Vec<&NodeKey> =
        state.nodes().filter(|key| moves_instead_of_starting(state, key)).collect();
    plan.retain_findings(|key, remedy| match remedy {
        Remedy::Rejoin => true,
        Remedy::Start | Remedy::Await if moving.contains(&key) => false,
        _ => !idle.contains(&key),
    });
}

/// In a CA rotation, keeps the peer certificates of the former CA while a member needs a restart.
/// Until then that member may trust only the former CA, and would reject its peers at the next
/// reconnect.
pub(crate) fn defer_peer_certificates(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    if state.desired.is_reissuing() && findings.nodes().any(|key| findings.needs_restart(key)) {
        plan.retain_findings(|key, remedy| {
            remedy != Remedy::Issue(Role::Peer)
                || !has_certificate(state, key, Role::Peer, CertificateLevel::Intact)
        });
    }
}

pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let findings = &*plan.findings();
    for key in findings.nodes() {
        install(state, key, plan);
        if !(state.is_bootstrapped() && defers_certificates(state, findings, key)) {
            issue_certificates(key, &Role::ALL, plan);
        } else if !state.is_healthy(key) {
            // The member may be unresponsive because its server and client certificates are
            // missing, and its peers never see those.
            issue_certificates(key, &[Role::Server, Role::Client], plan);
            // The member cannot start without a peer certificate. The new one also has its previous
            // names.
            if !has_certificate(state, key, Role::Peer, CertificateLevel::Loadable) {
                issue_certificates(key, &[Role::Peer], plan);
            }
        }
        if !defers_files(state, findings, key) {
            write_files(key, plan);
        }
    }
}

/// Installs what the selected hosts lack for a restore. The restore starts all members, so no
/// restart is recorded as pending.
pub(crate) fn for_restore(
    state: &ClusterState<'_>,
    is_selected: impl Fn(&NodeKey) -> bool,
    plan: &mut Draft<'_>,
) {
    let findings = plan.findings();
    for key in findings.nodes().filter(|key| is_selected(key)) {
        install(state, key, plan);
        issue_certificates(key, &Role::ALL, plan);
        // If the version changes, the restore writes the files after it has moved the data aside.
        // If it fails before that, the data still needs the old version.
        let keeps_version =
            state.desired.restores_backup() && state.has_data(key) && state.runs_other_version(key);
        if findings.has(key, Remedy::Write) && !keeps_version {
            plan.push(Step::WriteFiles { node: key.clone(), requires_restart: false });
        }
    }
}

/// Issues the certificates that were deferred until the restart of a member.
pub(crate) fn deferred_certificates(state: &ClusterState<'_>, key: &NodeKey, plan: &mut Draft<'_>) {
    if defers_certificates(state, &plan.findings(), key) {
        issue_certificates(key, &Role::ALL, plan);
    }
}

/// Writes the files that were deferred until the restart of a member.
pub(crate) fn deferred_files(state: &ClusterState<'_>, key: &NodeKey, plan: &mut Draft<'_>) {
    if defers_files(state, &plan.findings(), key) {
        write_files(key, plan);
    }
}

fn install(state: &ClusterState<'_>, key: &NodeKey, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    if findings.has(key, Remedy::Prepare) {
        plan.push(Step::PrepareHost { node: key.clone() });
    } else if findings.has(key, Remedy::InstallTmpfilesRule) {
        plan.push(Step::InstallTmpfilesRule { node: key.clone() });
    }
    if findings.has(key, Remedy::Install) {
        plan.push(Step::InstallBinaries {
            node: key.clone(),
            version: state.desired.version.to_string(),
        });
    }
}

fn issue_certificates(key: &NodeKey, roles: &[Role], plan: &mut Draft<'_>) {
    for &role in roles {
        if plan.findings().has(key, Remedy::Issue(role)) {
            plan.push_once(Step::IssueCertificate { node: key.clone(), role });
        }
    }
}

fn write_files(key: &NodeKey, plan: &mut Draft<'_>) {
    let findings = plan.findings();
    let requires_restart = findings.has(key, Remedy::WriteAndRestart);
    if requires_restart || findings.has(key, Remedy::Write) {
        plan.push(Step::WriteFiles { node: key.clone(), requires_restart });
    }
    if findings.has(key, Remedy::Enable) {
        plan.push(Step::EnableUnits { node: key.clone() });
    }
}

/// Whether a member needs the names in its certificates until it is restarted.
fn defers_certificates(state: &ClusterState<'_>, findings: &Findings<'_>, key: &NodeKey) -> bool {
    findings.needs_restart(key)
        && can_run(state, key)
        && is_renamed(state, key)
        && !disconnected_members(state).contains(&key)
}

/// Whether files are written only right before the restart that tests them. An option that etcd
/// rejects must stop one member, rather than break another one at its next restart.
fn defers_files(state: &ClusterState<'_>, findings: &Findings<'_>, key: &NodeKey) -> bool {
    let desired = state.desired;
    if restart_all::is_needed(state) {
        return false;
    }
    // The older binary cannot read the member's data until the downgrade has taken effect.
    let format = state.format_change();
    if matches!(format, Some(Step::ChangeFormat { is_older: true, .. })) && can_run(state, key) {
        return true;
    }
    // The file may be the only thing that identifies this member in the member list.
    if (findings.has(key, Remedy::Update) && findings.needs_restart(key))
        || must_start_at_old_address(state, key)
        || disconnected_members(state).contains(&key)
    {
        return true;
    }
    let Some(finding) = findings.get(key, Remedy::WriteAndRestart) else {
        return false;
    };
    // The configuration of its last start is known to work.
    let is_proven = state.manifest(key).is_some_and(|manifest| {
        has_fingerprint(&manifest.started_with, desired, key) && !state.runs_other_version(key)
    });
    // A member that is not serving and has broken files has nothing to lose.
    let is_broken =
        (finding.drift.is_some() || has_lost_client_address(state, key)) && !state.is_healthy(key);
    // The only stopped member starts with the new files, because the old ones may be why it
    // stopped.
    let is_down = !state.is_up(key) && may_disrupt(state, key).is_ok();
    !is_proven && !is_broken && !is_down && !has_ownership_mismatch(state, key)
}
