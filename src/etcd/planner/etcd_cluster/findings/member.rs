//! Findings about the member itself: its membership, data, unit, health and options.

use formats::etcd::quorum::Quorum;

use crate::{
    config::node::Node,
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, requested, space::space_remedy},
        names,
        render::files::has_fingerprint,
        state::{
            cluster::ClusterState, corruption::verdict, hosts::machines::no_address,
            inputs::membership::Standing, network::peer_urls::outdated,
        },
    },
    host::drop_in,
    name::NodeKey,
    observation::facts::{EtcdFact, HostFacts, UnitFact},
    release::{archive::Project, binaries::archive_mismatch},
};

/// Checks a member of a bootstrapped cluster, where every member should be a healthy voter.
pub(super) fn running(
    state: &ClusterState<'_>,
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let manifest = state.manifest(key);
    if manifest.as_ref().is_none_or(|manifest| !manifest.bootstrapped) {
        found.push(requested(Remedy::Finish));
    }
    let name = names::unit(&desired.name, key);
    let unit = host.units.get(&name).filter(|unit| unit.is_up());
    let restart = unit.and_then(|unit| {
        let started_with = manifest.map(|manifest| manifest.started_with);
        let options_changed =
            started_with.is_some_and(|hash| !has_fingerprint(&hash, desired, key));
        let runs_other_version = state.runs_other_version(key);
        restart_finding(desired, host, unit, &name, options_changed, runs_other_version)
    });
    let corrupt = verdict(state).and_then(|verdict| verdict.drift(key));
    found.extend(corrupt.map(|sentence| drifted(sentence.to_owned(), Remedy::Rebuild)));
    if let Some(sentence) = rejoin_reason(state, desired, key, host) {
        found.push(drifted(sentence, Remedy::Rejoin));
        found.extend(restart);
        return;
    }
    if let Some(member) = outdated(&state.towards(desired), key) {
        let sentence = format!(
            "its peer URL in the member list is {}, expected {}",
            member.peer_urls.join(","),
            desired.peer_url(node)
        );
        found.push(drifted(sentence, Remedy::Update));
    }
    if unit.is_none() {
        found.push(drifted(format!("unit {name} is stopped"), Remedy::Start));
        return;
    }
    found.extend(restart);
    // A voter must not keep the marker that allows it to start without data.
    let joining = names::joining(&desired.name, key);
    let votes = matches!(state.standing(key), Standing::Voter(_));
    if votes && host.files.contains_key(&joining) {
        found
            .push(drifted(format!("{joining} lets {name} start without its data"), Remedy::Rejoin));
    }
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = unit.is_some_and(|unit| drop_in::overriding(unit, file).is_some());
    // A member that denies the request may still be healthy.
    let hides_status = host.etcd.as_ref().is_some_and(EtcdFact::hides_status);
    if let Some(space_remedy) = space_remedy(state, key) {
        let sentence = space_remedy.sentence(desired, key);
        found.push(drifted(sentence, Remedy::FreeSpace(space_remedy)));
    }
    if !state.is_healthy(key) && !hides_status && !is_overridden && can_attribute_failure(state) {
        let answers = match state.member(key) {
            Some(_) => "has no quorum",
            None => "is not responding",
        };
        let member = names::member(&desired.name, key);
        let missing = node.addresses().into_iter().find_map(|address| no_address(address, host));
        let why = missing.map_or_else(String::new, |why| format!(": its host has {why}"));
        found.push(drifted(format!("{member} {answers}{why}"), Remedy::Await));
    }
}

/// The finding that requires a restart of a running member, if any.
fn restart_finding(
    desired: &Desired,
    host: &HostFacts,
    unit: &UnitFact,
    name: &str,
    options_changed: bool,
    runs_other_version: bool,
) -> Option<Finding> {
    let path = format!("{}/etcd", names::binaries(&desired.version));
    let binary = host.files.get(&path);
    // A restart does not help if a drop-in overrides the command.
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = drop_in::overriding(unit, file).is_some();
    let runs_other_binary = !is_overridden
        && binary.is_some_and(|binary| {
            !unit.executable_sha256.is_empty() && unit.executable_sha256 != binary.recorded_sha256
        });
    if runs_other_binary {
        let sentence = format!("{name} is not running the installed binary");
        return Some(drifted(sentence, Remedy::Restart));
    }
    // The binary is replaced before the restart.
    let binary_changes = !is_overridden
        && (runs_other_version
            || archive_mismatch(Project::Etcd, &desired.version, host, &desired.archives)
                .is_some());
    (options_changed || binary_changes).then(|| requested(Remedy::Restart))
}

/// Why the member must rejoin: it is not in the member list, is a learner, or has missing or
/// outdated data.
fn rejoin_reason(
    state: &ClusterState<'_>,
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
) -> Option<String> {
    let name = names::member(&desired.name, key);
    if state.is_outdated(key) {
        return Some(format!(
            "{name} has data from before a restore, so the other members reject it"
        ));
    }
    match state.standing(key) {
        Standing::Absent => Some(format!("{name} is not in the member list")),
        Standing::Learner(_) => Some(format!("{name} is a learner and does not vote")),
        Standing::Voter(_) if state.has_stale_data(key) => Some(format!(
            "{name} exits because its data is out of date: its disk may have been reverted"
        )),
        Standing::Voter(_) | Standing::Unknown => desired
            .paths(key)
            .missing(host)
            .map(|path| format!("{path} is missing: its disk is not mounted, or the data is lost")),
    }
}

/// Whether an unhealthy member should be reported. If fewer than a quorum of hosts were observed,
/// the unreachable hosts are the likely cause.
fn can_attribute_failure(state: &ClusterState<'_>) -> bool {
    let observed_hosts = |key: &&NodeKey| state.host(key).is_some();
    let observed_hosts = state.nodes().filter(observed_hosts).count();
    state.members().is_some() || observed_hosts >= Quorum::of(state.desired.nodes.len()).size()
}

/// Checks a member of a cluster that is being created.
pub(super) fn starting(state: &ClusterState<'_>, key: &NodeKey, found: &mut Vec<Finding>) {
    found.push(requested(Remedy::Finish));
    if state.is_late_for_bootstrap(key) {
        return;
    }
    if !state.is_up(key) {
        found.push(requested(Remedy::Start));
    }
    if !state.is_healthy(key) {
        found.push(requested(Remedy::Await));
    }
}
