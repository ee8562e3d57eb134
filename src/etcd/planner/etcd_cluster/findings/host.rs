//! Host prerequisites of a member: the user, directories, binaries and enabled units.

use formats::unit_state::UnitFileState;

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, requested},
        names,
        render::install::{idle_timers, root_links, tool_links, units},
        state::{
            hosts::root_certificate::other_root, inputs::manifest::Manifest,
            old_cluster::old_member_uses_default_data_dir,
        },
    },
    host::{
        managed::{Managed, deleted},
        permissions::{PUBLIC, directory_drift, exposed},
    },
    name::NodeKey,
    observation::facts::HostFacts,
    release::{
        archive::Project,
        binaries::{binary_fault, lost_link, other_archive},
        version,
    },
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
    key: &NodeKey,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    for data in desired.paths(key).directories() {
        match host.files.get(&data) {
            None => {
                found.push(drifted(format!("data directory {data} is missing"), Remedy::Prepare));
            }
            Some(fact) if !fact.misowned_path.is_empty() => found.push(drifted(
                format!(
                    "{} is not owned by {}, so the member cannot write to it",
                    fact.misowned_path, desired.user
                ),
                Remedy::Prepare,
            )),
            Some(fact) => found.extend(
                exposed(&data, fact, 0o700, &desired.user, names::GROUP)
                    .map(|sentence| drifted(sentence, Remedy::Prepare)),
            ),
        }
    }
    // A missing directory is reported through the files that are missing from it.
    for (path, mode) in desired.shared_directories() {
        if path == names::HOME && old_member_uses_default_data_dir(desired, host) {
            continue;
        }
        let sentence = host.files.get(path).and_then(|fact| directory_drift(path, fact, mode));
        found.extend(sentence.map(|sentence| drifted(sentence, Remedy::Prepare)));
    }
    let root = desired.issuer.root_path();
    let paths = [root.clone(), desired.issuer.file_path()].into_iter();
    for path in paths.chain(desired.trusted_roots.path(&desired.name)) {
        let other = other_root(desired, host).filter(|_| path == root).map(|(is, should)| {
            let ca = &desired.issuer.name;
            format!("{path} has fingerprint {is}, but the root of CA {ca} is {should}")
        });
        let sentence = other.or_else(|| Managed::of_root(&path, 0o644).drift(host));
        found.extend(sentence.map(|sentence| drifted(sentence, Remedy::Prepare)));
    }
    let links = root_links(desired).map(|path| deleted(&path, host)).into_iter().flatten();
    found.extend(links.map(|sentence| drifted(sentence, Remedy::Prepare)));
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

pub(super) fn binaries(desired: &Desired, host: &HostFacts, found: &mut Vec<Finding>) {
    let directory = names::binaries(&desired.version);
    let owner = names::owner(&desired.name);
    let own = ["etcd", "etcdctl", "etcdutl"].map(|name| format!("{directory}/{name}"));
    // The step CLI is installed so that operators can inspect certificates.
    for path in own.into_iter().chain([format!("/opt/step/{}/step", version::STEP)]) {
        if let Some(fault) = binary_fault(&path, host) {
            found.push(drifted(fault, Remedy::Install));
        } else if host.files.get(&path).is_some_and(|file| file.owner != owner) {
            // The ledger must list this cluster as a user, or the removal of the last other one
            // would delete the binary.
            found.push(requested(Remedy::Install));
        }
    }
    for (project, version) in [(Project::Etcd, &desired.version), (Project::Step, &version::STEP)] {
        let sentence = other_archive(project, version, host, &desired.archives);
        found.extend(sentence.map(|sentence| drifted(sentence, Remedy::Install)));
    }
    let (link, target) = desired.binary_link();
    found
        .extend(lost_link(&link, &target, host).map(|sentence| drifted(sentence, Remedy::Install)));
    let links = tool_links(desired).map(|path| deleted(&path, host)).into_iter().flatten();
    found.extend(links.map(|sentence| drifted(sentence, Remedy::Install)));
    for path in names::binary_directories(&desired.version) {
        let sentence = host.files.get(&path).and_then(|fact| directory_drift(&path, fact, PUBLIC));
        found.extend(sentence.map(|sentence| drifted(sentence, Remedy::Install)));
    }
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
