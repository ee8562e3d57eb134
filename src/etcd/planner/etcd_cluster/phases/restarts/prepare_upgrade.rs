//! What must precede the first restart with another etcd version.

use crate::{
    etcd_cluster::{
        names,
        phases::{draft::Draft, members::join_members},
        state::cluster::ClusterState,
        step::Step,
    },
    name::NodeKey,
};

/// The maximum age of the snapshot when the first member changes version, in milliseconds.
const MAX_SNAPSHOT_AGE_MS: i64 = 3_600_000;

/// The last minor version with the v2 API.
const LAST_MINOR_WITH_V2: u64 = 5;

pub(crate) fn snapshot(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let Some(snapshot) = pre_upgrade_snapshot(state) else { return };
    if let Some(former) = &state.desired.change.former_version {
        // Only the configured version's binaries are repaired as drift.
        for (key, binary) in v2_checks(state) {
            let is_deleted = state.host(key).is_some_and(|host| !host.files.contains_key(&binary));
            if is_deleted && binary == names::etcdutl(former) {
                plan.push(Step::InstallBinaries { node: key.clone(), version: former.to_string() });
            }
        }
    }
    plan.push(snapshot);
}

/// Enables or cancels a downgrade.
pub(crate) fn storage_version(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if let Some(step) = state.format_change() {
        // etcd changes the storage version only after it has heard from every member.
        join_members::remove_lost(state, plan);
        plan.push(step.clone());
    }
}

/// The members to check for v2 data before a snapshot, each with the etcdutl that can run the
/// check.
pub fn v2_checks<'a>(state: &ClusterState<'a>) -> Vec<(&'a NodeKey, String)> {
    let desired = state.desired;
    let drops_v2_api = desired.change.final_version.as_ref().unwrap_or(&desired.version).minor
        > LAST_MINOR_WITH_V2;
    if !drops_v2_api {
        return Vec::new();
    }
    let check = |key: &'a NodeKey| {
        let runs = state.version(key).filter(|runs| runs.minor == LAST_MINOR_WITH_V2)?;
        // The next patch release may be the first whose check also reads the write-ahead log.
        let version =
            if desired.version.minor == LAST_MINOR_WITH_V2 { &desired.version } else { &runs };
        Some((key, names::etcdutl(version)))
    };
    state.nodes().filter(|key| state.has_data(key)).filter_map(check).collect()
}

/// Takes a snapshot before the first member runs another version, unless a host already has one.
fn pre_upgrade_snapshot(state: &ClusterState<'_>) -> Option<Step> {
    let desired = state.desired;
    let kept = names::kept(desired.disks.home(), &desired.name, &desired.version);
    let mut nodes = state.nodes();
    let is_in_progress =
        nodes.clone().any(|key| state.version(key).as_ref() == Some(&desired.version));
    let has_snapshot = |key: &NodeKey| {
        let host = state.host(key);
        let file = host.and_then(|host| Some((host, host.files.get(&kept)?)));
        file.is_some_and(|(host, file)| {
            // A snapshot from before the member's last start belongs to another change. A start
            // time in the future is ignored, because the clock was set back.
            let unit = host.units.get(&names::unit(&desired.name, key));
            let since = file.modified_ms + 1..=host.now_ms;
            let was_restarted = unit.is_some_and(|unit| since.contains(&unit.active_since_ms));
            is_in_progress
                || (host.now_ms - file.modified_ms < MAX_SNAPSHOT_AGE_MS && !was_restarted)
        })
    };
    let is_due =
        nodes.clone().any(|key| state.runs_other_version(key)) && !nodes.clone().any(has_snapshot);
    let node = nodes.find(|key| state.is_healthy(key))?;
    is_due.then(|| Step::KeepSnapshot {
        node: node.clone(),
        version: desired.version.to_string(),
        checks_v2: !v2_checks(state).is_empty(),
    })
}
