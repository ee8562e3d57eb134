//! Compares facts while ignoring values that change on an untouched host.
//!
//! Core also compares private state. If it differs, `plan -refresh-only -detailed-exitcode` exits
//! with code 2 although it shows no change. So equivalent facts are not stored again.

use std::collections::BTreeMap;

use formats::unit_state::ActiveState;

use crate::{
    lifecycle::admission::OLDEST_SYSTEMD,
    name::NodeKey,
    observation::facts::{CheckResult, Fact, HostFacts, UnitFact},
};

/// Whether the facts differ only in volatile values: clocks, timestamps, the leader and renewed
/// certificates.
pub(crate) fn is_same(
    now: &BTreeMap<NodeKey, Fact<HostFacts>>,
    before: &BTreeMap<NodeKey, Fact<HostFacts>>,
) -> bool {
    now.len() == before.len()
        && now.iter().zip(before).all(|((key, now), (other, before))| {
            key == other
                && match (now, before) {
                    (Fact::Known(now), Fact::Known(before)) => {
                        without_volatile_values(now) == without_volatile_values(before)
                    }
                    (now, before) => now == before,
                }
        })
}

fn without_volatile_values(host: &HostFacts) -> HostFacts {
    // Fresh facts are compared with stored ones, so drop whatever is not stored.
    let stored = serde_json::to_vec(host).expect("facts serialize to JSON");
    let mut host: HostFacts = serde_json::from_slice(&stored).expect("stored facts can be loaded");
    host.now_ms = 0;
    // The generation matters only if the state is behind, which a refresh checks separately.
    host.generation = None;
    // An apply writes after its last observation. Only the advice about copies needs this.
    if host.copies.is_none() {
        host.changed_ms = 0;
    }
    // The version of the operating system matters only if it is too old.
    host.os.clear();
    host.systemd_version = host.systemd_version.min(OLDEST_SYSTEMD);
    // A missing node address, or one that a certificate lacks, shows in the plan.
    host.addresses.clear();
    host.sources.clear();
    for file in host.files.values_mut() {
        file.modified_ms = 0;
        file.database_bytes = None;
        // Renewal changes the bytes of certificates and keys. Their relevant properties are
        // separate facts.
        if file.recorded_sha256.is_empty() {
            file.sha256.clear();
        }
    }
    let timers = host.units.keys().filter_map(|name| name.strip_suffix(".timer"));
    let triggered: Vec<String> = timers.map(|stem| format!("{stem}.service")).collect();
    for (name, unit) in &mut host.units {
        if triggered.contains(name) {
            reset_triggered_service(unit);
        }
        unit.active_since_ms = unit.active_since_ms.min(1);
    }
    for certificate in host.certificates.values_mut() {
        certificate.fingerprint.clear();
        certificate.not_before_ms = 0;
        certificate.not_after_ms = 0;
        certificate.chain_not_after_ms = 0;
        // A renewal test that fails for long enough shows in the drift.
        certificate.renewal = CheckResult::NotRun;
        certificate.renewal_fails_since_ms = 0;
    }
    let own = host.etcd.iter_mut().chain(&mut host.etcd_in_rotation);
    for etcd in own.chain(host.old_members.values_mut()) {
        etcd.leader_id = etcd.leader_id.min(1);
        etcd.database_size_bytes = 0;
        etcd.database_used_bytes = 0;
        etcd.position = None;
    }
    host
}

/// Resets a service that a timer starts to its state between two runs. Each refresh warns about a
/// failed run from fresh facts.
fn reset_triggered_service(service: &mut UnitFact) {
    service.active_state = ActiveState::Inactive;
    service.active_since_ms = 0;
    service.executable_sha256.clear();
    service.runs_as.clear();
    service.loaded_edits.clear();
    service.has_other_arguments = false;
}
