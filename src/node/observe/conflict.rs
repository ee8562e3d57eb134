//! Finds other services that use a member's addresses, or will after the next boot.
//!
//! A response on the port does not identify a member. If the previous tool starts an etcd with an
//! empty data directory, it has the same certificates and derives the same cluster ID and member
//! ID.

use std::net::{Ipv4Addr, SocketAddr};

use formats::{endpoint::Endpoint, unit_state::ActiveState};

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{ListenerQuery, PortConflict},
    state::ledger::{Ledger, Ownership, has_extension},
    system::{
        port,
        unit::{self, unit_file},
    },
};

/// The etcd options that open a port, with their default ports on localhost.
const LISTEN_OPTIONS: [(&str, u16); 2] = [("listen-client-urls", 2379), ("listen-peer-urls", 2380)];

/// The conflicts of each member. `active` lists the units that systemd reports as active.
pub(super) fn all(
    root: &Root,
    ledger: &Ledger,
    queries: &[ListenerQuery],
    active: &[String],
) -> Result<Vec<PortConflict>, Failed> {
    if queries.is_empty() {
        return Ok(Vec::new());
    }
    let enabled = enabled_etcd(root, ledger)?;
    let mut conflicts = Vec::new();
    for query in queries {
        let addresses = query.addresses.iter();
        let own: Vec<SocketAddr> = addresses.filter_map(|text| text.parse().ok()).collect();
        let collides = |other: &SocketAddr| own.iter().any(|own| overlaps(*own, *other));
        let conflict = |service, held_address| PortConflict {
            owner: query.owner.clone(),
            service,
            held_address,
        };
        let holders = holders(&own, &query.unit, active.contains(&query.unit));
        for (unit, addresses) in &enabled {
            let is_holder = holders.iter().any(|(service, _)| service == unit);
            if *unit != query.unit && !is_holder && addresses.iter().any(collides) {
                conflicts.push(conflict(unit.clone(), String::new()));
            }
        }
        let held = holders.into_iter();
        conflicts.extend(held.map(|(service, address)| conflict(service, address.to_string())));
    }
    Ok(conflicts)
}

/// The other services that listen on a member's addresses, each with the first such address.
fn holders(own: &[SocketAddr], own_unit: &str, is_active: bool) -> Vec<(String, SocketAddr)> {
    // Finding a holder scans all open files. An active member has bound its specific addresses, but
    // may not have bound a wildcard yet.
    let in_doubt: Vec<_> =
        own.iter().filter(|own| !is_active || own.ip().is_unspecified()).collect();
    if in_doubt.is_empty() {
        return Vec::new();
    }
    let mut listeners = port::all_listeners();
    listeners.retain(|(address, _)| in_doubt.iter().any(|own| overlaps(**own, *address)));
    listeners.sort();
    // That one is the member's.
    if is_active && listeners.len() == 1 {
        return Vec::new();
    }
    let mut holders: Vec<(String, SocketAddr)> = Vec::new();
    for (address, socket) in listeners {
        let (process, unit) = port::holder(socket);
        let service = if unit.is_empty() { process } else { unit };
        let is_listed = holders.iter().any(|(other, _)| *other == service);
        if !service.is_empty() && service != own_unit && !is_listed {
            holders.push((service, address));
        }
    }
    holders
}

fn overlaps(own: SocketAddr, other: SocketAddr) -> bool {
    let has_wildcard = own.ip().is_unspecified() || other.ip().is_unspecified();
    own.port() == other.port() && (has_wildcard || own.ip() == other.ip())
}

/// Enabled services that start an etcd server, are not running, and are not in the ledger, each
/// with the addresses that it would listen on.
fn enabled_etcd(root: &Root, ledger: &Ledger) -> Result<Vec<(String, Vec<SocketAddr>)>, Failed> {
    let is_candidate = |unit: &String| {
        let commands = || unit_file::values(root, unit, "ExecStart");
        has_extension(unit, "service")
            && ledger.ownership(&format!("/etc/systemd/system/{unit}"), "") == Ownership::Unknown
            && commands().iter().any(|command| starts_server(command))
    };
    let mut found = Vec::new();
    for unit in unit_file::enabled(root).into_iter().filter(is_candidate) {
        // Unlike the unit file, these include drop-ins.
        let properties =
            unit::properties(&unit, "ActiveState,ExecStart,Environment,EnvironmentFiles")?;
        // A running etcd is found through the kernel instead, because its options may refer to a
        // container's network.
        let state = properties.lines().find_map(|line| line.strip_prefix("ActiveState="));
        if state.map(ActiveState::parse) != Some(ActiveState::Active) {
            found.push((unit, listen_addresses(&settings(root, properties))));
        }
    }
    Ok(found)
}

