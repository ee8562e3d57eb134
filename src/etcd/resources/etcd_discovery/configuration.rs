//! Generates the provider, resource and import blocks for discovered resources.

use model::{Attribute, Mode, Value};

use super::hcl::{Body, literal, quoted};
use crate::recorded::{Recorded, hosts_in, schema};

/// Renders the resource and import blocks in the given order.
pub(super) fn resources(all: &[Recorded]) -> String {
    let blocks = all.iter().map(|resource| block(resource, all));
    blocks.collect::<Vec<_>>().join("\n")
}

fn block(resource: &Recorded, all: &[Recorded]) -> String {
    let address = format!("{}.{}", resource.kind, label(resource, all));
    let schema = schema(&resource.kind).unwrap_or_default();
    let mut body = Body::default();
    for attribute in &schema.block.attributes {
        let value = resource.values.get(attribute.name);
        if !is_configurable(attribute) || value.is_null() {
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
        format!(
            "import {{\n  to = {address}\n  id = {}\n}}\n\n",
            quoted(&resource.import_id())
        )
    };
    format!(
        "{import}resource \"{}\" \"{}\" {{\n{}}}\n",
        resource.kind,
        label(resource, all),
        body.text(1)
    )
}

/// The block label, which must not start with a digit. Resources with the same name get a suffix such as `_2`, which
/// cannot collide because names contain no underscore.
fn label(resource: &Recorded, all: &[Recorded]) -> String {
    let is_digit = resource
        .name
        .starts_with(|character: char| character.is_ascii_digit());
    let label = format!("{}{}", if is_digit { "_" } else { "" }, resource.name);
    let mut same_name = all
        .iter()
        .filter(|other| other.kind == resource.kind && other.name == resource.name);
    match same_name.position(|other| other.id == resource.id && other.hosts == resource.hosts) {
        Some(0) | None => label,
        Some(index) => format!("{label}_{}", index + 1),
    }
}

fn is_configurable(attribute: &Attribute) -> bool {
    attribute.mode != Mode::Computed && !attribute.write_only
}

/// A reference to the attribute of another discovered resource, if the value came from resource.
fn reference(name: &str, value: &Value, all: &[Recorded]) -> Option<String> {
    let (kind, is_source): (_, fn(&Recorded, &Value) -> bool) = match name {
        "issuer" => ("etcd_step_ca", |resource, value| {
            let shares_host = hosts_in(value)
                .iter()
                .any(|host| resource.hosts.contains(host));
            shares_host && value.get("name").as_str() == Some(&*resource.name)
        }),
        "cluster" => ("etcd_cluster", |resource, value| {
            value.get("id").as_str() == Some(&*resource.id)
        }),
        _ => return None,
    };
    let resource = all
        .iter()
        .find(|resource| resource.kind == kind && is_source(resource, value))?;
    Some(format!("{kind}.{}.{name}", label(resource, all)))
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
    for hop in settings.get("jump_host").as_list().unwrap_or_default() {
        ssh.extend(["\n    jump_host {\n", &attributes(hop).text(3), "    }\n"]);
    }
    format!(
        "terraform {{\n  required_providers {{\n    etcd = {{\n      source = \"etcd-fleet/etcd\"\n    }}\n  }}\n}}\n\n\
         provider \"etcd\" {{\n  ssh {{\n{ssh}  }}\n}}\n\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(kind: &str, name: &str, values: Value) -> Recorded {
        Recorded {
            kind: kind.to_owned(),
            name: name.to_owned(),
            id: "0123".to_owned(),
            hosts: vec!["10.0.1.10".to_owned(), "10.0.1.11".to_owned()],
            values,
        }
    }

    #[test]
    fn a_cluster_refers_to_its_ca() {
        let nodes = |keys: &[&str]| {
            let host = |key: &&str| {
                let host = format!("10.0.1.1{key}");
                (
                    (*key).to_owned(),
                    Value::object([("host", Value::string(host))]),
                )
            };
            Value::object(keys.iter().map(host))
        };
        let ca = Value::object([
            ("name", Value::string("main")),
            ("nodes", nodes(&["0"])),
            ("active_node", Value::string("0")),
        ]);
        let cluster = Value::object([
            ("name", Value::string("3-a")),
            ("version", Value::string("3.5.35")),
            ("issuer", ca.clone()),
            ("nodes", nodes(&["0", "1"])),
            (
                "extra_options",
                Value::object([("log-level", Value::string("${x}"))]),
            ),
        ]);
        let all = [
            recorded("etcd_step_ca", "main", ca),
            recorded("etcd_cluster", "3-a", cluster),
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
  version       = "3.5.35"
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
            let node = Value::object([("host", Value::string(host))]);
            let ca = Value::object([
                ("name", Value::string("main")),
                ("nodes", Value::object([("1", node)])),
            ]);
            let cluster = Value::object([("issuer", ca.clone())]);
            [
                recorded("etcd_step_ca", "main", ca),
                recorded("etcd_cluster", "k8s", cluster),
            ]
            .map(|resource| Recorded {
                hosts: vec![host.to_owned()],
                ..resource
            })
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
