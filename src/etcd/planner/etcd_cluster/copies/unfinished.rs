//! Advises completing a restore that has verified its data, instead of starting another.

use formats::etcd::quorum::Quorum;
use planning::config::hcl::quoted;

use super::{
    Copies, Place, find_database,
    route::Instruction::{self, Apply, Note, Step},
};
use crate::{
    etcd_cluster::{
        spec::restore::{DiskSource, Restored},
        state::{
            cluster::ClusterState,
            lineage::{has_unfinished_recovery, import_hint, recovery_on_other_hosts},
        },
    },
    name::NodeKey,
};

/// `None` if no restore is unfinished, or if it cannot be completed.
pub(super) fn instructions(state: &ClusterState<'_>, copies: &Copies) -> Option<Vec<Instruction>> {
    if let Some(recovery) = recovery_on_other_hosts(state).filter(|found| found.bootstrapped) {
        return Some(vec![
            Note("The cluster has been recovered, but the state lacks that recovery.".to_owned()),
            Step(import_hint(&state.desired.name, &recovery.hosts())),
            Apply,
        ]);
    }
    let of_recovery = |key: &NodeKey| {
        let is_recovering = has_unfinished_recovery(state.host(key)?, state.desired.identity());
        state.manifest(key).filter(|_| is_recovering)?.restored
    };
    let mark = state.unfinished_restore().or_else(|| state.nodes().find_map(of_recovery))?;
    if !can_complete(state, copies, &mark) {
        return None;
    }
    let trigger = mark.trigger.as_deref().map(|text| format!(", with trigger = {}", quoted(text)));
    let mut all = vec![
        Note(format!(
            "A restore from {} is unfinished. Its data has been verified, and the next apply \
             completes it.",
            mark.backup
        )),
        Step(format!("Keep its `restore` block as it is{}.", trigger.unwrap_or_default())),
        Apply,
    ];
    if !mark.is_forced_cluster() && DiskSource::parse(&mark.backup).is_none() {
        all.push(Note(
            "That apply reads the backup again. If it has been deleted or damaged since, set \
             `from` to another backup, and change the `trigger` if the block has one."
                .to_owned(),
        ));
    }
    Some(all)
}

fn can_complete(state: &ClusterState<'_>, copies: &Copies, mark: &Restored) -> bool {
    let on_host = |key: &NodeKey| state.host(key).and_then(|host| host.copies.as_ref());
    if mark.is_forced_cluster() {
        let has_mark = |key: &&NodeKey| {
            state.manifest(key).is_some_and(|manifest| manifest.restored.as_ref() == Some(mark))
        };
        return state.nodes().find(has_mark).is_some_and(|key| {
            let mut members = copies.all.iter().filter(|copy| copy.is_readable());
            members.any(|copy| copy.place == Place::Member(key.clone()))
                || (!state.has_data(key) && on_host(key).is_some_and(|own| own.has_built_data))
        });
    }
    let has_source = match DiskSource::parse(&mark.backup) {
        Some(Ok(source)) => on_host(&source.key)
            .is_some_and(|own| find_database(state.desired, &source, own).is_ok()),
        _ => true,
    };
    // Hosts that the state lacks are not observed.
    let has_hosts = recovery_on_other_hosts(state).is_some()
        || Quorum::of(state.desired.nodes.len()).is_met_by(state.hosts().count());
    has_source && has_hosts
}