/// Whether a command line runs etcd as a server, directly or through a wrapper such as a shell.
fn starts_server(command: &str) -> bool {
    let mut words = command.split([' ', '"', '\'']);
    // As an argument, a path that ends in "etcd" is usually a data directory.
    let is_direct = command.split(' ').next().is_some_and(|first| first.ends_with("/etcd"));
    words.any(|word| is_direct || word.ends_with("bin/etcd"))
        && !words.any(|word| matches!(word, "grpc-proxy" | "gateway"))
}

/// The properties of a unit, followed by its environment files and its configuration file.
fn settings(root: &Root, mut text: String) -> String {
    for option in ["environmentfiles", "config-file"] {
        let paths = values(&text, option).into_iter();
        let paths = paths.filter(|path| path.starts_with('/'));
        let files: Vec<String> = paths.filter_map(|path| bounded::text(&root.at(path))).collect();
        text = format!("{text}\n{}", files.join("\n"));
    }
    text
}

/// The values of an option, whether it is written as a flag, as a variable or in YAML.
fn values<'a>(text: &'a str, option: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let normalized = line.to_ascii_lowercase().replace('_', "-");
        for (start, _) in normalized.match_indices(option) {
            let mut words =
                line[start + option.len()..].trim_start_matches(['=', ':']).split([' ', '"', '\'']);
            found.extend(words.find(|word| !word.is_empty()));
        }
    }
    found
}

fn listen_addresses(settings: &str) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for (option, default_port) in LISTEN_OPTIONS {
        let lists = values(settings, option);
        if lists.is_empty() {
            addresses.push(SocketAddr::from((Ipv4Addr::LOCALHOST, default_port)));
        }
        let urls = lists.into_iter().flat_map(|list| list.split(','));
        addresses.extend(urls.filter_map(|url| Endpoint::split(url.trim())?.socket()));
    }
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn recognizes_commands_that_start_a_server() {
        for (command, is_server) in [
            ("/usr/bin/etcd $DAEMON_ARGS", true),
            ("/bin/bash -c \"GOMAXPROCS=2 /usr/local/bin/etcd\"", true),
            ("/usr/bin/etcd grpc-proxy start", false),
            ("/usr/bin/etcdctl snapshot save /var/backups/etcd", false),
            ("/usr/bin/chown -R etcd /var/lib/etcd", false),
        ] {
            assert_eq!(starts_server(command), is_server, "{command}");
        }
    }

    #[test]
    fn reads_listen_addresses_from_flags_variables_and_files() {
        let host = TestHost::new();
        host.write(
            "/etc/a.env",
            "#ETCD_LISTEN_PEER_URLS=http://0.0.0.0:1\nETCD_CONFIG_FILE=\"/etc/a.yaml\"\n",
        );
        host.write(
            "/etc/a.yaml",
            "listen-client-urls: 'https://10.0.0.1:4001,http://localhost:4002'\n",
        );
        let addresses = |properties: &str| {
            let settings = settings(host.root(), properties.to_owned());
            format!("{:?}", listen_addresses(&settings))
        };
        assert_eq!(
            addresses("EnvironmentFiles=/etc/a.env (ignore_errors=no)"),
            "[10.0.0.1:4001, 127.0.0.1:4002, 127.0.0.1:2380]"
        );
        let flags =
            "ExecStart={ argv[]=/usr/bin/etcd --listen-peer-urls https://[::]:7001 ; pid=0 }";
        assert_eq!(addresses(flags), "[127.0.0.1:2379, [::]:7001]");
    }

    #[test]
    fn a_listener_on_another_address_is_not_a_conflict() {
        let own = SocketAddr::from(([10, 0, 0, 1], 2379));
        for (other, conflicts) in [
            ("10.0.0.1:2379", true),
            ("[::]:2379", true),
            ("10.0.0.2:2379", false),
            ("0.0.0.0:2380", false),
        ] {
            assert_eq!(overlaps(own, other.parse().expect("an address")), conflicts);
        }
    }
}
