//! What the user configured, validated. It holds no observation and no progress of a change.

pub(crate) mod access;
pub(crate) mod adoption;
pub(crate) mod checksums;
pub(crate) mod client_address;
pub(crate) mod config;
mod defaults;
pub(crate) mod directories;
pub(crate) mod disks;
pub(crate) mod metrics;
pub(crate) mod migration;
pub(crate) mod password_only;
pub(crate) mod request_limits;
pub(crate) mod restore;
mod revertible;
pub(crate) mod trust;
pub(super) mod validation;

use std::collections::BTreeMap;

use formats::etcd::identity::ClusterIdentity;
use model::AttributeName;
use semver::Version;

pub use self::{
    adoption::Adoption,
    client_address::ClientAddress,
    config::CredentialFiles,
    directories::Directories,
    disks::{Disks, Paths},
    metrics::MetricsAddress,
    migration::Migration,
    request_limits::RequestLimits,
    restore::{DiskSource, Restore, Restored},
    trust::{Trust, roots as kept_roots, server_name, stem as kept_stem},
};
use crate::{
    config::{address, node::Node},
    etcd_cluster::{names, spec::config::Config},
    host::rendered_file::sha256,
    name::{Name, NodeKey},
    options::Options,
    pki::{issuer::Issuer, trusted_roots::Roots},
    release::checksums::Archives,
    zones::Zones,
};

/// Which certificates of the trusted CAs the client port admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientNames {
    /// Only those with the cluster's client name.
    Verified,
    /// All, including those that a previous tool requested from a CA that was taken over.
    Any,
}

/// A cluster as configured: known, valid and complete.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Spec {
    /// The cluster name, used in units, paths and certificates.
    pub name: Name,
    /// The unique ID. Empty while the creation is being planned.
    pub id: String,
    /// Version of etcd on every member.
    pub version: Version,
    /// A creation has yet to take `version` from the data that it starts with.
    pub is_version_open: bool,
    /// Version of the step CLI. The `running_config` of a node has the one for its host.
    pub step_version: Version,
    /// One node for each member.
    pub nodes: BTreeMap<NodeKey, Node>,
    /// The zones of the nodes.
    pub zones: Zones,
    /// Client port on every node.
    pub client_port: u16,
    /// The addresses that the client port listens on.
    pub client_address: ClientAddress,
    /// Peer port on every node.
    pub peer_port: u16,
    /// Metrics port, if metrics are enabled.
    pub metrics_port: Option<u16>,
    /// The addresses that the metrics port listens on.
    pub metrics_address: MetricsAddress,
    /// Whether members serve the HTTP gateway on the client port.
    pub has_gateway: bool,
    /// Whether members admit clients without a certificate, and identify them only by their login.
    pub is_password_only: bool,
    /// Whether members reject revoked client certificates.
    pub checks_revocation: bool,
    /// `certificate_revocation` is set to `true`, rather than omitted.
    pub demands_revocation: bool,
    /// Whether the client port checks the name in a certificate.
    pub client_names: ClientNames,
    /// Hour of the day (UTC) for scheduled defragmentation, if enabled.
    pub defragmentation_hour: Option<u8>,
    /// The data and write-ahead log directories.
    pub disks: Disks,
    /// The directories for commands, configuration files and certificates.
    pub directories: Directories,
    /// The etcd options that the user can set.
    pub options: Options,
    /// Additional subject alternative names for all server certificates.
    pub server_sans: Vec<String>,
    /// Lifetime of leaf certificates, in seconds.
    pub certificate_lifetime_s: u32,
    /// Whether timers on the hosts renew the certificates.
    pub has_timers: bool,
    /// Changing this value reissues all certificates.
    pub renew_trigger: Option<String>,
    /// Changing it restarts all members, one at a time.
    pub restart_trigger: Option<String>,
    /// The trusted roots, if they are not just the issuer's root.
    pub trusted_roots: Roots,
    /// The part of certificate names that is unique to this cluster. `None` if an older release
    /// created it.
    pub certificate_scope: Option<String>,
    /// The incarnation in the state. Hosts may know a later one.
    pub incarnation: u32,
    /// The backup of the last completed restore.
    pub restored_from: Option<String>,
    /// The domain that is appended to the generated names in certificates, which then have no
    /// loopback names.
    pub certificate_domain: Option<String>,
    /// The common name of the members' client certificates, if it is not the one that clients have
    /// by default.
    pub admin_user: Option<String>,
    /// The system user that the members run as.
    pub user: String,
    /// The expected checksums of the release archives.
    pub archives: Archives,
    /// The backup or member to restore from, if any.
    pub restore: Option<Restore>,
    /// The CA that issues the cluster's certificates.
    pub issuer: Issuer,
    /// Whose certificates the members present and accept.
    pub trust: Trust,
    /// The takeover settings.
    pub adoption: Adoption,
    /// The settings of a migration by joining.
    pub migration: Migration,
    /// Opaque data that is stored on the hosts for a later import.
    pub record: String,
}

