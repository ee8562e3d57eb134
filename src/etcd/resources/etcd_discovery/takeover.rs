//! Generates the resources that take over an unmanaged cluster. They have no ID and need no import
//! block.

use model::{Model as _, Value};
use planner::{
    config::{
        common::Common,
        issuer_handle::{IssuerHandle, IssuerNode},
    },
    etcd_cluster::{Config, Desired},
    etcd_step_ca,
    lifecycle::on_hosts::OnHosts as _,
};

use super::authorities::Adoption;
use crate::recorded::Recorded;

/// Adds the cluster, and its existing CA or else a new one. Each cluster gets its own new CA,
/// because members that still use the previous tool's certificates accept every certificate of the
/// new CA.
pub(super) fn add_resources(
    config: &Config,
    adoption: Option<&Adoption<'_>>,
    all: &mut Vec<Recorded>,
) {
    let Some((key, first)) = config.common.nodes.first_key_value() else {
        return;
    };
    let is_its_ca =
        |resource: &Recorded| adoption.is_some_and(|adoption| adoption.is_managed_by(resource));
    let mut name = config.common.name.or_default();
    let mut number = 1;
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
    let ca = all.iter().find(|resource| is_its_ca(resource)).cloned();
    let ca = ca.unwrap_or_else(|| {
        let mut ca = match adoption {
            Some(adoption) => adoption.config(config),
            None => etcd_step_ca::Config {
                common: Common {
                    nodes: [(key.clone(), first.clone())].into_iter().collect(),
                    ..Common::default()
                },
                port: unused_port(all).into(),
                active_node: key.clone().into(),
                ..etcd_step_ca::Config::default()
            },
        };
        ca.common.name = name.clone().into();
        ca.instance = name.clone().into();
        let ca = generated(etcd_step_ca::Desired::KIND, &ca.common, ca.to_value());
        all.push(ca.clone());
        ca
    });
    let mut cluster = config.clone();
    cluster.common.name = name.into();
    cluster.issuer = handle(&ca).into();
    if let Some(adoption) = adoption {
        adoption.keep_clients_working(&mut cluster);
    }
    all.push(generated(Desired::KIND, &cluster.common, cluster.to_value()));
}

/// The previous tool may run step-ca on the same host, with the default unit name and port.
fn unused_port(all: &[Recorded]) -> Option<i64> {
    let ports = all.iter().map(|other| etcd_step_ca::Config::of(&other.values).port.cloned());
    let used: Vec<i64> = ports.flatten().collect();
    (9001..=65535).find(|port| !used.contains(port))
}

/// Enough of the CA's `issuer` for the generated configuration to refer to it.
fn handle(ca: &Recorded) -> IssuerHandle {
    let node = |host: &String| IssuerNode { host: host.clone().into(), ..IssuerNode::default() };
    IssuerHandle {
        name: ca.name.clone().into(),
        nodes: ca.hosts.iter().map(node).collect(),
        ..IssuerHandle::default()
    }
}

fn generated(kind: &str, common: &Common, values: Value) -> Recorded {
    Recorded {
        kind: kind.to_owned(),
        name: common.name.or_default(),
        id: String::new(),
        hosts: common.nodes.values().map(|node| node.host.clone()).collect(),
        values,
    }
}
