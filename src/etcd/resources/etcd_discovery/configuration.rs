//! Generates the provider, resource and import blocks for discovered resources.

#![allow(clippy::disallowed_methods, reason = "prints values of any schema")]

use model::{Attr, Attribute, AttributeName, Mode, Model as _, Value};
use planner::{
    config::{
        cluster_handle::ClusterHandle, common::Common, hcl::quoted, issuer_handle::IssuerHandle,
        nodes::Nodes,
    },
    etcd_backup_schedule, etcd_cluster, etcd_step_ca,
    lifecycle::on_hosts::OnHosts as _,
};

use super::hcl::{Body, literal};
use crate::{
    config::{cluster_handle, issuer_handle},
    recorded::{Recorded, hosts_in, schema},
};

/// Renders the resource and import blocks in the given order.
pub(super) fn resources(all: &[Recorded]) -> String {
    let blocks = all.iter().map(|resource| block(resource, all));
    blocks.collect::<Vec<_>>().join("\n")
}

fn block(resource: &Recorded, all: &[Recorded]) -> String {
    let address = format!("{}.{}", resource.kind, label(resource, all));
    let mut schema = schema(&resource.kind).unwrap_or_default();
    // The name comes first, and the settings for a destroy come last.
    let common = Common::block();
    let leading = [Common::NAME, Common::NODES].map(AttributeName::as_str);
    schema.block.attributes.sort_by_key(|attribute| {
        (!leading.contains(&attribute.name), common.attribute(attribute.name).is_some())
    });
    let mut body = Body::default();
    for attribute in &schema.block.attributes {
        let value = resource.values.get(attribute.name);
        let is_inherited = attribute.name == Common::NODES.as_str() && inherits_nodes(resource);
        if !is_configurable(attribute) || value.is_null() || is_inherited {
            continue;
        }
        let text = reference(attribute.name, value, all);
        body.attribute(attribute.name, text.unwrap_or_else(|| literal(value, 1)));
    }
    for nested in &schema.block.blocks {
        let values = resource.values.get(nested.name);
        let mut inner = Body::default();
        for attribute in &nested.block.attributes {
            let value = values.get(attribute.name);
            if is_configurable(attribute) && !value.is_null() {
                inner.attribute(attribute.name, literal(value, 2));
            }
        }
        if !inner.is_empty() {
            body.block(nested.name, &inner);
        }
    }
    let import = if resource.id.is_empty() {
        String::new()
    } else {
        format!("import {{\n  to = {address}\n  id = {}\n}}\n\n", quoted(&resource.import_id()))
    };
    format!(
        "{import}resource \"{}\" \"{}\" {{\n{}}}\n",
        resource.kind,
        label(resource, all),
        body.text(1)
    )
}

/// The block label, which must not start with a digit. Resources with the same name get a suffix
/// such as `_2`, which cannot collide because names contain no underscore.
fn label(resource: &Recorded, all: &[Recorded]) -> String {
    let is_digit = resource.name.starts_with(|character: char| character.is_ascii_digit());
    let label = format!("{}{}", if is_digit { "_" } else { "" }, resource.name);
    let mut same_name =
        all.iter().filter(|other| other.kind == resource.kind && other.name == resource.name);
    match same_name.position(|other| other.id == resource.id && other.hosts == resource.hosts) {
        Some(0) | None => label,
        Some(index) => format!("{label}_{}", index + 1),
    }
}

/// Whether a schedule or a client is on exactly the hosts of its cluster or CA. Without `nodes`, it
/// follows them when they move.
fn inherits_nodes(resource: &Recorded) -> bool {
    if [etcd_cluster::Desired::KIND, etcd_step_ca::Desired::KIND].contains(&&*resource.kind) {
        return false;
    }
    let values = etcd_backup_schedule::Config::of(&resource.values);
    let inherited = match &values.issuer.whole() {
        Attr::Null => cluster_handle::nodes(&values.cluster),
        issuer => issuer_handle::nodes(issuer),
    };
    let hosts = |nodes: &Nodes| -> Vec<_> {
        nodes.iter().map(|(key, node)| (key.clone(), node.host.clone())).collect()
    };
    !inherited.is_empty() && hosts(&inherited) == hosts(&values.common.nodes)
}

fn is_configurable(attribute: &Attribute) -> bool {
    attribute.mode != Mode::Computed && !attribute.write_only
}

/// A reference to the attribute of another discovered resource, if the value came from that
/// resource.
fn reference(name: &str, value: &Value, all: &[Recorded]) -> Option<String> {
    let of_kind = |kind| all.iter().filter(move |resource| resource.kind == kind);
    let resource = if name == IssuerHandle::ATTRIBUTE.as_str() {
        let issuer = IssuerHandle::of(value);
        let hosts = hosts_in(value);
        of_kind(etcd_step_ca::Desired::KIND).find(|ca| {
            issuer.name.known() == Some(&ca.name)
                && ca.hosts.iter().any(|host| hosts.contains(host))
        })?
    } else if name == ClusterHandle::ATTRIBUTE.as_str() {
        let id = ClusterHandle::of(value).id;
        of_kind(etcd_cluster::Desired::KIND).find(|cluster| id.known() == Some(&cluster.id))?
    } else {
        return None;
    };
    Some(format!("{}.{}.{name}", resource.kind, label(resource, all)))
}

