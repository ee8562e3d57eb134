//! Entries of `nodes`: the user's configuration for a member or a CA on a host.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use formats::name::NodeKey;
use model::{AttributeName, Diagnostics, Path};

use crate::config::address;

/// The attribute that holds the nodes, in every resource.
pub const NODES: AttributeName = AttributeName::new("nodes");

/// A node as the user wrote it, with the types checked already.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeConfig {
    /// The name or address that SSH connects to.
    pub host: String,
    /// The IP address to listen on.
    pub address: Option<String>,
    /// The advertised name or address.
    pub advertise: Option<String>,
    /// The IP address to listen on for clients.
    pub client_address: Option<String>,
    /// The name or address that is advertised to clients.
    pub client_advertise: Option<String>,
    /// The failure domain of the host.
    pub zone: Option<String>,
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

impl NodeConfig {
    pub const HOST: AttributeName = AttributeName::new("host");
    pub const ADDRESS: AttributeName = AttributeName::new("address");
    pub const ADVERTISE: AttributeName = AttributeName::new("advertise");
    pub const CLIENT_ADDRESS: AttributeName = AttributeName::new("client_address");
    pub const CLIENT_ADVERTISE: AttributeName = AttributeName::new("client_advertise");
    pub const ZONE: AttributeName = AttributeName::new("zone");
    pub const PORT: AttributeName = AttributeName::new("port");
    pub const SSH_PROFILE: AttributeName = AttributeName::new("ssh_profile");
    pub const HOST_KEY: AttributeName = AttributeName::new("host_key");
    pub const SERVER_SANS: AttributeName = AttributeName::new("server_sans");

    /// The path to an attribute of the node `key`.
    pub fn path(key: &(impl ToString + ?Sized), attribute: AttributeName) -> Path {
        NODES.key(key.to_string()).member(attribute)
    }

    /// What decides which machine SSH reaches. No two nodes may share it.
    pub fn ssh_route(&self) -> (&str, i64, Option<&str>) {
        (&self.host, self.port.unwrap_or(22), self.ssh_profile.as_deref())
    }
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
    /// The IP address for clients, if they have their own.
    pub client_address: Option<IpAddr>,
    /// The name or address that is advertised to clients, if they have their own.
    pub client_advertise: Option<String>,
    /// Additional names for its server certificate.
    pub server_sans: Vec<String>,
    /// An ID that changes when the machine is replaced.
    pub machine: Option<String>,
}

impl Node {
    /// The IP address to listen on for clients.
    pub fn address_for_clients(&self) -> IpAddr {
        self.client_address.unwrap_or(self.address)
    }

    /// The name or address that clients connect to.
    pub fn name_for_clients(&self) -> &str {
        self.client_advertise.as_deref().unwrap_or(&self.advertise)
    }

    /// The addresses that it listens on, for peers and for clients.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        [self.address, self.address_for_clients()].into()
    }

    /// The names or addresses that it advertises, to peers and to clients.
    pub fn advertised(&self) -> BTreeSet<&str> {
        [&self.advertise, self.name_for_clients()].into()
    }

    /// What a server certificate needs for clients that have their own address or name.
    pub fn client_sans(&self) -> impl Iterator<Item = String> {
        let address = self.client_address.map(|address| address.to_string());
        address.into_iter().chain(self.client_advertise.clone())
    }
}

