//! The record about its member that an apply stores in each host's ledger.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use formats::etcd::{identity::ClusterIdentity, member::cluster_of};
use serde::{Deserialize, Serialize};

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        spec::{disks::Disks, restore::Restored},
        state::inputs::origin::Origin,
    },
    lifecycle::leave,
    name::{Name, NodeKey},
    observation::facts::{FileKind, HostFacts},
};

/// The cluster as this host last knew it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The format version, currently 1. Newer formats are not read.
    pub format: u32,
    /// The cluster's UID.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// All nodes: key, host, address, advertised name.
    pub nodes: Vec<(NodeKey, String, String, String)>,
    /// Version of etcd.
    pub version: String,
    pub client_port: u16,
    pub peer_port: u16,
    pub metrics_port: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plaintext_client_port: Option<u16>,
    /// Name of the CA.
    pub issuer: String,
    /// SHA-256 of the options with which an apply last started the member. Empty while a restart is
    /// pending.
    pub started_with: String,
    /// Whether the member was last started with a CRL on both ports. `started_with` leaves that
    /// out, so that the restart for it can wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub checks_revocation: bool,
    /// No apply has started the member yet. `started_with` then describes the files with which a
    /// boot of its host would start it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_first_start: bool,
    /// The cluster has reached its first quorum. From then on, a member with a missing disk must
    /// not start empty.
    pub bootstrapped: bool,
    /// SHA-256 of the configuration that created it.
    #[serde(rename = "wish")]
    pub fingerprint: String,
    /// The label in certificate names that is unique to this cluster instance. `None` if an older
    /// release created it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_scope: Option<String>,
    /// The cluster's incarnation, from the second on. Timers name their backups after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<u32>,
    /// The backup that the data was restored from, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<Restored>,
    /// The triggers of the cluster's completed restores that a later one has followed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub earlier_triggers: BTreeSet<String>,
    /// The member that another tool runs here, until it is taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// The member's data directories.
    #[serde(default, skip_serializing_if = "Disks::is_conventional")]
    pub disks: Disks,
    /// `origin` after the takeover, used to recreate lost copies of its certificates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_origin: Option<Origin>,
    /// Nodes that applies have added, by peer URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub added: BTreeMap<String, NodeKey>,
    /// Nodes whose peer URL an apply has changed, by the new URL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub entered: BTreeMap<String, NodeKey>,
    /// The peer URLs of nodes that applies have removed, until they join again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub removed: BTreeSet<String>,
    /// The `restart_trigger` that was configured when an apply last started the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_trigger: Option<String>,
    /// Data for a later import, opaque to the planner.
    #[serde(default)]
    pub record: String,
}

/// The manifest fields that the steps of a change update.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NotedFields {
    /// As [`Manifest::started_with`].
    pub(crate) started_with: String,
    pub(crate) checks_revocation: bool,
    /// As [`Manifest::awaits_first_start`].
    pub(crate) awaits_first_start: bool,
    /// As [`Manifest::restart_trigger`].
    pub(crate) restart_trigger: Option<String>,
    /// As [`Manifest::bootstrapped`].
    pub(crate) bootstrapped: bool,
    /// As [`Manifest::incarnation`].
    pub(crate) incarnation: Option<u32>,
    /// As [`Manifest::restored`].
    pub(crate) restored: Option<Restored>,
    /// As [`Manifest::earlier_triggers`].
    pub(crate) earlier_triggers: BTreeSet<String>,
    /// As [`Manifest::origin`].
    pub(crate) origin: Option<Origin>,
    /// As [`Manifest::disks`]; `None` for the configured directories.
    pub(crate) disks: Option<Disks>,
    /// As [`Manifest::former_origin`].
    pub(crate) former_origin: Option<Origin>,
    /// As [`Manifest::added`].
    pub(crate) added: BTreeMap<String, NodeKey>,
    /// As [`Manifest::entered`].
    pub(crate) entered: BTreeMap<String, NodeKey>,
    /// As [`Manifest::removed`].
    pub(crate) removed: BTreeSet<String>,
}

