//! Detects the firewall that filters this host's incoming connections. It does not evaluate the
//! rules.

use std::{net::IpAddr, time::Duration};

use serde::Deserialize;

use crate::{
    files::root::Root,
    proto::{FirewallFact, firewall_fact::Kind},
    system::command,
};

/// The result only improves a hint, so a slow command must not fail the observation.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The firewall in front of `address`, which is an address or a DNS name of this host. Must be
/// called from a blocking thread.
pub(super) fn fact(root: &Root, address: &str) -> Option<FirewallFact> {
    if address.is_empty() {
        return None;
    }
    let address = resolve(address);
    let is_ipv6 = address.is_some_and(|address| address.is_ipv6());
    // firewalld and ufw own the nftables or iptables rules that they generate, so they go first.
    firewalld(address)
        .or_else(|| ufw(root))
        .or_else(|| nftables(is_ipv6))
        .or_else(|| iptables(is_ipv6))
}

/// A host often maps its own name to a loopback address, which says nothing about the interface
/// that others reach.
fn resolve(name: &str) -> Option<IpAddr> {
    name.parse().ok().or_else(|| {
        let entries = output("getent", &["ahosts", name])?;
        let mut addresses = entries.split_whitespace().filter_map(|word| word.parse().ok());
        addresses.find(|address: &IpAddr| !address.is_loopback())
    })
}

fn output(program: &str, arguments: &[&str]) -> Option<String> {
    command::run_with(program, arguments, &[], TIMEOUT).ok()
}

fn of_kind(kind: Kind) -> FirewallFact {
    FirewallFact { kind: kind.into(), ..FirewallFact::default() }
}

fn firewalld(address: Option<IpAddr>) -> Option<FirewallFact> {
    output("systemctl", &["is-active", "--quiet", "firewalld.service"])?;
    Some(FirewallFact {
        zone: address.and_then(zone).unwrap_or_default(),
        ..of_kind(Kind::Firewalld)
    })
}

/// `firewall-cmd` fails for an interface that is only in the default zone.
fn zone(address: IpAddr) -> Option<String> {
    let address = address.to_string();
    let line = output("ip", &["-oneline", "address", "show", "to", &address])?;
    let option = format!("--get-zone-of-interface={}", line.split_whitespace().nth(1)?);
    Some(output("firewall-cmd", &[&option])?.trim().to_owned())
}

/// `ufw.service` is active even while ufw is disabled.
fn ufw(root: &Root) -> Option<FirewallFact> {
    let text = input::read_to_string(root.at("/etc/ufw/ufw.conf"), input::SMALL_FILE_BYTES).ok()?;
    let is_enabled = text.lines().any(|line| line.trim() == "ENABLED=yes");
    is_enabled.then(|| of_kind(Kind::Ufw))
}

#[derive(Deserialize)]
struct Listing {
    nftables: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    chain: Option<Chain>,
}

#[derive(Deserialize)]
struct Chain {
    family: String,
    table: String,
    name: String,
    hook: Option<String>,
}

/// The base chains for incoming packets, except the one that belongs to iptables.
fn input_chains(listing: &str, is_ipv6: bool) -> Vec<Chain> {
    let family = if is_ipv6 { "ip6" } else { "ip" };
    let entries = serde_json::from_str::<Listing>(listing).map(|listing| listing.nftables);
    let chains = entries.into_iter().flatten().filter_map(|entry| entry.chain);
    chains
        .filter(|chain| chain.hook.as_deref() == Some("input"))
        .filter(|chain| chain.family == "inet" || (chain.family == family && chain.name != "INPUT"))
        .collect()
}

/// Whether a listing of rules, from nft or iptables, discards any packet.
fn discards(rules: &str) -> bool {
    let mut words = rules.split([' ', '\t', '\n', ';']);
    words.any(|word| matches!(word, "drop" | "reject" | "DROP" | "REJECT"))
}

fn nftables(is_ipv6: bool) -> Option<FirewallFact> {
    let listing = output("nft", &["--json", "list", "chains"])?;
    let chains: Vec<String> = input_chains(&listing, is_ipv6)
        .into_iter()
        .filter(|chain| {
            let arguments = ["list", "chain", &chain.family, &chain.table, &chain.name];
            output("nft", &arguments).is_some_and(|rules| discards(&rules))
        })
        .map(|chain| format!("{} {} {}", chain.family, chain.table, chain.name))
        .collect();
    (!chains.is_empty()).then(|| FirewallFact { chains, ..of_kind(Kind::Nftables) })
}

fn iptables(is_ipv6: bool) -> Option<FirewallFact> {
    let (program, kind) =
        if is_ipv6 { ("ip6tables", Kind::Ip6tables) } else { ("iptables", Kind::Iptables) };
    discards(&output(program, &["-S", "INPUT"])?).then(|| of_kind(kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_the_input_chains_of_the_address_family() {
        let listing = r#"{"nftables": [{"metainfo": {"version": "1.0.6"}},
            {"chain": {"family": "inet", "table": "filter", "name": "input", "hook": "input"}},
            {"chain": {"family": "inet", "table": "filter", "name": "forward", "hook": "forward"}},
            {"chain": {"family": "inet", "table": "filter", "name": "services"}},
            {"chain": {"family": "ip", "table": "filter", "name": "INPUT", "hook": "input"}},
            {"chain": {"family": "ip6", "table": "site", "name": "in6", "hook": "input"}}]}"#;
        let names = |is_ipv6| -> Vec<String> {
            let chains = input_chains(listing, is_ipv6).into_iter();
            chains.map(|chain| chain.name).collect()
        };
        assert_eq!(names(false), ["input"]);
        assert_eq!(names(true), ["input", "in6"]);
    }

    #[test]
    fn an_empty_rule_set_is_no_firewall() {
        assert!(!discards("type filter hook input priority filter; policy accept;"));
        assert!(!discards("-P INPUT ACCEPT\n-A INPUT -j KUBE-FIREWALL\n"));
        assert!(discards("type filter hook input priority filter; policy drop;"));
        assert!(discards("-P INPUT ACCEPT\n-A INPUT -j REJECT\n"));
    }
}
