//! Connections to members that a firewall drops or rejects.

use std::{collections::BTreeMap, net::IpAddr};

use formats::endpoint::Endpoint;
use model::Diagnostics;
use planning::text::sentence;

use crate::{
    config::{address::host_port, node::Node},
    etcd_cluster::{
        blocker::Blocker, change::Desired, spec::config::Config, state::cluster::ClusterState,
    },
    host::firewall,
    name::NodeKey,
    observation::facts::Dial,
};

/// One of the two ports of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Port {
    Client,
    Peer,
}

impl Port {
    pub(crate) const ALL: [Self; 2] = [Self::Client, Self::Peer];

    fn number(self, desired: &Desired) -> u16 {
        match self {
            Self::Client => desired.client_port,
            Self::Peer => desired.peer_port,
        }
    }

    /// The name or address that others connect to.
    pub(crate) fn name(self, node: &Node) -> &str {
        match self {
            Self::Client => node.name_for_clients(),
            Self::Peer => &node.advertise,
        }
    }

    /// The address that the member listens on.
    pub(crate) fn address(self, node: &Node) -> IpAddr {
        match self {
            Self::Client => node.address_for_clients(),
            Self::Peer => node.address,
        }
    }

    /// The `host:port` that others connect to.
    pub(crate) fn advertised(self, desired: &Desired, node: &Node) -> String {
        host_port(self.name(node), self.number(desired))
    }

    /// The `address:port` that the member listens on.
    pub(crate) fn listener(self, desired: &Desired, node: &Node) -> String {
        host_port(&self.address(node).to_string(), self.number(desired))
    }
}

/// The peer addresses that the host of `key` probes. The node's own
/// address comes last, to check whether its member is listening.
pub fn peer_ports(desired: &Desired, key: &NodeKey) -> Vec<String> {
    ports(desired, key, Port::Peer)
}

/// Like [`peer_ports`], for the client port.
pub fn client_ports(desired: &Desired, key: &NodeKey) -> Vec<String> {
    ports(desired, key, Port::Client)
}

fn ports(desired: &Desired, key: &NodeKey, port: Port) -> Vec<String> {
    let others = desired.nodes.iter().filter(|(other, _)| *other != key);
    let others = others.map(|(_, node)| port.advertised(desired, node));
    others.chain([port.listener(desired, &desired.nodes[key])]).collect()
}

/// The previous peer addresses that no node has any longer.
pub fn former_peer_ports(desired: &Desired) -> Vec<String> {
    let listeners = desired.change.former_places.values().map(|place| place.listener);
    let vacated = listeners
        .filter(|listener| desired.nodes.values().all(|node| node.address != listener.ip()));
    vacated.map(|listener| listener.to_string()).collect()
}

/// Why a port that is open on its own host is refused from another one.
const REJECTED: &str = "the port is open, but a firewall rejects the connection";

/// Whether a firewall rejects the connections of one node to a port of another.
fn is_rejected(state: &ClusterState<'_>, from: &NodeKey, to: &NodeKey, port: Port) -> bool {
    let node = &state.desired.nodes[to];
    let listens =
        state.host(to).is_some_and(|host| host.connects_to(&port.listener(state.desired, node)));
    let advertised = port.advertised(state.desired, node);
    listens && state.host(from).is_some_and(|host| host.dial(&advertised) == Some(&Dial::Refused))
}

/// Why no further member may move to another port or address: peers cannot reach one that has
/// moved.
pub(crate) fn peer_port_blocker(state: &ClusterState<'_>) -> Option<Blocker> {
    let keys = || state.nodes();
    let moved = keys().filter(|key| {
        state.desired.change.former_places.contains_key(*key) && state.is_healthy(key)
    });
    let rejected: Vec<&NodeKey> =
        moved.filter(|to| keys().any(|from| is_rejected(state, from, to, Port::Peer))).collect();
    let ports = cut_off(state, &rejected);
    (!ports.is_empty()).then(|| Blocker::PeerPortRejected { ports, hint: firewall_hint(state) })
}

/// Describes the blocked peer connections to and from `nodes`. Unobserved hosts are skipped,
/// because they may be down.
pub fn cut_off(state: &ClusterState<'_>, nodes: &[&NodeKey]) -> Vec<String> {
    describe(state, nodes, Port::Peer)
}

