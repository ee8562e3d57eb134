//! May something be made on these hosts?

use crate::{
    access,
    facts::{Fact, HostFacts},
    on_hosts::{OnHosts, View},
    problem::Problems,
};

/// Oldest systemd whose units are rendered.
pub(crate) const OLDEST_SYSTEMD: u32 = 239;

/// Collects what stands against a creation, whatever is made; hosts that were not seen are warnings.
pub(crate) fn admit<D: OnHosts>(view: &View<D>, problems: &mut Problems) {
    let desired = &view.wanted;
    for (key, node) in desired.nodes() {
        let place = ["nodes", key.as_str(), "host"];
        let host = match view.seen.hosts.get(key) {
            None => continue,
            Some(Fact::Known(host)) => host,
            Some(Fact::Unknown(_)) => {
                problems.warning(
                    &place,
                    format!("Host {} cannot be checked now", node.host),
                    "If it is made in the same apply, that is expected.",
                );
                continue;
            }
        };
        check_host(&node.host, host, &place, problems);
        let is_other = |id: &str| Some(id) != view.own_id();
        if host.owner.as_ref().is_some_and(|owner| is_other(&owner.id)) {
            let (name, what) = (desired.name(), sentence(D::WHAT));
            problems.error(
                &["name"],
                format!("{what} {name} exists already on {}", node.host),
                format!(
                    "It was made by this provider and is not in this state. Take it over with `tofu import ADDRESS \
                     {name}@{}`. Nothing was changed.",
                    node.host
                ),
            );
        }
    }
}

/// Refuses unsupported hosts among those that a change adds.
pub(crate) fn admit_joining<D: OnHosts>(view: &View<D>, problems: &mut Problems) {
    for key in &view.joining {
        if let Some(host) = view.seen.host(key) {
            let place = ["nodes", key.as_str(), "host"];
            check_host(&view.wanted.nodes()[key].host, host, &place, problems);
        }
    }
}

/// With a capital at its beginning.
fn sentence(what: &str) -> String {
    let (first, rest) = what.split_at(1);
    format!("{}{rest}", first.to_uppercase())
}

/// Refuses hosts on which nothing of ours runs.
pub(crate) fn check_host(name: &str, host: &HostFacts, place: &[&str], problems: &mut Problems) {
    if host.init != "systemd" {
        problems.error(
            place,
            format!("Host {name} does not run systemd"),
            format!("Process 1 is \"{}\". Members are systemd units.", host.init),
        );
    } else if host.systemd_version != 0 && host.systemd_version < OLDEST_SYSTEMD {
        problems.error(
            place,
            format!("systemd on {name} is too old"),
            format!(
                "It is {}; {OLDEST_SYSTEMD} or newer is needed.",
                host.systemd_version
            ),
        );
    }
    access::check_symlinks(name, host, place, problems);
    if !matches!(host.architecture.as_str(), "x86_64" | "aarch64") {
        problems.error(
            place,
            format!("No programs for host {name}"),
            format!(
                "It is a {}; there are programs for x86_64 and aarch64.",
                host.architecture
            ),
        );
    }
}
