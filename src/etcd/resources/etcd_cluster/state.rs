//! Builds a cluster's state from its configuration and the observed facts.

use model::Value;
use planner::{
    config::node::Node,
    etcd_cluster::{Desired, Observed, Role, admitted, backup_to_restore, names},
    lifecycle::on_hosts::OnHosts as _,
    name::NodeKey,
};
use runtime::computed;

use super::config::RESTORED;

fn certificate(desired: &Desired, key: &NodeKey) -> Value {
    let stem = desired.certificate_stem(key, Role::Client.as_str());
    Value::object([
        ("ca_file", Value::string(desired.trusted_path())),
        ("certificate_file", Value::string(format!("{stem}.crt"))),
        ("key_file", Value::string(format!("{stem}.key"))),
    ])
}

fn member(desired: &Desired, key: &NodeKey, node: &Node) -> Value {
    Value::object([
        ("name", Value::string(names::member(&desired.name, key))),
        ("host", Value::string(&node.host)),
        ("address", Value::string(node.address.to_string())),
        ("peer_url", Value::string(desired.peer_url(node))),
        ("client_url", Value::string(desired.client_url(node))),
        ("unit", Value::string(names::unit(&desired.name, key))),
        ("data_directory", Value::string(desired.paths(key).data)),
        (
            "configuration_file",
            Value::string(desired.configuration_path(key)),
        ),
        ("client_certificate", certificate(desired, key)),
    ])
}

/// Whether an older version wrote the `cluster` output, without the certificate names.
pub(super) fn is_outdated(state: &Value) -> bool {
    let handle = state.get("cluster");
    handle.as_map().is_some() && handle.get("id").is_null()
}

/// Sets the attributes that are derived from the configuration alone.
pub(super) fn set_derived(state: &mut Value, desired: &Desired) {
    let members = Value::object(
        desired
            .nodes
            .iter()
            .map(|(key, node)| (key.as_str(), member(desired, key, node))),
    );
    let endpoints: Vec<String> = desired
        .nodes
        .values()
        .map(|node| desired.client_url(node))
        .collect();
    // Certificate names contain a value that the creation generates.
    let when_created = |text: &str| match state.get("id") {
        id if id.is_unknown() => Value::unknown(),
        _ if is_outdated(state) => Value::Null,
        _ => Value::string(text),
    };
    // Null instead of false, so that the handle of an existing cluster does not change.
    let flag = |is_set: bool| {
        if is_set {
            Value::Bool(true)
        } else {
            Value::Null
        }
    };
    let handle = Value::object([
        ("name", Value::string(desired.name.as_str())),
        ("id", when_created(&desired.id)),
        (
            "client_name",
            when_created(&admitted(desired, Role::Client)),
        ),
        (
            "admin_user",
            Value::optional_string(desired.admin_user.as_ref().filter(|_| desired.is_root())),
        ),
        ("certificate_revocation", flag(desired.checks_revocation)),
        ("http_gateway", flag(desired.has_gateway)),
        ("password_only_clients", flag(desired.is_password_only)),
        ("client_port", Value::integer(desired.client_port)),
        ("peer_port", Value::integer(desired.peer_port)),
        ("members", members.clone()),
        ("issuer", state.get("issuer").clone()),
    ]);
    let first = desired.nodes.keys().next();
    state.set("version", Value::string(desired.version.to_string()));
    state.set("members", members);
    state.set("endpoints_joined", Value::string(endpoints.join(",")));
    state.set("endpoints", Value::strings(endpoints));
    state.set(
        "client_certificate",
        first.map_or(Value::Null, |key| certificate(desired, key)),
    );
    state.set("cluster", handle);
}

/// Sets the observed attributes, and also the derived ones, which are missing after an import.
pub(super) fn set_observed(state: &mut Value, desired: &Desired, observed: &Observed) {
    set_derived(state, desired);
    let scope = desired.certificate_scope.as_ref();
    state.set(
        "certificate_scope",
        scope.map_or(Value::Null, Value::string),
    );
    if state.get(RESTORED).is_unknown() {
        let restore = desired.restore.as_ref();
        state.set(
            RESTORED,
            restore.map_or(Value::Null, |_| {
                Value::string(backup_to_restore(desired, observed))
            }),
        );
    }
    computed::set_sentences(state, &desired.drift(observed), &desired.status(observed));
}