fn describe(state: &ClusterState<'_>, nodes: &[&NodeKey], port: Port) -> Vec<String> {
    let blocked_connections = blocked_connections(state, port);
    let of_nodes = blocked_connections.into_iter().filter_map(|(key, (port, callers))| {
        let callers = callers.into_iter();
        let callers: Vec<_> =
            callers.filter(|(caller, _)| nodes.contains(&key) || nodes.contains(caller)).collect();
        let (_, why) = callers.first()?;
        let hosts = callers.iter().map(|(caller, _)| &*state.desired.nodes[*caller].host);
        let hosts: Vec<&str> = hosts.collect();
        Some(format!("{port} cannot be reached from {} ({why})", hosts.join(", ")))
    });
    of_nodes.collect()
}

/// For each node, its address and the nodes that cannot reach it, with the reason.
type BlockedConnections<'a> = BTreeMap<&'a NodeKey, (String, Vec<(&'a NodeKey, &'a str)>)>;

fn blocked_connections<'a>(state: &'a ClusterState<'_>, kind: Port) -> BlockedConnections<'a> {
    // No firewall is at fault if a host has lost its address in the clients' network.
    let is_connected = |key| kind == Port::Peer || !has_lost_client_address(state, key);
    let nodes = state.desired.nodes.iter();
    let observed: Vec<_> =
        nodes.filter(|(key, _)| state.host(key).is_some() && is_connected(key)).collect();
    let mut blocked_connections = BlockedConnections::new();
    for &(key, node) in &observed {
        let port = kind.advertised(state.desired, node);
        let callers = observed.iter().filter(|(caller, _)| *caller != key);
        let callers = callers.filter_map(|&(caller, _)| {
            if is_rejected(state, caller, key, kind) {
                return Some((caller, REJECTED));
            }
            let Dial::Unreachable(why) = state.host(caller)?.dial(&port)? else { return None };
            Some((caller, why.as_str()))
        });
        let callers: Vec<_> = callers.collect();
        if !callers.is_empty() {
            blocked_connections.insert(key, (port, callers));
        }
    }
    blocked_connections
}

/// Whether a member's file has it listen at a separate address for clients that its host does not
/// have. It then exits at every start.
pub(crate) fn has_lost_client_address(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let has_own = |url: &Endpoint<'_>| url.host != state.desired.nodes[key].address.to_string();
    let urls = state.written(key, "listen-client-urls").unwrap_or_default().split(',');
    let listeners = urls.filter_map(Endpoint::split).filter(|url| !url.is_local() && has_own(url));
    let mut addresses = listeners.filter_map(Endpoint::socket);
    state.host(key).is_some_and(|host| addresses.any(|socket| host.lacks_address(socket.ip())))
}

/// The hint for blocked peer connections, with the command for the firewall of each host that
/// cannot be reached. A firewall that blocks one port of a member usually blocks the other too.
pub fn firewall_hint(state: &ClusterState<'_>) -> String {
    let peer = state.desired.peer_port;
    let client = state.desired.client_port;
    format!(
        "open TCP ports {peer} and {client} between all hosts of the cluster, and {client} to its \
         clients. {}",
        advice(state, Port::Peer, &[peer, client])
    )
}

/// The commands that open `ports` on the hosts where `blocked` cannot be reached.
fn advice(state: &ClusterState<'_>, blocked: Port, ports: &[u16]) -> String {
    let hosts = blocked_connections(state, blocked).into_keys().map(|key| {
        let detected = state.host(key).and_then(|host| host.firewall.observed()?.as_ref());
        (&*state.desired.nodes[key].host, detected)
    });
    firewall::advice(hosts, ports)
}

/// One sentence for each port that a firewall blocks between the hosts, with its hint.
pub(crate) fn blocked_ports(state: &ClusterState<'_>) -> Vec<String> {
    let all = state.nodes().collect::<Vec<_>>();
    let client = state.desired.client_port;
    let client_hint = format!(
        "open TCP port {client} to the clients and the other hosts. {}",
        advice(state, Port::Client, &[client])
    );
    [
        (cut_off(state, &all), firewall_hint(state)),
        (describe(state, &all, Port::Client), client_hint),
    ]
    .into_iter()
    .filter(|(blocked, _)| !blocked.is_empty())
    .map(|(blocked, hint)| format!("{}: {hint}", blocked.join("; ")))
    .collect()
}

