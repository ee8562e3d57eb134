//! Migrates from the previous tool's certificates to those of the cluster's CA, without downtime.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        change::Desired,
        phases::transitions::{
            change_version,
            stage::{Halt, Progress, Stage, Task, Transition},
        },
        render::install::prepared,
        spec::trust::{self, Trust},
        state::cluster::ClusterState,
    },
    host::item::Item,
    name::NodeKey,
};

pub(crate) const TRANSITION: Transition =
    Transition { applies: |desired| desired.change.ends_takeover, stages };

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let desired = state.desired;
    let mut stages = Vec::new();
    let issuer = &desired.issuer.name;
    for next in stages_to_issuer(state) {
        if next.trust == Trust::Both {
            stages.push(Stage::Note(format!(
                "configure all members to present certificates from {issuer}"
            )));
        } else {
            stages.push(Stage::decide(require_new_certificates, desired));
            stages.push(Stage::Note(format!(
                "configure all members to accept only certificates from {issuer}"
            )));
        }
        stages.push(Stage::decide(change_version::stages, &next));
    }
    let obsolete = state.nodes().map(|key| (key.clone(), clean_up(desired, key)));
    stages.push(Stage::Perform(Task::CleanUp(obsolete.collect())));
    Ok(stages)
}

/// The last stage rejects the former certificates, so no member may still present them.
fn require_new_certificates(
    _: &Progress<'_>,
    state: &ClusterState<'_>,
) -> Result<Vec<Stage>, Halt> {
    if stages_to_issuer(state).len() > 1 {
        return Err(Halt::Blocked(Box::new(Blocker::CertificatesNotMigrated)));
    }
    Ok(Vec::new())
}

/// The configuration of each stage. First, all members present certificates from their CA and
/// accept both kinds. Then they accept only those from their CA.
pub(crate) fn stages_to_issuer(state: &ClusterState<'_>) -> Vec<Desired> {
    let configured = state.desired.with(|next| next.change.ends_takeover = false);
    let both = configured.with(|next| next.trust = Trust::Both);
    let presents_new_certificate = |key: &NodeKey| {
        let stem = state.desired.certificate_stem(key, Role::Peer.as_str());
        state.configuration(key).is_some_and(|file| {
            // etcd reads the file only when it starts. A restart that is pending for the last stage
            // does not matter here.
            let is_pending =
                file.roots() == Some(&both.trusted_path()) && state.requires_restart(key);
            file.peer("cert-file") == Some(&format!("{stem}.crt")) && !is_pending
        })
    };
    if state.nodes().all(presents_new_certificate) {
        vec![configured]
    } else {
        vec![both, configured]
    }
}

/// Points the links to the CA's root, and removes the files that a host no longer needs after the
/// migration.
fn clean_up(desired: &Desired, key: &NodeKey) -> Vec<Item> {
    let pairs = Role::ALL.into_iter().flat_map(|role| {
        let stem = trust::stem(&desired.name, key, role);
        [format!("{stem}.crt"), format!("{stem}.key")]
    });
    let paths = pairs.chain([trust::roots_path(&desired.name)]);
    // Links do not need the text of the root.
    let mut items = prepared(desired, key, "");
    items.retain(|item| matches!(item, Item::Link { .. }));
    items.extend(paths.map(Item::Absent));
    items
}
