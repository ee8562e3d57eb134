//! Which certificates the members must reject, and whether they do (ADRs 24 and 37).
//!
//! When node 3 is removed, its numbers are withdrawn as soon as its member has left the member
//! list. Every host then needs them in its list, together with all that any other list has. A
//! number that a configured node still presents is never required, whatever a list says, because
//! that could cost the quorum. Such a node gets new certificates first.

use std::collections::BTreeSet;

use formats::{
    etcd::configuration::Configuration,
    pki::{
        revocation::{OPTIONS, fits, list_path, parse},
        role::Role,
        serial::Serial,
    },
};

use crate::{
    etcd_cluster::{
        names,
        state::{cluster::ClusterState, inputs::manifest::Manifest, upgrade},
    },
    name::NodeKey,
    observation::{
        facts::{HostFacts, UnitFact},
        holdings::{Holders, Holding},
    },
    pki::revocation::Delivery,
};

/// The certificates of a node, if it has all three.
fn current(state: &ClusterState<'_>, key: &NodeKey) -> Option<Vec<Holding>> {
    let certificates = &state.host(key)?.certificates;
    let of_role = |role: Role| {
        let path = state.desired.certificate_stem(key, role.as_str()) + ".crt";
        Holding::of(key, certificates.get(&path)?)
    };
    Role::ALL.into_iter().map(of_role).collect()
}

fn holders<'a>(state: &ClusterState<'a>) -> Holders<'a> {
    state.nodes().map(|key| (key, current(state, key))).collect()
}

/// The numbers of former members, and of keys that a member no longer has.
fn withdrawn(state: &ClusterState<'_>) -> BTreeSet<Serial> {
    let have_all_left = state.members().is_some()
        && state.listed_former().is_empty()
        && state.unknown_members().is_empty();
    if !have_all_left {
        return BTreeSet::new();
    }
    state.holdings().withdrawn(&holders(state), |current, earlier| current.key == earlier.key)
}

/// Whether the lists have no room for the numbers that were withdrawn.
pub(crate) fn is_list_full(state: &ClusterState<'_>) -> bool {
    state.desired.checks_revocation && !fits(&(&state.revoked() | &withdrawn(state)))
}

/// The numbers that the list of every host must have.
pub fn required(state: &ClusterState<'_>) -> BTreeSet<Serial> {
    let mut required = state.revoked();
    if !is_list_full(state) {
        required.extend(withdrawn(state));
    }
    let mut holders = holders(state);
    for (former, _) in state.listed_former() {
        holders.insert(&former.key, None);
    }
    let hosts = state.nodes().filter_map(|key| state.host(key));
    for fact in hosts.flat_map(|host| host.certificates.values()) {
        required.retain(|serial| Some(*serial) != fact.serial);
        required.retain(|serial| !fact.issuer_serials.contains(serial));
    }
    &required - &state.holdings().in_use(&holders)
}

/// Whether the host of a node has a list, which lacks a required number.
pub(crate) fn is_behind(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let list = state.host(key).and_then(|host| host.files.get(&list_path(&state.desired.name)));
    let listed = list.and_then(|file| file.content.as_deref()).map(parse);
    let required = || state.required_revocations.get_or_init(|| required(state));
    state.desired.checks_revocation && listed.is_some_and(|listed| !listed.is_superset(required()))
}

/// Whether the running member of a node was started before its configuration named the CRL.
pub(crate) fn awaits_restart(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let Some(host) = state.host(key) else { return false };
    let desired = state.desired;
    let has_options = state
        .configuration(key)
        .is_some_and(|file| OPTIONS.iter().all(|option| file.get(option).is_some()));
    let (unit, path) = (names::unit(&desired.name, key), desired.configuration_path(key));
    desired.checks_revocation
        && state.unit(key).is_some_and(UnitFact::is_up)
        && state.origin(key).is_none()
        && !(has_options && has_read_crl_options(host, &unit, &path))
}

/// Whether a member has read the CRL options that its configuration file has, or will at its start.
fn has_read_crl_options(host: &HostFacts, unit: &str, configuration_path: &str) -> bool {
    let Some(unit) = host.units.get(unit).filter(|unit| unit.is_up()) else { return true };
    let file = host.files.get(configuration_path);
    Manifest::on(host).is_some_and(|manifest| manifest.checks_revocation)
        || file.is_some_and(|file| file.modified_ms < unit.active_since_ms)
}

/// What the revocation of a client achieves on the host of a member.
pub fn delivery(host: &HostFacts, unit: &str, configuration_path: &str) -> Delivery {
    let file = host.files.get(configuration_path);
    let text = file.and_then(|file| file.content.as_deref()).unwrap_or_default();
    if Configuration::parse(text).get(OPTIONS[0]).is_none() {
        Delivery::Ignored
    } else if has_read_crl_options(host, unit, configuration_path) {
        Delivery::Enforced
    } else {
        Delivery::AwaitsRestart
    }
}

/// Why members are not restarted only to make them check for revoked certificates.
pub(crate) fn deferral(state: &ClusterState<'_>) -> Option<&'static str> {
    match state.desired.change.restarts_for_revocation {
        Some(false) => Some("the plan has not announced it"),
        Some(true) => None,
        None => upgrade::deferral(state),
    }
}

/// Whether a member accepts revoked certificates, and no apply restarts it for that.
pub(crate) fn is_deferred(state: &ClusterState<'_>) -> bool {
    state.is_bootstrapped()
        && state.nodes().any(|key| awaits_restart(state, key))
        && deferral(state).is_some()
}