/// Warns before a cluster is created. This is not an error, because the same apply may open the
/// port.
pub(crate) fn warn(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let all: Vec<&NodeKey> = state.nodes().collect();
    let sentences = cut_off(state, &all);
    if !sentences.is_empty() {
        diagnostics
            .warning(
                Config::PEER_PORT,
                "Members will not reach each other",
                format!("{}. No member will be started until this is fixed.", sentences.join("; ")),
            )
            .hint(sentence(&firewall_hint(state)));
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{bare, config, desired, host_mut, key, lose, observed, planned, read},
            preflight::new_cluster::admission::admit,
        },
        lifecycle::on_hosts::OnHosts as _,
        observation::facts::Firewall,
    };

    #[test]
    fn warns_once_about_closed_ports_before_creation() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        for node in ["1", "2", "3"] {
            *host_mut(&mut facts, node) = bare(&desired, &key(node));
        }
        let mut close = |from: &str, to: &str| {
            host_mut(&mut facts, from)
                .dials
                .to_mut()
                .insert(to.to_owned(), Dial::Unreachable("no answer".to_owned()));
        };
        close("1", "10.0.1.13:2380");
        close("2", "10.0.1.13:2380");
        close("3", "10.0.1.12:2380");
        host_mut(&mut facts, "3").firewall = Some(Firewall::Ufw).into();
        let mut diagnostics = Diagnostics::default();
        admit(&ClusterState::new(&desired, &facts), None, &mut diagnostics);
        let reported = diagnostics.0.pop().expect("a warning");
        assert!(diagnostics.0.is_empty() && !reported.is_error());
        expect![[r#"
            10.0.1.12:2380 cannot be reached from 10.0.1.13 (no answer); 10.0.1.13:2380 cannot be reached from 10.0.1.11, 10.0.1.12 (no answer). No member will be started until this is fixed.
            Hint: Open TCP ports 2380 and 2379 between all hosts of the cluster, and 2379 to its clients. No host firewall was detected on 10.0.1.12, so check the security group or network firewall. On 10.0.1.13, ufw is active: run `ufw allow 2380/tcp && ufw allow 2379/tcp` as root."#]].assert_eq(&reported.detail());
        let about = |node: &str| cut_off(&ClusterState::new(&desired, &facts), &[&key(node)]);
        assert_eq!(about("1"), ["10.0.1.13:2380 cannot be reached from 10.0.1.11 (no answer)"]);
        assert_eq!(about("3").len(), 2);
        lose(&mut facts, "3");
        assert_eq!(cut_off(&ClusterState::new(&desired, &facts), &[&key("1"), &key("2")]), [""; 0]);
    }

    #[test]
    fn probes_addresses_and_names() {
        let mut config = config(3);
        let node = |config: &mut Config, key: &str, name: &str| {
            config.common.nodes.get_mut(key).expect("a node").advertise = Some(name.to_owned());
        };
        node(&mut config, "2", "db2.example");
        node(&mut config, "3", "fd00::3");
        let desired = read(&config);
        assert_eq!(
            peer_ports(&desired, &key("1")),
            ["db2.example:2380", "[fd00::3]:2380", "10.0.1.11:2380"]
        );
    }

    #[test]
    fn a_refused_connection_is_a_firewall_only_if_the_member_listens() {
        let before = desired(3);
        let mut desired = before.clone();
        desired.peer_port = 2480;
        let desired = desired.with_previous(&before);
        let mut facts = observed(&before);
        let port = "10.0.1.12:2480".to_owned();
        host_mut(&mut facts, "1").dials.to_mut().insert(port.clone(), Dial::Refused);
        assert_eq!(cut_off(&ClusterState::new(&desired, &facts), &[&key("2")]), [""; 0]);
        assert_eq!(peer_port_blocker(&ClusterState::new(&desired, &facts)), None);
        host_mut(&mut facts, "2").dials.to_mut().insert(port, Dial::Accepted);
        expect![[r#"
            blocked: 10.0.1.12:2480 cannot be reached from 10.0.1.11 (the port is open, but a firewall rejects the connection); open TCP ports 2480 and 2379 between all hosts of the cluster, and 2379 to its clients. No host firewall was detected on 10.0.1.12, so check the security group or network firewall
        "#]].assert_eq(&planned(&desired, &facts));
    }
}
