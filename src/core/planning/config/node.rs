//! Entries of `nodes`: the user's configuration for a member or a CA on a host.

use std::{collections::BTreeMap, net::IpAddr};

use formats::name::NodeKey;
use model::Problems;

use crate::config::address;

/// A node as the user wrote it, with the types checked already.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeConfig {
    /// The name or address that SSH connects to.
    pub host: String,
    /// The IP address to listen on.
    pub address: Option<String>,
    /// The advertised name or address.
    pub advertise: Option<String>,
    /// SSH port.
    pub port: Option<i64>,
    /// SSH user.
    pub user: Option<String>,
    /// Name of an `ssh_profile` block.
    pub ssh_profile: Option<String>,
    /// Pinned host key.
    pub host_key: Option<String>,
    /// Additional names for its server certificate.
    pub server_sans: Vec<String>,
    /// An ID that changes when the machine is replaced.
    pub machine: Option<String>,
}

/// A node with resolved addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The name or address that SSH connects to.
    pub host: String,
    /// The IP address to listen on.
    pub address: IpAddr,
    /// The advertised name or address.
    pub advertise: String,
    /// Additional names for its server certificate.
    pub server_sans: Vec<String>,
    /// An ID that changes when the machine is replaced.
    pub machine: Option<String>,
}

/// Resolves the addresses of all nodes; problems are reported at `nodes`.
pub fn resolve(
    entries: &BTreeMap<String, NodeConfig>,
    problems: &mut Problems,
) -> BTreeMap<NodeKey, Node> {
    let mut nodes = BTreeMap::new();
    let mut hosts: BTreeMap<IpAddr, &str> = BTreeMap::new();
    let mut ways: BTreeMap<_, &str> = BTreeMap::new();
    let mut advertised: BTreeMap<String, &str> = BTreeMap::new();
    for (key, config) in entries {
        let parsed = match NodeKey::parse(key) {
            Ok(parsed) => parsed,
            Err(error) => {
                problems.error(
                    &["nodes", key],
                    "Invalid node key",
                    format!(
                        "{error}. The key is a permanent part of unit names and paths.{}",
                        NodeKey::near(key)
                            .map_or_else(String::new, |near| format!(" Write \"{near}\"."))
                    ),
                );
                continue;
            }
        };
        let Some(address) = address_of(key, config, problems) else {
            continue;
        };
        if let Some(other) = hosts.insert(address, key) {
            problems.error(
                &["nodes", key, "host"],
                "Two nodes on one host",
                format!(
                    "Nodes \"{other}\" and \"{key}\" both have address {address}. A host holds one \
                     member of a cluster: a second one would be lost together with the first."
                ),
            );
            continue;
        }
        let way = (&config.host, config.port.unwrap_or(22), &config.ssh_profile);
        if let Some(other) = ways.insert(way, key) {
            problems.error(
                &["nodes", key, "host"],
                "Two nodes on one host",
                format!(
                    "Nodes \"{other}\" and \"{key}\" both have host {}. A host holds one member of a \
                     cluster: a second one would be lost together with the first.",
                    config.host
                ),
            );
            continue;
        }
        check_names(key, config, problems);
        let advertise = config
            .advertise
            .clone()
            .unwrap_or_else(|| address.to_string());
        if let Some(other) = advertised.insert(advertise.clone(), key) {
            problems.error(
                &["nodes", key, "advertise"],
                "Two nodes under one name",
                format!(
                    "Nodes \"{other}\" and \"{key}\" are both advertised as {advertise}. Each node needs its own advertised name."
                ),
            );
        }
        let node = Node {
            host: config.host.clone(),
            address,
            advertise,
            server_sans: config.server_sans.clone(),
            machine: config.machine.clone(),
        };
        nodes.insert(parsed, node);
    }
    nodes
}

fn address_of(key: &str, config: &NodeConfig, problems: &mut Problems) -> Option<IpAddr> {
    let (text, member) = match &config.address {
        Some(address) => (address, "address"),
        None => (&config.host, "host"),
    };
    let Ok(parsed) = text.parse::<IpAddr>() else {
        let is_number = text
            .chars()
            .all(|letter| letter.is_ascii_digit() || letter == '.');
        let detail = if member == "address" {
            format!("\"{text}\" is not an IP address. etcd listens on addresses, not on names.")
        } else if is_number {
            format!(
                "\"{text}\" is not an IP address: an IPv4 address has four numbers from 0 to 255."
            )
        } else {
            format!(
                "Host \"{text}\" is a name, but etcd listens on an IP address: add \
                 address = \"…\" to node \"{key}\"."
            )
        };
        problems.error(&["nodes", key, member], "An IP address is needed", detail);
        return None;
    };
    if let Some(why) = address::unusable(parsed) {
        problems.error(
            &["nodes", key, member],
            "Members cannot reach this address",
            format!("{parsed} {why}. {}", unreachable_hint(config, member)),
        );
        return None;
    }
    Some(parsed)
}

/// The hint for an address that members cannot reach.
fn unreachable_hint(config: &NodeConfig, member: &str) -> String {
    let host = config.host.parse().ok();
    if member == "address" && host.is_some_and(|host| address::unusable(host).is_none()) {
        return format!(
            "Leave address out: etcd then listens on {}, and on the loopback address.",
            config.host
        );
    }
    "Use the address at which the other nodes reach it; `ip -brief address` on the host lists its addresses."
    .to_owned()
}

/// Names are used in URLs, comma-separated lists and certificates.
fn check_names(key: &str, config: &NodeConfig, problems: &mut Problems) {
    if !address::is_name(&config.host) {
        problems.error(
            &["nodes", key, "host"],
            "Invalid host",
            format!(
                "\"{}\" is neither a name nor an IP address. Set user and port as separate attributes.",
                config.host
            ),
        );
    }
    if config
        .port
        .is_some_and(|port| !(1..=65_535).contains(&port))
    {
        problems.error(
            &["nodes", key, "port"],
            "Invalid port",
            "The SSH port is a number from 1 to 65535.",
        );
    }
    if let Some(advertise) = &config.advertise {
        let unusable = advertise.parse().ok().and_then(address::unusable);
        if !address::is_name(advertise) {
            problems.error(
                &["nodes", key, "advertise"],
                "Invalid name",
                format!("\"{advertise}\" is neither a name nor an IP address."),
            );
        } else if let Some(why) = unusable {
            problems.error(
                &["nodes", key, "advertise"],
                "Members cannot reach this address",
                format!("{advertise} {why}, and it is the advertised address."),
            );
        }
    }
    check_sans(
        &["nodes", key, "server_sans"],
        &config.server_sans,
        problems,
    );
}

/// Names for server certificates.
pub fn check_sans(place: &[&str], sans: &[String], problems: &mut Problems) {
    for san in sans {
        if !address::is_name(san.strip_prefix("*.").unwrap_or(san)) {
            problems.error(
                place,
                "Invalid name for a certificate",
                format!("\"{san}\" is neither a DNS name nor an IP address."),
            );
        }
    }
}

#[cfg(test)]
mod tests;
