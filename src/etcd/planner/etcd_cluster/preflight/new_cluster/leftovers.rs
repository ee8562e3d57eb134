//! Leftovers of an unfinished creation with the same name but different nodes or ports.
//!
//! They are removed before the new creation starts, so every source that could show that they hold
//! data is checked first: the manifests on the hosts, and the old members on their old ports.

use std::{collections::BTreeMap, net::IpAddr};

use formats::{etcd::quorum::Quorum, pki::role::Role};
use model::Diagnostics;

use crate::{
    config::{address, common::Common},
    etcd_cluster::{
        change::Desired,
        preflight::View,
        state::{
            cluster::ClusterState,
            inputs::manifest::{Manifest, discard_command},
        },
    },
    name::{Name, NodeKey},
    observation::facts::{Fact, HostFacts},
    pki::issuer::root_path,
};

/// The leftovers on one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leftover {
    /// The node of the new creation that uses this host.
    pub key: NodeKey,
    /// The operator who started the earlier creation.
    pub by: String,
    /// The manifest of the earlier creation, if it wrote one.
    pub manifest: Option<Manifest>,
}

/// How to connect to a leftover member from its host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach {
    /// Client URL on the loopback interface.
    pub endpoint: String,
    /// Path of the root certificate that the member trusts.
    pub ca_path: String,
    /// Path of the client certificate and key, without the extension.
    pub client_stem: String,
    /// Path of the write-ahead log, which exists once the member has started.
    pub wal: String,
}

/// Finds the leftovers of other creations with the name of `desired`.
pub fn leftovers(state: &ClusterState<'_>) -> Vec<Leftover> {
    let config = state.desired.fingerprint();
    let left = |key: &NodeKey| {
        let journal = state.host(key)?.journal.as_ref()?;
        (journal.fingerprint != config).then(|| Leftover {
            key: key.clone(),
            by: journal.by.clone(),
            manifest: state.manifest(key),
        })
    };
    state.nodes().filter_map(left).collect()
}

impl Leftover {
    /// How to connect to the member, or `None` if the creation never configured one.
    pub fn reach(&self, desired: &Desired) -> Option<Reach> {
        let manifest = self.manifest.as_ref()?;
        let mut nodes = manifest.nodes.iter();
        let (_, _, address, _) = nodes.find(|(key, ..)| *key == manifest.node)?;
        let loopback = address::loopback(address.parse::<IpAddr>().ok()?).to_string();
        let issuer = Name::parse(&manifest.issuer).ok()?;
        let role = Role::Client.as_str();
        Some(Reach {
            endpoint: address::https(&loopback, manifest.client_port),
            ca_path: root_path(&issuer),
            client_stem: desired.certificate_stem(&manifest.node, role),
            wal: manifest.disks.paths(&desired.name, &manifest.node).wal(),
        })
    }
}

/// Warns about leftovers that will be removed, or refuses if they may hold data.
/// `answers.leftover_members` has the results of probing each host at [`Leftover::reach`].
pub(crate) fn check_leftovers(
    view: &View,
    state: &ClusterState<'_>,
    diagnostics: &mut Diagnostics,
) {
    let desired = state.desired;
    let probes = &view.answers.leftover_members;
    let left = &leftovers(state);
    let Some(first) = left.first() else { return };
    let name = &desired.name;
    let hosts: Vec<String> = left.iter().map(|left| desired.label(&left.key)).collect();
    let context = format!(
        "An apply by {} started to create the cluster with different nodes or ports{} and did not \
         finish. It left files on {}",
        first.by,
        describe_creation(left),
        hosts.join(", ")
    );
    let risk = left
        .iter()
        .find_map(|left| data_risk(desired, left, probes.get(&left.key)))
        .map(|why| (why, String::new()))
        .or_else(|| {
            let why = unchecked_peer(desired, left, probes)
                .or_else(|| unrecorded_quorum(desired, left, probes))?;
            Some((why, manual_removal(desired, left, probes)))
        });
    if let Some((why, remedy)) = risk {
        diagnostics
            .error(
                Common::NAME,
                format!("An earlier creation of cluster {name} may hold data"),
                format!("{context}. They cannot be removed safely: {why}. Nothing was changed."),
            )
            .hint(format!(
                "Configure those nodes and ports again and apply to finish creating that cluster, \
                 which you can then destroy. Alternatively, choose another name.{remedy}"
            ));
        return;
    }
    diagnostics.warning(
        Common::NAME,
        format!("Leftovers of an earlier creation of cluster {name} will be removed first"),
        format!(
            "{context}. That cluster never had quorum. Its units will be stopped, its files \
             removed, and its data directories moved aside."
        ),
    );
}

