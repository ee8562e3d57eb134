//! `cluster.ssh`: the SSH settings that a cluster passes to its schedules, snapshots and client certificates.

use std::collections::BTreeMap;

use model::{Attribute, Mode, Object, Problems, Type, Value};
use planner::config::node::NodeConfig;
use runtime::config::nodes;

use super::{Logins, host_keys};
use crate::config::cluster_handle;

const SSH: &str = "ssh";
const PINNED: &str = "pinned_host_key";

/// Members of an entry that are also members of a node.
const INHERITED: [&str; 5] = ["port", "user", "ssh_profile", "host_key", "machine"];

const DESCRIPTIONS: [(&str, &str); 7] = [
    (
        SSH,
        "SSH settings of the nodes by node key, which dependent resources inherit.",
    ),
    ("ssh.port", "SSH port, if set."),
    ("ssh.user", "SSH user, if set."),
    (
        "ssh.ssh_profile",
        "Name of the `ssh_profile` block, if set.",
    ),
    ("ssh.host_key", "The node's `host_key`, if set."),
    (
        "ssh.pinned_host_key",
        "The host key that `trust_on_first_use` pinned, if any.",
    ),
    (
        "ssh.machine",
        "The node's `machine`, if its host key is pinned.",
    ),
];

/// Adds `ssh` to the type of a `cluster` attribute. It is optional in inputs, which may come from an older state.
pub(crate) fn extend_type(attribute: &mut Attribute) {
    let Type::Object(handle) = &mut attribute.ty else {
        return;
    };
    if handle.members.contains_key(SSH) {
        return;
    }
    let member = |name: &str| {
        (
            name.to_owned(),
            if name == "port" {
                Type::Number
            } else {
                Type::String
            },
        )
    };
    let members = INHERITED.into_iter().chain([PINNED]).map(member);
    let entry = Type::Object(Object {
        members: members.collect(),
        optional: Vec::new(),
    });
    handle.members.insert(SSH.to_owned(), Type::map(entry));
    if attribute.mode == Mode::Computed {
        *attribute = attribute.clone().with_nested(&DESCRIPTIONS);
    } else {
        handle.optional.push(SSH.to_owned());
    }
}

pub(super) fn has_settings(handle: &Value) -> bool {
    !handle.get(SSH).is_null()
}

pub(super) fn without_settings(handle: &Value) -> Value {
    let mut handle = handle.clone();
    if let Value::Map(members) = &mut handle {
        members.insert(SSH.to_owned(), Value::Null);
    }
    handle
}

/// Sets `cluster.ssh` in the plan or state of a cluster, or leaves it null.
pub(super) fn publish(values: &mut Value, is_enabled: bool) {
    let pins = values.get(host_keys::NAME);
    let entry = |(key, node): (String, NodeConfig)| {
        let is_pinned =
            node.host_key.is_none() && pins.as_map().is_some_and(|pins| pins.contains_key(&key));
        // Dependents need `machine` only to reset their pins.
        let (machine, pinned) = match (pins.is_unknown(), is_pinned) {
            (true, _) => (Value::unknown(), Value::unknown()),
            (_, true) => (Value::optional_string(node.machine), pins.get(&key).clone()),
            _ => (Value::Null, Value::Null),
        };
        let entry = Value::object([
            ("port", node.port.map_or(Value::Null, Value::integer)),
            ("user", Value::optional_string(node.user)),
            ("ssh_profile", Value::optional_string(node.ssh_profile)),
            ("host_key", Value::optional_string(node.host_key)),
            ("machine", machine),
            (PINNED, pinned),
        ]);
        (key, entry)
    };
    let entries = host_keys::nodes_of(values).entries.into_iter().map(entry);
    let settings = if is_enabled {
        Value::object(entries)
    } else {
        Value::Null
    };
    let mut handle = values.get("cluster").clone();
    handle.set(SSH, settings);
    values.set("cluster", handle);
}