impl Manifest {
    /// The cluster that this host's member belongs to.
    pub(crate) fn identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity::new(&self.id, self.incarnation)
    }

    pub(crate) fn noted(&self) -> NotedFields {
        NotedFields {
            started_with: self.started_with.clone(),
            checks_revocation: self.checks_revocation,
            awaits_first_start: self.awaits_first_start,
            restart_trigger: self.restart_trigger.clone(),
            bootstrapped: self.bootstrapped,
            incarnation: self.incarnation,
            restored: self.restored.clone(),
            earlier_triggers: self.earlier_triggers.clone(),
            origin: self.origin.clone(),
            disks: self.origin.is_none().then(|| self.disks.clone()),
            former_origin: self.former_origin.clone(),
            added: self.added.clone(),
            entered: self.entered.clone(),
            removed: self.removed.clone(),
        }
    }

    pub(crate) fn new(desired: &Desired, node: &NodeKey, noted: &NotedFields) -> Self {
        let nodes = desired.nodes.iter().map(|(key, node)| {
            (key.clone(), node.host.clone(), node.address.to_string(), node.advertise.clone())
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
            plaintext_client_port: desired.migration.plaintext_client_port,
            issuer: desired.issuer.name.to_string(),
            started_with: noted.started_with.clone(),
            checks_revocation: noted.checks_revocation,
            awaits_first_start: noted.awaits_first_start,
            restart_trigger: noted.restart_trigger.clone(),
            bootstrapped: noted.bootstrapped,
            incarnation: noted
                .incarnation
                .max(Some(desired.incarnation))
                .filter(|number| *number > 1),
            restored: noted.restored.clone(),
            earlier_triggers: noted.earlier_triggers.clone(),
            origin: noted.origin.clone(),
            disks: noted.disks.as_ref().unwrap_or(&desired.disks).clone(),
            former_origin: noted.former_origin.clone(),
            added: noted.added.clone(),
            entered: noted.entered.clone(),
            removed: noted.removed.clone(),
            fingerprint: desired.fingerprint(),
            certificate_scope: desired.certificate_scope.clone(),
            record: desired.change.unsaved_record.as_ref().unwrap_or(&desired.record).clone(),
        }
    }

    /// The hosts of all nodes.
    pub(crate) fn hosts(&self) -> Vec<&str> {
        self.nodes.iter().map(|(_, host, ..)| host.as_str()).collect()
    }

    /// Ports that the cluster has claimed on this host.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let always = [self.client_port, self.peer_port];
        let optional = [self.metrics_port, self.plaintext_client_port];
        always.into_iter().chain(optional.into_iter().flatten()).collect()
    }

    /// Parses a manifest. Returns `None` if it is missing or has a newer format.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text).ok().filter(|manifest| manifest.format == 1)
    }

    /// The manifest on a host.
    pub(crate) fn on(host: &HostFacts) -> Option<Self> {
        let mut manifest = Self::parse(&host.owner.as_ref()?.manifest)?;
        if let Some(disks) = manifest.renamed_disks(host) {
            manifest.disks = disks;
        }
        Some(manifest)
    }

    /// Where the data is if an apply has renamed its directory, and was interrupted before it
    /// recorded that. The data would otherwise count as lost.
    fn renamed_disks(&self, host: &HostFacts) -> Option<Disks> {
        let other = self.disks.in_other_home()?;
        let is_in_other = |path: &str| Path::new(path).parent() == Some(Path::new(&other.data));
        let mut directories = host
            .files
            .iter()
            .filter(|(path, file)| file.kind == FileKind::Directory && is_in_other(path));
        let cluster = &directories.find_map(|(_, directory)| cluster_of(&directory.owner))?;
        let paths = other.paths(cluster, &self.node);
        let is_renamed = host.files.get(&paths.data).is_some_and(|file| !file.owner.is_empty())
            && paths.missing(host).is_none()
            && !host.files.contains_key(&self.disks.paths(cluster, &self.node).data)
            && other.allows_rename(cluster, &self.node, host);
        is_renamed.then_some(other)
    }

    /// Serializes the manifest.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers are JSON")
    }
}

/// The directories that the member on a host uses, or the configured ones for a new member.
pub(crate) fn disks_on(desired: &Desired, host: &HostFacts) -> Disks {
    // Before a takeover, the data is still where the previous tool put it.
    let own = Manifest::on(host).filter(|manifest| manifest.origin.is_none());
    own.map_or_else(|| desired.disks.clone(), |manifest| manifest.disks)
}

/// The shell command with which an operator stops a member and moves its data aside. It refuses
/// data that was created after `host` was observed, which is that of a member that has rejoined.
pub(crate) fn discard_command(
    cluster: &Name,
    key: &NodeKey,
    disks: &Disks,
    host: &HostFacts,
) -> String {
    let paths = disks.paths(cluster, key);
    let command =
        format!("systemctl stop {} && {}", names::unit(cluster, key), paths.move_aside_command());
    // The birth time is 0 where the file system has none.
    let has_rejoined = leave::is_newer("%W", &format!("{}/member", paths.data), host);
    leave::unless_outdated(&has_rejoined, "the member has rejoined", &command)
}
