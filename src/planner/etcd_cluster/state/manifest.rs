//! What an apply writes down on each host about its member, in the ledger.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    etcd_cluster::{
        change::Desired,
        spec::{disks::Disks, restore::Restored},
        state::origin::Origin,
    },
    name::NodeKey,
    observation::facts::HostFacts,
};

/// The cluster as this host last knew it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// 1. A newer one is not read.
    pub format: u32,
    /// Uid of the cluster.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// All nodes: key, host, address, advertised name.
    pub nodes: Vec<(NodeKey, String, String, String)>,
    /// Version of etcd.
    pub version: String,
    /// Client port.
    pub client_port: u16,
    /// Peer port.
    pub peer_port: u16,
    /// Metrics port.
    pub metrics_port: Option<u16>,
    /// Name of the CA.
    pub issuer: String,
    /// SHA-256 of the options with which the member was last started by an apply; empty while a
    /// restart is owed.
    pub started_with: String,
    /// The cluster had its first quorum: from then on a missing disk is never an empty database.
    pub bootstrapped: bool,
    /// SHA-256 of the configuration that created it.
    #[serde(rename = "wish")]
    pub fingerprint: String,
    /// What only this creation has in the names in its certificates; none if an older build made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_scope: Option<String>,
    /// The backup that its data is from; none if it is from no backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<Restored>,
    /// The member that another tool runs here, until it is taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Where the member on this host has its data.
    #[serde(default, skip_serializing_if = "Disks::is_default")]
    pub disks: Disks,
    /// The same afterwards: lost copies of its certificates are made again from there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_origin: Option<Origin>,
    /// Nodes that applies have let join, by peer URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub added: BTreeMap<String, NodeKey>,
    /// Nodes that applies have given another peer URL in the member list, by that URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub entered: BTreeMap<String, NodeKey>,
    /// The `restart_trigger` that was configured when an apply last started the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_trigger: Option<String>,
    /// What an import wants to find again; opaque here.
    #[serde(default)]
    pub record: String,
}

/// What the steps of a change write down about a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Noted {
    /// As [`Manifest::started_with`].
    pub(crate) started_with: String,
    /// As [`Manifest::restart_trigger`].
    pub(crate) restart_trigger: Option<String>,
    /// As [`Manifest::bootstrapped`].
    pub(crate) bootstrapped: bool,
    /// As [`Manifest::restored`].
    pub(crate) restored: Option<Restored>,
    /// As [`Manifest::origin`].
    pub(crate) origin: Option<Origin>,
    /// As [`Manifest::disks`]; none for where the configuration says.
    pub(crate) disks: Option<Disks>,
    /// As [`Manifest::former_origin`].
    pub(crate) former_origin: Option<Origin>,
    /// As [`Manifest::added`].
    pub(crate) added: BTreeMap<String, NodeKey>,
    /// As [`Manifest::entered`].
    pub(crate) entered: BTreeMap<String, NodeKey>,
}

impl Manifest {
    /// What steps have written down.
    pub(crate) fn noted(&self) -> Noted {
        Noted {
            started_with: self.started_with.clone(),
            restart_trigger: self.restart_trigger.clone(),
            bootstrapped: self.bootstrapped,
            restored: self.restored.clone(),
            origin: self.origin.clone(),
            disks: self.origin.is_none().then(|| self.disks.clone()),
            former_origin: self.former_origin.clone(),
            added: self.added.clone(),
            entered: self.entered.clone(),
        }
    }

    /// For a node of `desired`.
    pub(crate) fn new(desired: &Desired, node: &NodeKey, noted: &Noted) -> Self {
        let nodes = desired.nodes.iter().map(|(key, node)| {
            (
                key.clone(),
                node.host.clone(),
                node.address.to_string(),
                node.advertise.clone(),
            )
        });
        Self {
            format: 1,
            id: desired.id.clone(),
            node: node.clone(),
            nodes: nodes.collect(),
            version: desired.version.to_string(),
            client_port: desired.client_port,
            peer_port: desired.peer_port,
            metrics_port: desired.metrics_port,
            issuer: desired.issuer.name.to_string(),
            started_with: noted.started_with.clone(),
            restart_trigger: noted.restart_trigger.clone(),
            bootstrapped: noted.bootstrapped,
            restored: noted.restored.clone(),
            origin: noted.origin.clone(),
            disks: noted.disks.as_ref().unwrap_or(&desired.disks).clone(),
            former_origin: noted.former_origin.clone(),
            added: noted.added.clone(),
            entered: noted.entered.clone(),
            fingerprint: desired.fingerprint(),
            certificate_scope: desired.certificate_scope.clone(),
            record: desired.record.clone(),
        }
    }

    /// Ports that the cluster has claimed on this host.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let always = [self.client_port, self.peer_port];
        always.into_iter().chain(self.metrics_port).collect()
    }

    /// Reads what a host has; `None` if it is not there or of a newer format.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text)
            .ok()
            .filter(|manifest| manifest.format == 1)
    }

    /// The one that a host has.
    pub(crate) fn on(host: &HostFacts) -> Option<Self> {
        Self::parse(&host.owner.as_ref()?.manifest)
    }

    /// As JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers are JSON")
    }
}

/// Where the member on a host has its data now, or will have it at first.
pub(crate) fn disks_on(desired: &Desired, host: &HostFacts) -> Disks {
    // One that another tool still runs has its data where that tool put it.
    let own = Manifest::on(host).filter(|manifest| manifest.origin.is_none());
    own.map_or_else(|| desired.disks.clone(), |manifest| manifest.disks)
}
