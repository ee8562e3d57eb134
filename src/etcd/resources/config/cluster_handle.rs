//! Parses the `cluster` argument of resources that belong to a cluster.

use std::collections::BTreeMap;

use model::{Attr, Diagnostic, Diagnostics};
use planner::{
    backup::Tls,
    config::{
        cluster_handle::{ClusterHandle, MemberHandle},
        node::NodeConfig,
        nodes::Nodes,
    },
    etcd_backup_schedule::{Cluster, Member},
    name::{Name, NodeKey},
};

use crate::config::issuer_handle::{self, Handle};

/// Parses the cluster's CA. Returns `None` if it is unknown or invalid.
pub(crate) fn read_issuer(
    cluster: &Attr<ClusterHandle>,
    diagnostics: &mut Diagnostics,
) -> Option<Handle> {
    let mut found = Diagnostics::new();
    let issuer = issuer_handle::read(&cluster.member(|cluster| &cluster.issuer), &mut found);
    if found.has_errors() {
        diagnostics.push(invalid_cluster());
    }
    issuer
}

/// Parses a `cluster` value, which must be wholly known.
pub(crate) fn identify(
    cluster: &Attr<ClusterHandle>,
    diagnostics: &mut Diagnostics,
) -> Option<Cluster> {
    let text = |text: &Attr<String>| text.cloned().filter(|text| !text.is_empty());
    let identified = cluster.known().and_then(|cluster| {
        Some(Cluster {
            name: Name::parse(cluster.name.as_deref()?).ok()?,
            id: text(&cluster.id)?,
            client_name: text(&cluster.client_name)?,
            members: members(cluster),
            ca_directory: None,
            talos: None,
        })
    });
    if identified.is_none() {
        diagnostics.push(invalid_cluster());
    }
    identified
}

/// The members' hosts, without SSH settings. Unknown until all of them are known.
pub(crate) fn nodes(cluster: &Attr<ClusterHandle>) -> Nodes {
    let node = |(key, member): (&String, &Attr<MemberHandle>)| {
        // A null host becomes an empty one, which is reported.
        let host = member.member(|member| &member.host).decided()?.unwrap_or_default();
        Some((key.clone(), NodeConfig { host, ..NodeConfig::default() }))
    };
    let members = cluster.known().and_then(|cluster| cluster.members.known());
    let nodes = members.and_then(|members| members.iter().map(node).collect());
    nodes.unwrap_or_else(Nodes::unknown)
}

/// The members, with what a client on each member's host needs to connect.
fn members(cluster: &ClusterHandle) -> BTreeMap<NodeKey, Member> {
    let member = |(key, member): (&String, &MemberHandle)| {
        let files = member.client_certificate.or_default();
        let member = Member {
            host: member.host.or_default(),
            url: member.client_url.cloned()?,
            tls: Tls {
                ca_file: files.ca_file.or_default(),
                certificate_file: files.certificate_file.or_default(),
                key_file: files.key_file.or_default(),
            },
            configuration_file: member.configuration_file.cloned()?,
            data_directory: member.data_directory.or_default(),
        };
        Some((NodeKey::parse(key).ok()?, member))
    };
    cluster.members.entries().filter_map(member).collect()
}

fn invalid_cluster() -> Diagnostic {
    let detail = "Set cluster to the cluster attribute of an etcd_cluster, such as \
                  etcd_cluster.k8s.cluster. If it already is, an older provider version wrote the \
                  value: run an apply with -refresh-only first.";
    Diagnostic::error("Invalid cluster reference", detail).at(ClusterHandle::ATTRIBUTE)
}
