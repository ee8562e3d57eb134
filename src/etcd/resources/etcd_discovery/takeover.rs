//! Generates the resources that take over an unmanaged cluster. They have no ID and need no import block.

use model::{Model as _, Value};
use planner::{config::node::NodeConfig, etcd_cluster::Config};

use super::authorities::Adoption;
use crate::recorded::{Recorded, hosts_in};

/// Adds the cluster and its CA: the one that it has, or else a new one. A new CA is not shared because, while the members still use the certificates of the
/// previous tool, they accept every certificate that it issues.
pub(super) fn add_resources(
    config: &Config,
    adoption: Option<&Adoption<'_>>,
    all: &mut Vec<Recorded>,
) {
    let Some((key, first)) = config.common.nodes.first_key_value() else {
        return;
    };
    let is_its_ca =
        |resource: &Recorded| adoption.is_some_and(|adoption| adoption.is_done_by(resource));
    let (mut name, mut number) = (config.common.name.or_default(), 1);
    while all.iter().any(|other| {
        other.name == name
            && !is_its_ca(other)
            && other
                .hosts
                .iter()
                .any(|host| config.common.nodes.values().any(|node| node.host == *host))
    }) {
        number += 1;
        name = format!("{}-{number}", config.common.name.or_default());
    }
    // The previous tool may run step-ca on this host, with the default unit name and port.
    let mut port = 9001;
    while all
        .iter()
        .any(|other| *other.values.get("port") == Value::integer(port))
    {
        port += 1;
    }
    let existing = all
        .iter()
        .find(|resource| is_its_ca(resource))
        .map(|ca| ca.values.clone());
    let is_new = existing.is_none();
    let adopted = existing.or_else(|| Some(adoption?.values(&name, config)));
    let ca = adopted.unwrap_or_else(|| {
        Value::object([
            ("name", Value::string(&name)),
            ("instance", Value::string(&name)),
            ("port", Value::integer(port)),
            ("nodes", Value::object([(key.as_str(), node(first))])),
            ("active_node", Value::string(key)),
        ])
    });
    let mut named = config.clone();
    named.common.name = name.as_str().into();
    let mut cluster = named.to_value();
    // The CA's arguments stand in for its handle, and become a reference to it.
    cluster.set(Config::ISSUER.as_str(), ca.clone());
    if let Some(adoption) = adoption {
        adoption.keep_clients(&mut cluster);
    }
    let hosts = config
        .common
        .nodes
        .values()
        .map(|node| node.host.clone())
        .collect();
    let ca = is_new.then(|| ("etcd_step_ca", Vec::from_iter(hosts_in(&ca)), ca));
    for (kind, hosts, values) in ca.into_iter().chain([("etcd_cluster", hosts, cluster)]) {
        all.push(Recorded {
            kind: kind.to_owned(),
            name: name.clone(),
            id: String::new(),
            hosts,
            values,
        });
    }
}

fn node(node: &NodeConfig) -> Value {
    Value::object([
        ("host", Value::string(&node.host)),
        ("address", Value::optional_string(node.address.as_deref())),
        (
            "advertise",
            Value::optional_string(node.advertise.as_deref()),
        ),
    ])
}
