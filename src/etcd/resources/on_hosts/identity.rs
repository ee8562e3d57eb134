//! The identity by which Terraform Core imports and lists a resource on hosts.

use model::{Attr, Diagnostics, Model, Value};
use planner::config::common::Common;
use tf_plugin::provider::Outcome;

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Identity {
    /// Name of the resource.
    pub(crate) name: Attr<String>,
    /// Comma-separated hosts of the resource's nodes, ordered by node key.
    pub(crate) hosts: Attr<String>,
}

pub(crate) fn hosts(state: &Common) -> String {
    let hosts: Vec<&str> = state.nodes.values().map(|node| node.host.as_str()).collect();
    hosts.join(",")
}

/// Null while a node is unknown.
pub(crate) fn of(state: &Common) -> Value {
    if state.nodes.is_unknown {
        return Value::Null;
    }
    let name = state.name.clone();
    let hosts = hosts(state).into();
    Identity { name, hosts }.to_value()
}

/// An object on hosts, with its identity.
pub(crate) fn present<M: Model + AsRef<Common>>(
    state: M,
    private: Vec<u8>,
    diagnostics: Diagnostics,
) -> Outcome<M> {
    let identity = of(state.as_ref());
    Outcome { state: Some(state), private, identity, diagnostics }
}