/// Resolves the addresses of all nodes. Diagnostics point at `nodes`.
pub fn resolve(
    entries: &BTreeMap<String, NodeConfig>,
    diagnostics: &mut Diagnostics,
) -> BTreeMap<NodeKey, Node> {
    let mut nodes = BTreeMap::new();
    let mut hosts: BTreeMap<IpAddr, &str> = BTreeMap::new();
    let mut ssh_routes: BTreeMap<_, &str> = BTreeMap::new();
    let mut advertised: BTreeMap<String, &str> = BTreeMap::new();
    for (key, config) in entries {
        let Some(parsed) = read_key(key, diagnostics) else {
            continue;
        };
        let Some(address) = address_of(key, config, diagnostics) else {
            continue;
        };
        if let Some(other) = hosts.insert(address, key) {
            diagnostics.error(
                NodeConfig::path(key, NodeConfig::HOST),
                "Two nodes on one host",
                format!(
                    "Nodes \"{other}\" and \"{key}\" both have address {address}. A host holds \
                     one member of a cluster: a second one would be lost together with the first."
                ),
            );
            continue;
        }
        if let Some(other) = ssh_routes.insert(config.ssh_route(), key) {
            diagnostics.error(
                NodeConfig::path(key, NodeConfig::HOST),
                "Two nodes on one host",
                format!(
                    "Nodes \"{other}\" and \"{key}\" both have host {}. A host holds one member \
                     of a cluster: a second one would be lost together with the first.",
                    config.host
                ),
            );
            continue;
        }
        check_names(key, config, diagnostics);
        let advertise = config.advertise.clone().unwrap_or_else(|| address.to_string());
        if let Some(other) = advertised.insert(advertise.clone(), key) {
            diagnostics.error(
                NodeConfig::path(key, NodeConfig::ADVERTISE),
                "Two nodes under one name",
                format!(
                    "Nodes \"{other}\" and \"{key}\" are both advertised as {advertise}. Each \
                     node needs its own advertised name."
                ),
            );
        }
        let client_address = client_address_of(key, config, diagnostics);
        let client_advertise = config.client_advertise.clone();
        let client_advertise =
            client_advertise.or_else(|| client_address.map(|own| own.to_string()));
        let node = Node {
            host: config.host.clone(),
            address,
            client_address: client_address.filter(|own| *own != address),
            client_advertise: client_advertise.filter(|own| *own != advertise),
            advertise,
            server_sans: config.server_sans.clone(),
            machine: config.machine.clone(),
        };
        nodes.insert(parsed, node);
    }
    check_client_endpoints(&nodes, diagnostics);
    check_zones(entries, diagnostics);
    nodes
}

fn client_address_of(
    key: &str,
    config: &NodeConfig,
    diagnostics: &mut Diagnostics,
) -> Option<IpAddr> {
    let text = config.client_address.as_ref()?;
    let detail = match text.parse() {
        Ok(parsed) => match address::unusable(parsed) {
            None => return Some(parsed),
            Some(why) => {
                format!("{parsed} {why}. Use the address at which clients reach the host.")
            }
        },
        Err(_) if address::is_mistyped(text) => address::mistyped(text),
        Err(_) if !address::is_name(text) => address::invalid(text),
        Err(_) => format!(
            "\"{text}\" is not an IP address. A name belongs in client_advertise, and \"all\" in \
             the client_address of the cluster."
        ),
    };
    let path = NodeConfig::path(key, NodeConfig::CLIENT_ADDRESS);
    diagnostics.error(path, "Invalid client address", detail);
    None
}

/// Refuses an address or a name for clients that another node has too.
fn check_client_endpoints(nodes: &BTreeMap<NodeKey, Node>, diagnostics: &mut Diagnostics) {
    for (key, node) in nodes {
        for name in node.client_sans().collect::<BTreeSet<_>>() {
            let has_it = |(other, its): &(&NodeKey, &Node)| {
                let has_address = name.parse().is_ok_and(|own| its.addresses().contains(&own));
                *other != key && (has_address || its.advertised().contains(name.as_str()))
            };
            if let Some((other, _)) = nodes.iter().find(has_it) {
                diagnostics.error(
                    NODES.key(key.as_str()),
                    "Two nodes share a client endpoint",
                    format!(
                        "Nodes \"{key}\" and \"{other}\" both have {name}, but an endpoint must \
                         lead to one member. A shared address or name belongs in server_sans."
                    ),
                );
                return;
            }
        }
    }
}

/// A zone appears in messages. Two spellings of one zone would count as two zones.
fn check_zones(entries: &BTreeMap<String, NodeConfig>, diagnostics: &mut Diagnostics) {
    let mut spellings = BTreeMap::new();
    for (key, zone) in entries.iter().filter_map(|(key, node)| Some((key, node.zone.as_ref()?))) {
        let first = *spellings.entry(zone.to_lowercase()).or_insert(zone);
        let detail = if zone.chars().count() > 63 || zone.contains(char::is_control) {
            "A zone is one line of at most 63 characters.".to_owned()
        } else if first != zone {
            format!("The zones \"{first}\" and \"{zone}\" differ only in case. Use one spelling.")
        } else {
            continue;
        };
        diagnostics.error(NodeConfig::path(key, NodeConfig::ZONE), "Invalid zone", detail);
    }
}

