//! Checks that apply to the creation of any resource on hosts.

use model::{Diagnostic, Diagnostics, Path};

use crate::{
    config::{common::Common, node::NodeConfig},
    host::{permissions, unmanaged},
    lifecycle::{
        creation::import_hint,
        on_hosts::{OnHosts, View, titled},
    },
    observation::facts::{Fact, HostFacts},
};

/// The oldest supported systemd version.
pub(crate) const OLDEST_SYSTEMD: u32 = 239;

/// Collects the errors that prevent a creation. An unreachable host is only a warning.
pub(crate) fn admit<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let mut unreachable = Vec::new();
    for (key, node) in desired.nodes() {
        let place = NodeConfig::path(key.as_str(), NodeConfig::HOST);
        let host = match view.observed.hosts.get(key) {
            None => continue,
            Some(Fact::Known(host)) => host,
            Some(Fact::Unknown(_)) => {
                unreachable.push((node.host.as_str(), place));
                continue;
            }
        };
        check_host(&node.host, host, &place, diagnostics);
        let is_other_id = |id: &str| Some(id) != view.own_id();
        if host.owner.as_ref().is_some_and(|owner| is_other_id(&owner.id)) {
            refuse_existing(desired, &node.host, diagnostics);
        }
        unmanaged::check_units(&node.host, host, |_| true, &place, diagnostics);
    }
    if let Some((_, first)) = unreachable.first() {
        let hosts: Vec<&str> = unreachable.iter().map(|(host, _)| *host).collect();
        let noun = if hosts.len() == 1 { "Host" } else { "Hosts" };
        diagnostics.warning(
            first.clone(),
            format!("{noun} {} cannot be checked yet", hosts.join(", ")),
            "This is expected if the same apply creates the machines. Otherwise, check the \
             addresses and SSH access.",
        );
    }
}

/// Refuses unsupported hosts among those that a change adds.
pub(crate) fn admit_joining<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    for key in &view.joining {
        if let Some(host) = view.observed.host(key) {
            let place = NodeConfig::path(key.as_str(), NodeConfig::HOST);
            let name = &view.desired.nodes()[key].host;
            check_host(name, host, &place, diagnostics);
            unmanaged::check_units(name, host, |_| true, &place, diagnostics);
        }
    }
}

/// Rejects hosts that the provider does not support.
pub(crate) fn check_host(
    name: &str,
    host: &HostFacts,
    place: &Path,
    diagnostics: &mut Diagnostics,
) {
    if host.init != "systemd" {
        diagnostics.error(
            place.clone(),
            format!("Host {name} does not run systemd"),
            format!(
                "Process 1 is \"{}\". The provider runs its services as systemd units.",
                host.init
            ),
        );
    } else if host.systemd_version != 0 && host.systemd_version < OLDEST_SYSTEMD {
        diagnostics.error(
            place.clone(),
            format!("systemd on {name} is too old"),
            format!(
                "The host has systemd {}, but {OLDEST_SYSTEMD} or later is required.",
                host.systemd_version
            ),
        );
    }
    permissions::check_symlinks(name, host, place, diagnostics);
    unmanaged::check_binaries(name, host, place, diagnostics);
    if !matches!(host.architecture.as_str(), "x86_64" | "aarch64") {
        diagnostics.error(
            place.clone(),
            format!("Host {name} has an unsupported architecture"),
            format!(
                "Its architecture is {}. Only x86_64 and aarch64 are supported.",
                host.architecture
            ),
        );
    }
}

/// The facts of a host that is to be admitted. If it is unreachable, a warning says that it cannot
/// be checked `when`.
pub(crate) fn reachable<'a>(
    fact: Option<&'a Fact<HostFacts>>,
    name: &str,
    when: &str,
    place: &Path,
    diagnostics: &mut Diagnostics,
) -> Option<&'a HostFacts> {
    if let Fact::Unknown(why) = fact? {
        let cause = format!("{why}. This is expected if the same apply creates the host.");
        diagnostics.warning(place.clone(), format!("Host {name} cannot be checked {when}"), cause);
    }
    fact?.known()
}

/// Refuses to create a resource that a host has under another ID.
pub(crate) fn refuse_existing<'a, D: OnHosts>(
    desired: &D,
    host: &str,
    diagnostics: &'a mut Diagnostics,
) -> &'a mut Diagnostic {
    let cause = "This provider created it, but it is not in this state. Nothing was changed.";
    let name = desired.name();
    let hint = import_hint(name, desired.nodes().values().map(|node| node.host.as_str()));
    let summary = format!("{} already exists on {host}", titled::<D>(name.as_str()));
    let diagnostic = diagnostics.error(Common::NAME, summary, cause);
    diagnostic.hint(hint);
    diagnostic
}