/// The `terraform` and `provider` blocks, with this `ssh` block.
pub(crate) fn provider_configuration(settings: &Value) -> String {
    let attributes = |block: &Value| {
        let mut body = Body::default();
        for (name, value) in block.as_map().into_iter().flatten() {
            if !value.is_null() && value.as_list().is_none() {
                body.attribute(name, literal(value, 0));
            }
        }
        body
    };
    let mut ssh = attributes(settings).text(2);
    for (name, blocks) in settings.as_map().into_iter().flatten() {
        for block in blocks.as_list().unwrap_or_default() {
            ssh.extend(["\n    ", name, " {\n", &attributes(block).text(3), "    }\n"]);
        }
    }
    format!(
        "terraform {{\n  required_providers {{\n    etcd = {{\n      source = \
         \"etcd-fleet/etcd\"\n    }}\n  }}\n}}\n\nprovider \"etcd\" {{\n  ssh {{\n{ssh}  \
         }}\n}}\n\n"
    )
}

#[cfg(test)]
mod tests {
    use planner::config::{common::Common, issuer_handle::IssuerNode};

    use super::*;
    use crate::etcd_discovery::node_for_host;

    fn recorded(kind: &str, name: &str, values: Value) -> Recorded {
        Recorded {
            kind: kind.to_owned(),
            name: name.to_owned(),
            id: "0123".to_owned(),
            hosts: vec!["10.0.1.10".to_owned(), "10.0.1.11".to_owned()],
            values,
        }
    }

    fn common(name: &str, hosts: &[&str]) -> Common {
        let node =
            |(key, host): (usize, &&str)| (key.to_string(), node_for_host((*host).to_owned()));
        Common {
            name: name.into(),
            nodes: hosts.iter().enumerate().map(node).collect(),
            ..Common::default()
        }
    }

    fn issuer(host: &str) -> Attr<IssuerHandle> {
        let node = IssuerNode { host: host.into(), ..IssuerNode::default() };
        Attr::Known(IssuerHandle {
            name: "main".into(),
            nodes: [node].into_iter().collect(),
            ..IssuerHandle::default()
        })
    }

    #[test]
    fn a_cluster_refers_to_its_ca() {
        let ca = etcd_step_ca::Config {
            common: common("main", &["10.0.1.10"]),
            active_node: "0".into(),
            ..etcd_step_ca::Config::default()
        };
        let mut cluster = etcd_cluster::Config {
            common: common("3-a", &["10.0.1.10", "10.0.1.11"]),
            version: "3.5.37".into(),
            issuer: issuer("10.0.1.10"),
            ..etcd_cluster::Config::default()
        };
        cluster.options.extra_options = [("log-level", "${x}")].into_iter().collect();
        let all = [
            recorded("etcd_step_ca", "main", ca.to_value()),
            recorded("etcd_cluster", "3-a", cluster.to_value()),
        ];
        let expected = r#"import {
  to = etcd_step_ca.main
  id = "main@10.0.1.10,10.0.1.11"
}

resource "etcd_step_ca" "main" {
  name        = "main"
  active_node = "0"

  nodes = {
    "0" = { host = "10.0.1.10" }
  }
}

import {
  to = etcd_cluster._3-a
  id = "3-a@10.0.1.10,10.0.1.11"
}

resource "etcd_cluster" "_3-a" {
  name          = "3-a"
  version       = "3.5.37"
  issuer        = etcd_step_ca.main.issuer
  extra_options = { "log-level" = "$${x}" }

  nodes = {
    "0" = { host = "10.0.1.10" }
    "1" = { host = "10.0.1.11" }
  }
}
"#;
        assert_eq!(resources(&all), expected);
    }

    #[test]
    fn resources_with_the_same_name_get_distinct_labels_and_references() {
        let all = ["a", "b"].map(|host| {
            let ca = etcd_step_ca::Config {
                common: common("main", &[host]),
                ..etcd_step_ca::Config::default()
            };
            let cluster =
                etcd_cluster::Config { issuer: issuer(host), ..etcd_cluster::Config::default() };
            [
                recorded("etcd_step_ca", "main", ca.to_value()),
                recorded("etcd_cluster", "k8s", cluster.to_value()),
            ]
            .map(|resource| Recorded { hosts: vec![host.to_owned()], ..resource })
        });
        let text = resources(&all.concat());
        for part in [
            "\"k8s\" {\n  issuer = etcd_step_ca.main.issuer",
            "\"k8s_2\" {\n  issuer = etcd_step_ca.main_2.issuer",
            "to = etcd_cluster.k8s_2\n  id = \"k8s@b\"",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}
