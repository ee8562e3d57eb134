//! The member itself: in the list, with its data, up, answering, with the options that are wanted.

use formats::quorum::Quorum;

use crate::{
    config::node::Node,
    etcd_cluster::{
        change::Desired,
        findings::{Finding, Remedy, drifted, space::relief, wanted},
        names,
        render::files::fingerprint,
        state::{
            cluster::ClusterState, corruption::verdict, machines::no_address, membership::Standing,
            peer_urls::outdated,
        },
    },
    host::drop_in,
    name::NodeKey,
    observation::facts::{Fact, HostFacts, UnitFact},
    release::{archive::Program, binaries::other_archive},
};

/// A cluster that had its quorum: every member should vote and answer.
pub(super) fn running(
    state: &ClusterState<'_>,
    desired: &Desired,
    key: &NodeKey,
    node: &Node,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    let manifest = state.observed.manifest(key);
    if manifest
        .as_ref()
        .is_none_or(|manifest| !manifest.bootstrapped)
    {
        found.push(wanted(Remedy::Finish));
    }
    let name = names::unit(&desired.name, key);
    let unit = host.units.get(&name).filter(|unit| unit.is_up());
    let restart = unit.and_then(|unit| {
        let started_with = manifest.map(|manifest| manifest.started_with);
        let owed = started_with.is_some_and(|hash| hash != fingerprint(desired, key, node));
        let is_another = state.runs_other_version(key);
        owes(desired, host, unit, &name, owed, is_another)
    });
    let corrupt = verdict(state).and_then(|verdict| verdict.drift(key));
    found.extend(corrupt.map(|sentence| drifted(sentence.to_owned(), Remedy::Rebuild)));
    if let Some(sentence) = out_of_place(state, desired, key, host) {
        found.push(drifted(sentence, Remedy::Rejoin));
        found.extend(restart);
        return;
    }
    if let Some(member) = outdated(desired, &state.observed, key) {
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
    // A member that was let in keeps nothing that lets it start without data.
    let joining = names::joining(&desired.name, key);
    let votes = matches!(state.standing(key), Standing::Voter(_));
    if votes && host.files.contains_key(&joining) {
        found.push(drifted(
            format!("{joining} lets {name} start without its data"),
            Remedy::Rejoin,
        ));
    }
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = unit.is_some_and(|unit| drop_in::overriding(unit, file).is_some());
    // One that answers with nothing but a refusal may be as well as any.
    let refuses = host
        .etcd
        .as_ref()
        .is_some_and(|etcd| !etcd.reachable && !etcd.denied.is_empty());
    if let Some(relief) = relief(state, key) {
        let sentence = relief.sentence(desired, key);
        found.push(drifted(sentence, Remedy::Relieve(relief)));
    }
    if !state.is_healthy(key) && !refuses && !is_overridden && is_to_blame(state) {
        let answers = match state.observed.member(key) {
            Some(_) => "sees no quorum",
            None => "does not answer",
        };
        let member = names::member(&desired.name, key);
        let why =
            no_address(node, host).map_or_else(String::new, |why| format!(": its host has {why}"));
        found.push(drifted(format!("{member} {answers}{why}"), Remedy::Await));
    }
}

/// Why a member that is up must be restarted.
fn owes(
    desired: &Desired,
    host: &HostFacts,
    unit: &UnitFact,
    name: &str,
    owed: bool,
    runs_another: bool,
) -> Option<Finding> {
    let path = format!("{}/etcd", names::programs(&desired.version));
    let program = host.files.get(&path);
    // No restart makes a unit start ours that a drop-in has start something else.
    let file = host.files.get(&format!("/etc/systemd/system/{name}"));
    let is_overridden = drop_in::overriding(unit, file).is_some();
    let runs_other = !is_overridden
        && program.is_some_and(|program| {
            !unit.executable_sha256.is_empty() && unit.executable_sha256 != program.recorded_sha256
        });
    if runs_other {
        let sentence = format!("{name} is not running the installed binary");
        return Some(drifted(sentence, Remedy::Restart));
    }
    // What it runs is exchanged first.
    let exchanged = !is_overridden
        && (runs_another
            || other_archive(Program::Etcd, &desired.version, host, &desired.archives).is_some());
    (owed || exchanged).then(|| wanted(Remedy::Restart))
}

/// Why the member cannot simply run: it is not in the list, does not vote, or has no data.
fn out_of_place(
    state: &ClusterState<'_>,
    desired: &Desired,
    key: &NodeKey,
    host: &HostFacts,
) -> Option<String> {
    let name = names::member(&desired.name, key);
    if state.observed.is_outdated(key) {
        return Some(format!(
            "{name} has data from before a restore, so the other members reject it"
        ));
    }
    match state.standing(key) {
        Standing::Absent => Some(format!("{name} is not in the member list")),
        Standing::Learner(_) => Some(format!("{name} is a learner and does not vote")),
        Standing::Voter(_) | Standing::Unknown => desired
            .paths(key)
            .missing(host)
            .map(|path| format!("{path} is missing: its disk is not mounted, or the data is lost")),
    }
}

/// Whether a member that does not answer can be at fault itself: without a quorum none answers, and that is for
/// hosts that were not seen if too few were.
fn is_to_blame(state: &ClusterState<'_>) -> bool {
    let seen = |key: &&NodeKey| matches!(state.observed.hosts.get(*key), Some(Fact::Known(_)));
    let seen = state.nodes().filter(seen).count();
    state.observed.members().is_some() || seen >= Quorum::of(state.desired.nodes.len()).size()
}

/// A cluster that is being made.
pub(super) fn starting(
    state: &ClusterState<'_>,
    key: &NodeKey,
    host: &HostFacts,
    found: &mut Vec<Finding>,
) {
    found.push(wanted(Remedy::Finish));
    if state.standing(key) == Standing::Absent {
        // The others are a cluster already, which it joins when that is written down.
        return;
    }
    let unit = host.units.get(&names::unit(&state.desired.name, key));
    if !unit.is_some_and(UnitFact::is_up) {
        found.push(wanted(Remedy::Start));
    }
    if !state.is_healthy(key) {
        found.push(wanted(Remedy::Await));
    }
}
