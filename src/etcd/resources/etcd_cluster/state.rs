//! Builds a cluster's state from its configuration and the observed facts.

use model::Attr;
use planner::{
    config::{
        cluster_handle::{CertificateFiles, ClusterHandle, MemberHandle},
        node::Node,
    },
    etcd_cluster::{Config, Desired, Role, names, render::admitted},
    name::NodeKey,
};

use crate::stored;

fn certificate(desired: &Desired, key: &NodeKey) -> CertificateFiles {
    let stem = desired.certificate_stem(key, Role::Client.as_str());
    CertificateFiles {
        ca_file: desired.trusted_path().into(),
        certificate_file: format!("{stem}.crt").into(),
        key_file: format!("{stem}.key").into(),
    }
}

fn member(desired: &Desired, key: &NodeKey, node: &Node) -> MemberHandle {
    MemberHandle {
        name: names::member(&desired.name, key).into(),
        host: node.host.as_str().into(),
        address: node.address.to_string().into(),
        peer_url: desired.peer_url(node).into(),
        client_url: desired.client_url(node).into(),
        unit: names::unit(&desired.name, key).into(),
        data_directory: desired.paths(key).data.into(),
        configuration_file: desired.configuration_path(key).into(),
        client_certificate: certificate(desired, key).into(),
    }
}

/// Sets the attributes that are derived from the configuration alone.
pub(super) fn set_derived(state: &mut Config, desired: &Desired) {
    let nodes = desired.nodes.iter();
    let first = desired.nodes.keys().next();
    let endpoints = nodes.clone().map(|(_, node)| desired.client_url(node));
    // An open version stays unknown until the apply.
    if !state.version.is_unknown() {
        state.version = desired.version.to_string().into();
    }
    state.members = nodes.map(|(key, node)| (key.as_str(), member(desired, key, node))).collect();
    state.endpoints = endpoints.collect();
    state.endpoints_joined = state.endpoints.to_vec().join(",").into();
    state.client_certificate = first.map(|key| certificate(desired, key)).into();
    state.cluster = handle(state, desired).into();
}

fn handle(state: &Config, desired: &Desired) -> ClusterHandle {
    // Certificate names contain a value that the creation generates.
    let when_created = |text: &str| {
        if state.common.id.is_unknown() {
            return Attr::unknown();
        }
        (!stored::lacks_certificate_names(state)).then_some(text).into()
    };
    // Null instead of false, so that the handle of an existing cluster does not change.
    let flag = |is_set: bool| is_set.then_some(true).into();
    ClusterHandle {
        name: desired.name.as_str().into(),
        id: when_created(&desired.id),
        client_name: when_created(&admitted(desired, Role::Client)),
        admin_user: if desired.is_root() { desired.admin_user.clone().into() } else { Attr::Null },
        certificate_revocation: desired.checks_revocation.into(),
        http_gateway: flag(desired.has_gateway),
        password_only_clients: flag(desired.is_password_only),
        trusted_roots: state.trusted_roots.clone(),
        client_port: i64::from(desired.client_port).into(),
        peer_port: i64::from(desired.peer_port).into(),
        members: state.members.clone(),
        issuer: state.issuer.clone(),
        ssh: Attr::Null,
    }
}
