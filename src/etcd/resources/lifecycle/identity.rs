//! The identity by which Terraform Core imports and lists a resource on hosts.

use model::{Problems, Value};
use runtime::config::nodes;
use tf_plugin::provider::Identity;

/// The identity schema of a resource on hosts.
pub(crate) fn schema() -> Identity {
    Identity {
        version: 0,
        attributes: vec![
            ("name", "Name of the resource."),
            (
                "hosts",
                "Comma-separated hosts of the resource's nodes, ordered by node key.",
            ),
        ],
    }
}

pub(crate) fn of(state: &Value) -> Value {
    let read = nodes::read(state.get("nodes"), &mut Problems::new());
    let hosts: Vec<&str> = read
        .entries
        .values()
        .map(|config| config.host.as_str())
        .collect();
    if read.is_unknown {
        return Value::Null;
    }
    Value::object([
        ("name", state.get("name").clone()),
        ("hosts", Value::string(hosts.join(","))),
    ])
}