/// The cluster's hosts as a value of `nodes`; unknown until all of them are known.
pub(super) fn nodes(handle: &Value) -> Value {
    let Value::Map(mut nodes) = cluster_handle::nodes(handle) else {
        return Value::unknown();
    };
    if !has_settings(handle) {
        return Value::Map(nodes);
    }
    if handle.get(SSH).is_unknown() {
        return Value::unknown();
    }
    for (key, node) in &mut nodes {
        let address = handle.get("members").get(key).get("address");
        let host = node.get("host").as_str().unwrap_or_default();
        if host.parse::<std::net::IpAddr>().is_err() || address != node.get("host") {
            node.set("address", address.clone());
        }
        for name in INHERITED {
            let value = handle.get(SSH).get(key).get(name);
            if !value.is_null() {
                node.set(name, value.clone());
            }
        }
    }
    let nodes = Value::Map(nodes);
    if nodes.is_wholly_known() {
        nodes
    } else {
        Value::unknown()
    }
}

/// The SSH settings of the cluster's hosts, whose pinned host keys are enforced from now on.
pub(crate) fn member_nodes(
    logins: &Logins,
    handle: &Value,
) -> Result<BTreeMap<String, NodeConfig>, Problems> {
    let mut diagnostics = Problems::new();
    let members = nodes::read(&nodes(handle), &mut diagnostics).entries;
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    enforce(logins, handle, &members);
    Ok(members)
}

/// The handle to plan for a dependent. One that was stored without `ssh` is kept until the cluster changes otherwise,
/// so that upgrading the provider plans nothing.
pub(super) fn plan(prior: &Value, config: &Value) -> Value {
    let (old, new) = (prior.get("cluster"), config.get("cluster"));
    let mut entries = new.get(SSH).as_map().into_iter().flatten();
    let has_pins = entries.any(|(_, entry)| !entry.get(PINNED).is_null());
    let stored = prior.get("nodes");
    let keeps_nodes = !config.get("nodes").is_null()
        || stored.is_null()
        || nodes::normalize(stored, &cluster_handle::nodes(old)) == *stored;
    let is_same = !has_settings(old) && without_settings(old) == without_settings(new);
    if is_same && keeps_nodes && !has_pins {
        old.clone()
    } else {
        new.clone()
    }
}

/// Enforces the cluster's pinned keys for those of `nodes` that are its hosts.
pub(super) fn enforce(logins: &Logins, handle: &Value, nodes: &BTreeMap<String, NodeConfig>) {
    for (key, entry) in handle.get(SSH).as_map().into_iter().flatten() {
        let host = handle.get("members").get(key).get("host").as_str();
        let is_member = |node: &&NodeConfig| {
            Some(node.host.as_str()) == host
                && node.port == entry.get("port").as_i64()
                && node.ssh_profile.as_deref() == entry.get("ssh_profile").as_str()
        };
        for node in nodes.values().filter(is_member) {
            host_keys::enforce(logins, node, entry.get(PINNED));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn handle(is_enabled: bool) -> Value {
        let (host, address) = (
            ("host", Value::string("db")),
            ("address", Value::string("10.0.1.11")),
        );
        let members = Value::object([("1", Value::object([host.clone(), address.clone()]))]);
        let node = Value::object([
            host,
            address,
            ("port", Value::integer(2202)),
            ("machine", Value::string("x")),
        ]);
        let mut state = Value::object([
            ("nodes", Value::object([("1", node)])),
            ("cluster", Value::object([("members", members)])),
        ]);
        publish(&mut state, is_enabled);
        state.get("cluster").clone()
    }

    #[test]
    fn dependents_inherit_the_settings_of_each_node() {
        let expected = Value::object([
            ("host", Value::string("db")),
            ("address", Value::string("10.0.1.11")),
            ("port", Value::integer(2202)),
        ]);
        assert_eq!(nodes(&handle(true)).get("1"), &expected);
        assert!(nodes(&Value::unknown()).is_unknown());
    }

    #[test]
    fn an_upgrade_keeps_the_stored_handle_until_the_cluster_changes() {
        let prior = Value::object([("cluster", handle(false)), ("nodes", nodes(&handle(false)))]);
        let planned = |handle: &Value| plan(&prior, &Value::object([("cluster", handle.clone())]));
        let mut new = handle(true);
        assert_eq!(planned(&new), handle(false));
        let mut pending = new.clone();
        let entry = Value::object([(PINNED, Value::unknown())]);
        pending.set(SSH, Value::object([("1", entry)]));
        assert_eq!(planned(&pending), pending);
        new.set("client_port", Value::integer(2381));
        assert_eq!(planned(&new), new);
    }
}
