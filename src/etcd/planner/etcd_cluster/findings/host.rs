//! Host prerequisites of a member: the user, directories, binaries and enabled units.

use formats::unit_state::UnitFileState;

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, requested},
        names,
        render::layout::{Part, idle_timers, units},
        state::{hosts::root_certificate::other_root, inputs::manifest::Manifest},
    },
    host::layout::Layout,
    name::NodeKey,
    observation::facts::HostFacts,
    release::{archive::Project, binaries::archive_mismatch},
};

/// Checks that the configured service user exists.
pub(super) fn user(desired: &Desired, host: &HostFacts, found: &mut Vec<Finding>) {
    let user = &desired.user;
    if !host.users.contains(user) {
        found.push(drifted(format!("user {user} is missing"), Remedy::Prepare));
    }
}

pub(super) fn prepared(
    desired: &Desired,
    layout: &Layout<Part>,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let root = desired.issuer.root_path();
    let other_root = other_root(desired, host);
    if let Some((actual, expected)) = &other_root {
        let ca = &desired.issuer.name;
        let sentence =
            format!("{root} has fingerprint {actual}, but the root of CA {ca} is {expected}");
        found.push(drifted(sentence, Remedy::Prepare));
    }
    for (path, cause) in layout.differences_by_path(Part::Prerequisites, host) {
        let is_reported = path == root && other_root.is_some();
        if !is_reported {
            found.push(Finding { drift: cause.into_drift(), remedy: Remedy::Prepare });
        }
    }
    // Any version of the helper will do, but certificates are not renewed without one.
    if host.timer_helper == Some(false) {
        let sentence = format!(
            "{}, which renews certificates, is missing or does not start",
            names::TIMER_HELPER
        );
        found.push(drifted(sentence, Remedy::Prepare));
    }
    // Preparing the host also claims the ports.
    let manifest = Manifest::on(host);
    let has_other_ports = manifest.is_some_and(|manifest| manifest.ports() != desired.ports());
    if host.owner.is_none() || has_other_ports || desired.issuer.has_moved(host) {
        found.push(requested(Remedy::Prepare));
    }
}

pub(super) fn binaries(desired: &Desired, layout: &Layout<Part>, host: &HostFacts) -> Vec<Finding> {
    let mut found = Finding::all(layout.differences(Part::Binaries, host), Remedy::Install);
    for (project, version) in
        [(Project::Etcd, &desired.version), (Project::Step, &desired.step_version)]
    {
        let sentence = archive_mismatch(project, version, host, &desired.archives);
        found.extend(sentence.map(|sentence| drifted(sentence, Remedy::Install)));
    }
    found
}

pub(super) fn enabled(
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let unit = names::unit(&desired.name, key);
    for name in &idle_timers(desired) {
        let fact = host.units.get(name);
        if fact.is_some_and(|fact| fact.is_up() || fact.is_enabled()) {
            let sentence = format!("timer {name} is active or enabled, but should be disabled");
            found.push(drifted(sentence, Remedy::Enable));
        }
    }
    let desired_units = units(desired, key);
    for (name, _) in &desired_units {
        let Some(fact) = host.units.get(name) else {
            found.push(requested(Remedy::Enable));
            continue;
        };
        if !fact.is_enabled() {
            let state = match &fact.unit_file_state {
                UnitFileState::NoFile => "not enabled",
                state => state.as_str(),
            };
            found.push(drifted(format!("unit {name} is {state}"), Remedy::Enable));
        }
        if *name == unit {
            continue;
        }
        if let Some(fault) = fact.timer_fault() {
            found.push(drifted(format!("timer {name} {fault}"), Remedy::Enable));
        } else if !fact.is_up() {
            found.push(drifted(format!("timer {name} is stopped"), Remedy::Enable));
        }
    }
}
