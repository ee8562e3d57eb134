//! Finds the step-ca that issued the certificates of an unmanaged cluster, and generates the
//! resource that takes it over.

use std::{collections::BTreeSet, net::IpAddr};

use formats::unit_state::{ActiveState, UnitFileState};
use host::{
    SshTarget,
    proto::{CaQuery, CertificateQuery, ObserveRequest},
};
use model::Model as _;
use planner::{
    config::{address, common::Common, node::NodeConfig},
    etcd_cluster::Config,
    etcd_discovery::{UnmanagedCa, UnmanagedMember},
    etcd_step_ca,
};

use crate::{etcd_status::HostAccess, recorded::Recorded, remote::facts};

/// The unmanaged CAs on the inspected hosts, and the certificates of their unmanaged members.
#[derive(Default)]
pub(super) struct Authorities {
    cas: Vec<UnmanagedCa>,
    members: Vec<Certificates>,
}

/// What a member trusts, and the names under which clients can verify it.
struct Certificates {
    host: String,
    client_url: String,
    root_fingerprint: String,
    server_names: BTreeSet<String>,
}

/// The takeover of a cluster's CA.
pub(super) struct Adoption<'a> {
    /// The active node, followed by the standbys.
    nodes: Vec<&'a UnmanagedCa>,
    /// The names in every member's server certificate that a new one would not have by default.
    server_sans: BTreeSet<String>,
    /// All such names of each node, by its key.
    node_sans: Vec<(String, BTreeSet<String>)>,
}

impl Authorities {
    /// Reads the CAs that `units` run on a host, and the certificates of its members.
    pub(super) async fn inspect(
        access: &HostAccess,
        target: &SshTarget,
        units: Vec<String>,
        members: &[(String, UnmanagedMember)],
    ) -> Self {
        let cas = cas(access, target, &units).await.unwrap_or_default();
        let mut found = Vec::new();
        for (host, member) in members {
            if *host == target.host {
                found.extend(certificates(access, target, member).await);
            }
        }
        Self { cas, members: found }
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.cas.extend(other.cas);
        // Hosts respond in any order, and the generated node keys must not depend on it.
        self.cas.sort_by(|one, other| one.host.cmp(&other.host));
        self.members.extend(other.members);
    }

    /// The takeover of the CA that all members of a cluster trust, if one of the hosts runs it.
    ///
    /// # Errors
    /// A sentence that explains why that CA cannot be taken over.
    pub(super) fn adoption(&self, config: &Config) -> Result<Option<Adoption<'_>>, String> {
        let port = format!(":{}", config.client_port.cloned().unwrap_or(2379));
        let is_of_cluster = |member: &&Certificates| {
            let mut nodes = config.common.nodes.values();
            nodes.any(|node| node.host == member.host)
                && member.client_url.trim_end_matches('/').ends_with(&port)
        };
        let members: Vec<&Certificates> = self.members.iter().filter(is_of_cluster).collect();
        let Some(first) = members.first() else {
            return Ok(None);
        };
        let root = &first.root_fingerprint;
        let nodes = UnmanagedCa::nodes(&self.cas, root);
        let is_shared = members.iter().all(|member| member.root_fingerprint == *root);
        let active = match nodes.first() {
            Some(active) if is_shared => active,
            _ => return self.check_all_read(config).map(|()| None),
        };
        if !active.facts.obstacle.is_empty() {
            return Err(format!(
                "cluster {} gets a new CA, because {} on {} cannot be taken over: {}",
                config.common.name.or_default(),
                active.unit,
                active.host,
                active.facts.obstacle
            ));
        }
        let mut node_sans: Vec<(String, BTreeSet<String>)> = Vec::new();
        for (key, node) in &config.common.nodes.entries {
            let own = members.iter().filter(|member| member.host == node.host);
            let names = own.flat_map(|member| &member.server_names);
            let names = names.filter(|name| is_additional(name, node)).cloned();
            node_sans.push((key.clone(), names.collect()));
        }
        let is_common = |name: &&String| node_sans.iter().all(|(_, names)| names.contains(*name));
        let all = node_sans.iter().flat_map(|(_, names)| names);
        let server_sans = all.filter(is_common).cloned().collect();
        Ok(Some(Adoption { nodes, server_sans, node_sans }))
    }

    /// Fails if a step-ca could not be read, because it may be the one that the cluster trusts.
    fn check_all_read(&self, config: &Config) -> Result<(), String> {
        let unread = self.cas.iter().find(|ca| ca.facts.root_fingerprint.is_empty());
        unread.map_or(Ok(()), |ca| {
            Err(format!(
                "cluster {} gets a new CA. {} on {} may be its current one, but cannot be read: {}",
                config.common.name.or_default(),
                ca.unit,
                ca.host,
                ca.facts.obstacle
            ))
        })
    }
}