/// Validates the key and the known members of a node that [`resolve`] does not get yet.
pub(super) fn check_partly_known(key: &str, config: &NodeConfig, diagnostics: &mut Diagnostics) {
    let mut found = Diagnostics::new();
    read_key(key, &mut found);
    check_names(key, config, &mut found);
    if config.host.is_empty() {
        found.0.retain(|diagnostic| diagnostic.path != NodeConfig::path(key, NodeConfig::HOST));
    }
    diagnostics.extend(found.errors());
}

fn read_key(key: &str, diagnostics: &mut Diagnostics) -> Option<NodeKey> {
    let report = |error| {
        let near =
            NodeKey::near(key).map_or_else(String::new, |near| format!(" Write \"{near}\"."));
        let detail = format!("{error}. The key is a permanent part of unit names and paths.{near}");
        diagnostics.error(NODES.key(key), "Invalid node key", detail);
    };
    NodeKey::parse(key).map_err(report).ok()
}

fn address_of(key: &str, config: &NodeConfig, diagnostics: &mut Diagnostics) -> Option<IpAddr> {
    let (text, member) = match &config.address {
        Some(address) => (address, NodeConfig::ADDRESS),
        None => (&config.host, NodeConfig::HOST),
    };
    let Ok(parsed) = text.parse::<IpAddr>() else {
        let detail = if address::is_mistyped(text) {
            address::mistyped(text)
        } else if !address::is_name(text) {
            address::invalid(text)
        } else if member == NodeConfig::ADDRESS {
            format!("\"{text}\" is not an IP address. etcd listens on addresses, not on names.")
        } else {
            format!(
                "Host \"{text}\" is a name, but etcd listens on an IP address: add address = \
                 \"…\" to node \"{key}\"."
            )
        };
        diagnostics.error(NodeConfig::path(key, member), "An IP address is needed", detail);
        return None;
    };
    if let Some(why) = address::unusable(parsed) {
        diagnostics.error(
            NodeConfig::path(key, member),
            "Members cannot reach this address",
            format!("{parsed} {why}. {}", unreachable_hint(config, member)),
        );
        return None;
    }
    Some(parsed)
}

/// The hint for an address that members cannot reach.
fn unreachable_hint(config: &NodeConfig, member: AttributeName) -> String {
    let host = config.host.parse().ok();
    if member == NodeConfig::ADDRESS && host.is_some_and(|host| address::unusable(host).is_none()) {
        return format!(
            "Leave address out: etcd then listens on {}, and on the loopback address.",
            config.host
        );
    }
    "Use the address at which the other nodes reach it; `ip -brief address` on the host lists its \
     addresses."
        .to_owned()
}

/// Validates a node's names and its SSH port. Names are used in URLs, comma-separated lists and
/// certificates.
fn check_names(key: &str, config: &NodeConfig, diagnostics: &mut Diagnostics) {
    check_name(NodeConfig::path(key, NodeConfig::HOST), "Invalid host", &config.host, diagnostics);
    if config.port.is_some_and(|port| !(1..=65_535).contains(&port)) {
        diagnostics.error(
            NodeConfig::path(key, NodeConfig::PORT),
            "Invalid port",
            "The SSH port is a number from 1 to 65535.",
        );
    }
    for (attribute, name, who) in [
        (NodeConfig::ADVERTISE, &config.advertise, "Members"),
        (NodeConfig::CLIENT_ADVERTISE, &config.client_advertise, "Clients"),
    ] {
        let Some(name) = name else { continue };
        check_name(NodeConfig::path(key, attribute), "Invalid name", name, diagnostics);
        if let Some(why) = name.parse().ok().and_then(address::unusable) {
            diagnostics.error(
                NodeConfig::path(key, attribute),
                format!("{who} cannot reach this address"),
                format!("{name} {why}, and it is the advertised address."),
            );
        }
    }
    check_sans(&NodeConfig::path(key, NodeConfig::SERVER_SANS), &config.server_sans, diagnostics);
}

/// Validates the additional names for server certificates.
pub fn check_sans(place: &Path, sans: &[String], diagnostics: &mut Diagnostics) {
    for san in sans {
        let name = san.strip_prefix("*.").filter(|name| address::is_name(name)).unwrap_or(san);
        check_name(place.clone(), "Invalid name for a certificate", name, diagnostics);
    }
}

fn check_name(place: Path, summary: &str, text: &str, diagnostics: &mut Diagnostics) {
    if !address::is_name(text) {
        diagnostics.error(place, summary, address::invalid(text));
    } else if address::is_mistyped(text) {
        diagnostics.error_if_configured(place, summary, address::mistyped(text));
    }
}

#[cfg(test)]
mod tests;
