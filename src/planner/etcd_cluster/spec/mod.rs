//! What the user configured, validated. It holds no observation and no progress of a change.

pub(crate) mod adoption;
pub(crate) mod checksums;
pub(crate) mod config;
pub(crate) mod disks;
pub(crate) mod metrics;
pub(crate) mod restore;
pub(crate) mod trust;

use std::collections::BTreeMap;

use semver::Version;

use crate::{
    config::{address, node::Node},
    etcd_cluster::{
        names,
        spec::{
            adoption::Adoption,
            disks::{Disks, Paths},
            metrics::MetricsAddress,
            restore::Restore,
            trust::Trust,
        },
    },
    host::rendered_file::sha256,
    name::{Name, NodeKey},
    options::Options,
    pki::{issuer::Issuer, trusted_roots::Roots},
    release::checksums::Archives,
};

/// A cluster as configured: known, valid and complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Its name.
    pub name: Name,
    /// Its uid; empty while it is being planned for the first time.
    pub id: String,
    /// Version of etcd on every member.
    pub version: Version,
    /// Its nodes.
    pub nodes: BTreeMap<NodeKey, Node>,
    /// Client port on every node.
    pub client_port: u16,
    /// Peer port on every node.
    pub peer_port: u16,
    /// Port of metrics, if wanted.
    pub metrics_port: Option<u16>,
    /// Where it is listened on.
    pub metrics_address: MetricsAddress,
    /// Hour of the day, in UTC, at which databases are defragmented, if they are.
    pub defragmentation_hour: Option<u8>,
    /// Where members should have their data.
    pub disks: Disks,
    /// The options of etcd that a user chooses.
    pub options: Options,
    /// More names for all server certificates.
    pub server_sans: Vec<String>,
    /// Lifetime of leaves, in seconds.
    pub certificate_lifetime_s: u32,
    /// Timers on the hosts renew them.
    pub has_timers: bool,
    /// Another one has all certificates issued anew.
    pub renew_trigger: Option<String>,
    /// Changing it restarts all members, one at a time.
    pub restart_trigger: Option<String>,
    /// The roots that are trusted, where that is not the one of the issuer alone.
    pub trusted_roots: Roots,
    /// What only this creation has in the names that let certificates in; none if an older build made it.
    pub certificate_scope: Option<String>,
    /// The system user that its members run as.
    pub user: String,
    /// What the archives of its programs must hash to.
    pub archives: Archives,
    /// The backup that its data comes from, if it does.
    pub restore: Option<Restore>,
    /// Its CA.
    pub issuer: Issuer,
    /// Whose certificates its members show and accept.
    pub trust: Trust,
    /// How far it is taken from an older tool.
    pub adoption: Adoption,
    /// What an import wants to find again on a host; opaque here.
    pub record: String,
}

impl Spec {
    /// What asks for a restore in place, if anything does.
    pub(crate) fn restore_trigger(&self) -> Option<&str> {
        self.restore.as_ref()?.trigger.as_deref()
    }

    /// `initial-cluster-token`: unique for each cluster ever made, so that two never meet.
    pub fn token(&self) -> String {
        format!("{}-{}-1", self.name, self.id)
    }

    /// All members, as `initial-cluster` has them.
    pub(crate) fn initial_cluster(&self) -> String {
        let members = self.nodes.iter().map(|(key, node)| {
            let name = names::member(&self.name, key);
            format!("{name}={}", self.peer_url(node))
        });
        members.collect::<Vec<_>>().join(",")
    }

    /// Where the member of a node should have its data.
    pub fn paths(&self, key: &NodeKey) -> Paths {
        self.disks.paths(&self.name, key)
    }

    /// Largest database that a member may have.
    pub fn quota_bytes(&self) -> u64 {
        self.options.number("quota-backend-bytes")
    }

    /// Peer URL of a node.
    pub fn peer_url(&self, node: &Node) -> String {
        address::https(&node.advertise, self.peer_port)
    }

    /// Client URL of a node.
    pub fn client_url(&self, node: &Node) -> String {
        address::https(&node.advertise, self.client_port)
    }

    /// How the helper on the host reaches its member.
    pub fn local_endpoint(&self, node: &Node) -> String {
        address::https(
            &address::loopback(node.address).to_string(),
            self.client_port,
        )
    }

    /// SHA-256 of what makes a creation the same one: name, nodes with addresses, ports.
    pub fn fingerprint(&self) -> String {
        let nodes: Vec<String> = self
            .nodes
            .iter()
            .map(|(key, node)| format!("{key}={}/{}/{}", node.host, node.address, node.advertise))
            .collect();
        // With other data it is another creation.
        let data = self
            .restore
            .as_ref()
            .map(|restore| format!(" restored from {}", restore.from));
        let disks = (!self.disks.is_default()).then(|| format!(" in {}", self.disks));
        let text = format!(
            "{} {} {} {}{}{}",
            self.name,
            self.client_port,
            self.peer_port,
            nodes.join(" "),
            data.unwrap_or_default(),
            disks.unwrap_or_default()
        );
        sha256(text.as_bytes())
    }

    /// Ports that the cluster takes on each host.
    pub fn ports(&self) -> Vec<u16> {
        let ports = self.ports_by_attribute().into_iter();
        ports.map(|(_, port)| port).collect()
    }

    /// The same, each with the attribute that gives it.
    pub fn ports_by_attribute(&self) -> Vec<(&'static str, u16)> {
        let metrics = self.metrics_port.map(|port| ("metrics_port", port));
        let always = [
            ("client_port", self.client_port),
            ("peer_port", self.peer_port),
        ];
        always.into_iter().chain(metrics).collect()
    }
}