/// Whether a name is valid in `server_sans`, and not in the node's new certificate anyway.
fn is_additional(name: &str, node: &NodeConfig) -> bool {
    let is_usable = match name.parse::<IpAddr>() {
        Ok(ip) => !ip.is_loopback(),
        Err(_) => name != "localhost" && address::is_name(name),
    };
    let own = [
        Some(&node.host),
        node.address.as_ref(),
        node.advertise.as_ref(),
        node.client_address.as_ref(),
        node.client_advertise.as_ref(),
    ];
    is_usable && own.into_iter().flatten().all(|own| own != name)
}

impl Adoption<'_> {
    /// Whether a resource takes this CA over already, for another cluster or since an earlier
    /// apply.
    pub(super) fn is_managed_by(&self, resource: &Recorded) -> bool {
        let active = self.nodes[0];
        etcd_step_ca::Config::of(&resource.values).take_over_unit.as_deref()
            == Some(active.unit.as_str())
            && resource.hosts.contains(&active.host)
    }

    /// Adds the arguments with which the cluster's clients keep working after the members get new
    /// certificates.
    pub(super) fn keep_clients_working(&self, cluster: &mut Config) {
        cluster.client_admission = "ca".into();
        if !self.server_sans.is_empty() {
            cluster.server_sans = self.server_sans.iter().cloned().collect();
        }
        let mut nodes = cluster.common.nodes.entries.clone();
        for (key, names) in &self.node_sans {
            if let Some(node) = nodes.get_mut(key) {
                node.server_sans = names.difference(&self.server_sans).cloned().collect();
            }
        }
        cluster.common.nodes = nodes.into();
    }

    /// The arguments of the CA, except its name. A host that also runs a member has the same node
    /// key in both resources.
    pub(super) fn config(&self, config: &Config) -> etcd_step_ca::Config {
        let mut unused = (1_u32..).map(|number| format!("ca{number}"));
        let mut key_of = |ca: &UnmanagedCa| {
            let member = config.common.nodes.iter().find(|(_, node)| node.host == ca.host);
            let key = member.map(|(key, _)| key.clone());
            key.or_else(|| unused.find(|key| !config.common.nodes.contains_key(key)))
                .unwrap_or_default()
        };
        let keys: Vec<String> = self.nodes.iter().copied().map(&mut key_of).collect();
        let nodes = keys.iter().zip(&self.nodes).map(|(key, ca)| {
            let member = config.common.nodes.get(key);
            let node = NodeConfig {
                host: ca.host.clone(),
                address: member.and_then(|node| node.address.clone()),
                ..NodeConfig::default()
            };
            (key.clone(), node)
        });
        let active = self.nodes[0];
        etcd_step_ca::Config {
            common: Common { nodes: nodes.collect(), ..Common::default() },
            port: i64::from(active.facts.port).into(),
            active_node: keys[0].clone().into(),
            provisioner_name: active.unused_provisioner().into(),
            take_over_unit: active.unit.clone().into(),
            ..etcd_step_ca::Config::default()
        }
    }
}

async fn cas(
    access: &HostAccess,
    target: &SshTarget,
    units: &[String],
) -> Option<Vec<UnmanagedCa>> {
    // systemd has no facts about a template, and would fail the whole request.
    let units: Vec<String> = units.iter().filter(|unit| !unit.contains("@.")).cloned().collect();
    if units.is_empty() {
        return None;
    }
    let query = |unit: &String| CaQuery { previous_unit: unit.clone(), ..CaQuery::default() };
    let request = ObserveRequest {
        cas: units.iter().map(query).collect(),
        units,
        ..ObserveRequest::default()
    };
    let response = access.observe(target, request).await.ok()?;
    let found = response.units.into_iter().zip(response.cas).map(|(unit, ca)| UnmanagedCa {
        host: target.host.clone(),
        is_running: ActiveState::parse(&unit.active_state) == ActiveState::Active,
        is_enabled: UnitFileState::parse(&unit.unit_file_state) == UnitFileState::Enabled,
        unit: unit.name,
        facts: facts::previous_ca(ca.previous.unwrap_or_default()),
    });
    Some(found.collect())
}

async fn certificates(
    access: &HostAccess,
    target: &SshTarget,
    member: &UnmanagedMember,
) -> Option<Certificates> {
    let client_url = member.client_url()?.to_owned();
    let [root_path, server_path, _] = member.tls.clone()?;
    let request = facts::file_request(&root_path, false);
    let file = access.observe(target, request).await.ok()?.files.pop()?;
    let root_path = facts::link_destination(&root_path, &file).unwrap_or(root_path);
    let query = |path| CertificateQuery { path, ..CertificateQuery::default() };
    let request = ObserveRequest {
        certificates: vec![query(root_path), query(server_path)],
        ..ObserveRequest::default()
    };
    let mut found = access.observe(target, request).await.ok()?.certificates;
    let server = found.pop()?;
    let root = found.pop()?;
    Some(Certificates {
        host: target.host.clone(),
        client_url,
        root_fingerprint: root.fingerprint,
        server_names: server.dns_names.into_iter().chain(server.ip_addresses).collect(),
    })
}
