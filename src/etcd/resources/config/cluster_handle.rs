//! The `cluster` argument of resources that belong to a cluster.

use std::collections::BTreeMap;

use model::{Path, Problem, Problems, Value};
use planner::{
    backup::Tls,
    etcd_backup_schedule::{Cluster, Member},
    name::{Name, NodeKey},
};
use runtime::values::text;

use crate::config::issuer_handle::{self, Handle};

/// Parses the cluster's CA. Returns `None` if it is unknown or invalid.
pub(crate) fn read_issuer(cluster: &Value, diagnostics: &mut Problems) -> Option<Handle> {
    let mut issuer_diagnostics = Problems::new();
    let issuer = match cluster.get("issuer") {
        _ if cluster.is_unknown() => None,
        issuer => issuer_handle::read(issuer, &mut issuer_diagnostics),
    };
    if issuer_diagnostics.has_errors() {
        diagnostics.push(invalid_cluster());
    }
    issuer
}

/// Parses a `cluster` value, which must be wholly known.
pub(crate) fn identify(cluster: &Value, diagnostics: &mut Problems) -> Option<Cluster> {
    let text = |name| text(cluster, name).filter(|text| !text.is_empty());
    let name = text("name").and_then(|name| Name::parse(&name).ok());
    let known = name.zip(text("id")).zip(text("client_name"));
    let Some(((name, id), client_name)) = known else {
        diagnostics.push(invalid_cluster());
        return None;
    };
    Some(Cluster {
        name,
        id,
        client_name,
        members: members(cluster),
        ca_directory: None,
    })
}

/// The members' hosts in the form of a `nodes` attribute. Unknown until all of them are known.
pub(crate) fn nodes(cluster: &Value) -> Value {
    let members = cluster.get("members").as_map();
    let host = |member: &Value| member.get("host").clone();
    match members {
        Some(members)
            if members
                .values()
                .all(|member| host(member).is_wholly_known()) =>
        {
            let node = |(key, member): (&String, &Value)| {
                (key.clone(), Value::object([("host", host(member))]))
            };
            Value::Map(members.iter().map(node).collect())
        }
        _ => Value::unknown(),
    }
}

/// The members, with what a client on each member's host needs to connect.
fn members(cluster: &Value) -> BTreeMap<NodeKey, Member> {
    let members = cluster.get("members").as_map().into_iter().flatten();
    let member = |(key, member): (&String, &Value)| {
        let files = member.get("client_certificate");
        let file = |name| text(files, name).unwrap_or_default();
        let member = Member {
            url: text(member, "client_url")?,
            tls: Tls {
                ca_file: file("ca_file"),
                certificate_file: file("certificate_file"),
                key_file: file("key_file"),
            },
            configuration_file: text(member, "configuration_file")?,
        };
        Some((NodeKey::parse(key).ok()?, member))
    };
    members.filter_map(member).collect()
}

fn invalid_cluster() -> Problem {
    let detail = "Set cluster to the cluster attribute of an etcd_cluster, such as \
         etcd_cluster.k8s.cluster. If it already is, an older provider version wrote the value: \
         run an apply with -refresh-only first.";
    Problem::error("Invalid cluster reference", detail).at(Path::attribute("cluster"))
}