/// Describes the nodes and ports of the earlier creation, if a manifest records them.
fn describe_creation(left: &[Leftover]) -> String {
    let Some(manifest) = left.iter().find_map(|left| left.manifest.as_ref()) else {
        return String::new();
    };
    let nodes: Vec<String> =
        manifest.nodes.iter().map(|(key, host, ..)| format!("{key} on {host}")).collect();
    format!(
        " (nodes {}; client_port {}, peer_port {})",
        nodes.join(", "),
        manifest.client_port,
        manifest.peer_port
    )
}

/// The reason why a leftover may hold data, if there is one.
fn data_risk(
    desired: &Desired,
    left: &Leftover,
    probe: Option<&Fact<HostFacts>>,
) -> Option<String> {
    let manifest = left.manifest.as_ref()?;
    let label = desired.label(&left.key);
    if manifest.bootstrapped {
        return Some(format!("{label} has a record that the cluster reached quorum"));
    }
    // A member that was never configured is not probed.
    left.reach(desired)?;
    let host = match probe {
        Some(Fact::Known(host)) => host,
        Some(Fact::Unknown(why)) => {
            return Some(format!("{label} could not be checked for quorum: {why}"));
        }
        None => return Some(format!("{label} was not checked for quorum")),
    };
    let etcd = host.etcd.as_ref()?;
    (etcd.reachable && etcd.leader_id != 0).then(|| format!("the member on {label} has a leader"))
}

/// The reason, if a member may have had quorum with a host that is not observed.
fn unchecked_peer(
    desired: &Desired,
    left: &[Leftover],
    probes: &BTreeMap<NodeKey, Fact<HostFacts>>,
) -> Option<String> {
    let is_probed = |host: &String| desired.nodes.values().any(|node| node.host == *host);
    left.iter().find_map(|left| {
        let mut peers = left.manifest.as_ref()?.nodes.iter();
        let (key, host, ..) = peers.find(|(_, host, ..)| !is_probed(host))?;
        is_started(&left.reach(desired)?, probes.get(&left.key)).then(|| {
            format!(
                "the member on {} was started, and its peer \"{key}\" on {host} cannot be checked \
                 because that host is not in nodes",
                desired.label(&left.key)
            )
        })
    })
}

/// The reason, if enough members may have run to form a quorum. Quorum is recorded only after
/// clients can write, and a member that is stopped or has restarted without quorum does not reveal
/// its past.
fn unrecorded_quorum(
    desired: &Desired,
    left: &[Leftover],
    probes: &BTreeMap<NodeKey, Fact<HostFacts>>,
) -> Option<String> {
    let (started, unstarted): (Vec<_>, Vec<_>) =
        own_members(desired, left, probes).partition(|(.., has_run)| *has_run);
    let (first, manifest, _) = started.first()?;
    // A host without a manifest may have been wiped since its member ran.
    let voters = manifest.nodes.len();
    let possibly_started = voters.saturating_sub(unstarted.len());
    Quorum::of(voters).is_met_by(possibly_started).then(|| {
        format!(
            "the member on {} was started, and may have had quorum with its peers",
            desired.label(first)
        )
    })
}

/// The part of the hint for an operator who knows that the started members hold no data. Empty if
/// there are none.
fn manual_removal(
    desired: &Desired,
    left: &[Leftover],
    probes: &BTreeMap<NodeKey, Fact<HostFacts>>,
) -> String {
    let name = &desired.name;
    let started = own_members(desired, left, probes).filter(|(.., has_run)| *has_run);
    let commands = started.filter_map(|(key, manifest, _)| {
        let host = probes.get(key)?.known()?;
        let command = discard_command(name, &manifest.node, &manifest.disks, host);
        Some(format!("  {}: {command}", desired.label(key)))
    });
    let commands: Vec<String> = commands.collect();
    if commands.is_empty() {
        return String::new();
    }
    format!(
        " If no client has written to that cluster, run these commands as root and apply \
         again:\n{}",
        commands.join("\n")
    )
}

/// The members that the earlier creation set up, and whether each has run. The data of an adopted
/// member belongs to the previous tool, and is not removed.
fn own_members<'a>(
    desired: &'a Desired,
    left: &'a [Leftover],
    probes: &'a BTreeMap<NodeKey, Fact<HostFacts>>,
) -> impl Iterator<Item = (&'a NodeKey, &'a Manifest, bool)> {
    left.iter().filter_map(|left| {
        let manifest = left.manifest.as_ref().filter(|own| own.origin.is_none())?;
        let has_run = is_started(&left.reach(desired)?, probes.get(&left.key));
        Some((&left.key, manifest, has_run))
    })
}

fn is_started(reach: &Reach, probe: Option<&Fact<HostFacts>>) -> bool {
    probe.and_then(Fact::known).is_some_and(|host| host.files.contains_key(&reach.wal))
}

#[cfg(test)]
mod tests;