impl Spec {
    /// The cluster that the state describes.
    pub fn identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity { id: &self.id, incarnation: self.incarnation }
    }

    /// Whether the provider authenticates as etcd's user root. During a takeover it uses the
    /// previous tool's certificates.
    pub fn is_root(&self) -> bool {
        self.admin_user.is_some() && self.trust != Trust::PreviousTool
    }

    /// The etcd that a creation installs, for its plan.
    pub(crate) fn describe_release(&self) -> String {
        if self.is_version_open {
            "the latest patch release of the etcd that wrote the data (if unrecorded, the latest \
             etcd)"
                .to_owned()
        } else {
            format!("etcd {}", self.version)
        }
    }

    /// The trigger of an in-place restore, if one is configured.
    pub fn restore_trigger(&self) -> Option<&str> {
        self.restore.as_ref()?.trigger.as_deref()
    }

    /// `initial-cluster-token`. It is unique to each cluster, so that members of different clusters
    /// cannot join each other.
    pub fn token(&self) -> String {
        format!("{}-{}-1", self.name, self.id)
    }

    /// The value of `initial-cluster`.
    pub(crate) fn initial_cluster(&self) -> String {
        let members = self.nodes.iter().map(|(key, node)| {
            let name = names::member(&self.name, key);
            format!("{name}={}", self.peer_url(node))
        });
        members.collect::<Vec<_>>().join(",")
    }

    /// The data directories of a node's member.
    pub fn paths(&self, key: &NodeKey) -> Paths {
        self.disks.paths(&self.name, key)
    }

    /// The maximum database size.
    pub fn quota_bytes(&self) -> u64 {
        self.options.number("quota-backend-bytes")
    }

    /// Peer URL of a node.
    pub fn peer_url(&self, node: &Node) -> String {
        self.peer_url_at(&node.advertise)
    }

    /// The peer URL with this address or name.
    pub(crate) fn peer_url_at(&self, host: &str) -> String {
        if self.migration.is_plaintext() {
            address::http(host, self.peer_port)
        } else {
            address::https(host, self.peer_port)
        }
    }

    /// The URL of the plaintext client port at this address or name, if that port is open.
    pub(crate) fn plaintext_url_at(&self, host: &str) -> Option<String> {
        Some(address::http(host, self.migration.plaintext_client_port?))
    }

    /// The URLs that clients of the old members can use without other changes.
    pub(crate) fn endpoints_for_old_clients(&self) -> Vec<String> {
        let url = |node: &Node| {
            let plaintext = self.plaintext_url_at(node.name_for_clients());
            plaintext.unwrap_or_else(|| self.client_url(node))
        };
        self.nodes.values().map(url).collect()
    }

    /// Client URL of a node.
    pub fn client_url(&self, node: &Node) -> String {
        address::https(node.name_for_clients(), self.client_port)
    }

    /// The endpoint that the helper uses to reach the member on its own host.
    pub fn local_endpoint(&self, node: &Node) -> String {
        address::https(&address::loopback(node.address).to_string(), self.client_port)
    }

    /// SHA-256 of the settings that identify a creation, such as its name, nodes and ports.
    pub fn fingerprint(&self) -> String {
        let nodes: Vec<String> = self
            .nodes
            .iter()
            .map(|(key, node)| {
                let text = format!("{key}={}/{}/{}", node.host, node.address, node.advertise);
                node.client_sans().fold(text, |text, name| format!("{text}/{name}"))
            })
            .collect();
        // Restoring different data makes it a different creation.
        let data = self.restore.as_ref().map(|restore| format!(" restored from {}", restore.from));
        let disks = (!self.disks.is_default()).then(|| format!(" in {}", self.disks));
        let joins = match (self.migration.joins(), self.migration.is_plaintext()) {
            (false, _) => "",
            (true, false) => " joining",
            (true, true) => " joining without TLS",
        };
        let text = format!(
            "{} {} {} {}{}{}{joins}",
            self.name,
            self.client_port,
            self.peer_port,
            nodes.join(" "),
            data.unwrap_or_default(),
            disks.unwrap_or_default()
        );
        let directories = self.directories.differences_from(&Directories::default()).into_iter();
        let text =
            directories.fold(text, |text, (attribute, path)| format!("{text} {attribute}={path}"));
        sha256(formats::pki::domain::below(text, self.certificate_domain.as_deref()).as_bytes())
    }

    /// The ports that the cluster uses on each host.
    pub fn ports(&self) -> Vec<u16> {
        let ports = self.ports_by_attribute().into_iter();
        ports.map(|(_, port)| port).collect()
    }

    /// The ports, each with the attribute that sets it.
    pub fn ports_by_attribute(&self) -> Vec<(AttributeName, u16)> {
        let metrics = self.metrics_port.map(|port| (Config::METRICS_PORT, port));
        let always = [(Config::CLIENT_PORT, self.client_port), (Config::PEER_PORT, self.peer_port)];
        let plaintext = self.migration.plaintext_client_port;
        let plaintext = plaintext.map(|port| (Config::PLAINTEXT_CLIENT_PORT, port));
        always.into_iter().chain(metrics).chain(plaintext).collect()
    }
}
