//! Facts about the machine and its operating system.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    net::{IpAddr, Ipv6Addr},
    sync::LazyLock,
};

use crate::{
    clock,
    files::root::Root,
    proto::Host,
    system::{command, route},
};

/// Queried once for all resources of a run; 0 without systemd.
static SYSTEMD_VERSION: LazyLock<u32> = LazyLock::new(|| {
    let text = command::run("systemctl", &["--version"]).unwrap_or_default();
    systemd_version(&text).unwrap_or(0)
});

pub(super) fn fact(root: &Root) -> Host {
    let read = |path: &str| fs::read_to_string(root.at(path)).unwrap_or_default().trim().to_owned();
    let mut release = read("/etc/os-release");
    if release.is_empty() {
        release = read("/usr/lib/os-release");
    }
    let proc = |path: &str| fs::read_to_string(path).unwrap_or_default();
    Host {
        machine_id: read("/etc/machine-id"),
        architecture: std::env::consts::ARCH.to_owned(),
        os_id: field(&release, "ID"),
        os_version: field(&release, "VERSION_ID"),
        init: proc("/proc/1/comm").trim().to_owned(),
        systemd_version: *SYSTEMD_VERSION,
        now_ms: clock::now_ms(),
        addresses: addresses(&proc("/proc/net/fib_trie"), &proc("/proc/net/if_inet6")),
        loopback_names: loopback_names(&read("/etc/hosts")),
    }
}

/// The source addresses that the kernel would use to reach `peers`.
pub(super) fn sources(peers: &[String]) -> Vec<String> {
    let source = |peer: &String| Some(route::source(peer.parse().ok()?)?.to_string());
    let mut found: Vec<String> = peers.iter().filter_map(source).collect();
    found.sort();
    found.dedup();
    found
}

/// The names that a hosts file maps only to loopback addresses, each with its first address.
pub(super) fn loopback_names(hosts: &str) -> HashMap<String, String> {
    let mut names: BTreeMap<&str, Vec<IpAddr>> = BTreeMap::new();
    for line in hosts.lines() {
        let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
        let Some(address) = words.next().and_then(|word| word.parse().ok()) else {
            continue;
        };
        for name in words {
            names.entry(name).or_default().push(address);
        }
    }
    names
        .into_iter()
        .filter(|(_, addresses)| addresses.iter().all(IpAddr::is_loopback))
        .map(|(name, addresses)| (name.to_ascii_lowercase(), addresses[0].to_string()))
        .collect()
}

/// A value of os-release(5).
fn field(release: &str, name: &str) -> String {
    release
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
        .unwrap_or_default()
        .trim_matches(['"', '\''])
        .to_owned()
}

/// From "systemd 247 (247.3-7)" or "systemd 257~rc1".
fn systemd_version(text: &str) -> Option<u32> {
    let word = text.split_whitespace().nth(1)?;
    word.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

/// The sorted interface addresses from the kernel's tables, excluding loopback and link-local
/// addresses.
pub(super) fn addresses(trie: &str, inet6: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut candidate = "";
    for line in trie.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            candidate = address;
        } else if line.starts_with("/32 host LOCAL") && !candidate.starts_with("127.") {
            found.push(candidate.to_owned());
        }
    }
    for line in inet6.lines() {
        let digits = line.split_whitespace().next().unwrap_or_default();
        let Ok(number) = u128::from_str_radix(digits, 16) else {
            continue;
        };
        let address = Ipv6Addr::from(number);
        if !address.is_loopback() && !address.is_unicast_link_local() {
            found.push(address.to_string());
        }
    }
    found.sort();
    found.dedup();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_os_release_and_the_systemd_version() {
        let release = "NAME=\"Debian GNU/Linux\"\nVERSION_ID=\"11\"\nID=debian\nID_LIKE='x'";
        assert_eq!(field(release, "ID"), "debian");
        assert_eq!(field(release, "VERSION_ID"), "11");
        assert_eq!(field(release, "MISSING"), "");
        assert_eq!(systemd_version("systemd 247 (247.3-7+deb11u5)\n+PAM"), Some(247));
        assert_eq!(systemd_version("systemd 257~rc1"), Some(257));
        assert_eq!(systemd_version(""), None);
    }

    #[test]
    fn finds_names_that_resolve_only_to_loopback() {
        let hosts = "127.0.0.1 localhost\n127.0.1.1\tDB1.example db1 # by the \
                     installer\n#127.0.1.1 off\n::1 localhost both\n10.0.1.10 both \
                     etcd1\nrubbish\n";
        let mut names: Vec<_> = loopback_names(hosts).into_iter().collect();
        names.sort();
        let expected =
            [("db1", "127.0.1.1"), ("db1.example", "127.0.1.1"), ("localhost", "127.0.0.1")];
        assert_eq!(names, expected.map(|(name, address)| (name.to_owned(), address.to_owned())));
    }

    #[test]
    fn finds_the_source_address_for_a_peer() {
        let own = ["127.0.0.5", "no address", "127.0.0.6"].map(str::to_owned);
        assert_eq!(sources(&own), ["127.0.0.1"]);
    }

    #[test]
    fn finds_addresses_in_the_kernels_tables() {
        let trie = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 10.0.1.10\n        /32 host LOCAL\n     \
                    |-- 10.0.1.255\n        /32 link BROADCAST\n     |-- 127.0.0.1\n        /32 \
                    host LOCAL\nLocal:\n     |-- 10.0.1.10\n        /32 host LOCAL\n";
        let inet6 = "00000000000000000000000000000001 01 80 10 80       \
                     lo\nfd000000000000000000000000000010 02 40 00 80     \
                     host0\nfe80000000000000000000000000abcd 02 40 20 80     host0\n";
        assert_eq!(addresses(trie, inet6), ["10.0.1.10", "fd00::10"]);
    }
}
