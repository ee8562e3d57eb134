//! The attribute `host_keys`: the keys that were trusted on first use, by node key.

use std::collections::BTreeMap;

use model::{Attribute, Path, Problem, Problems, Type, Value};
use planner::config::node::NodeConfig;
use runtime::{
    config::nodes::{self, Nodes},
    diagnostics,
};

use super::Logins;

pub(super) const NAME: &str = "host_keys";

pub(super) fn attribute() -> Attribute {
    Attribute::computed(
        NAME,
        Type::map(Type::String),
        "SSH host keys by node key, pinned by the provider's `trust_on_first_use`. Null if that is not enabled.",
    )
}

/// The nodes of a configuration, plan or state. Their errors are reported elsewhere.
pub(super) fn nodes_of(values: &Value) -> Nodes {
    nodes::read(values.get("nodes"), &mut Problems::new())
}

/// Requires the host of `node` to present `key` for the rest of this run.
pub(super) fn enforce(logins: &Logins, node: &NodeConfig, key: &Value) {
    let key = key.as_str().and_then(|key| key.parse().ok());
    if let Some((first_use, key)) = logins.first_use(node).zip(key) {
        first_use.pin(key);
    }
}

/// Enforces all keys of a plan or state.
pub(crate) fn enforce_all(logins: &Logins, values: &Value) {
    for (key, node) in &nodes_of(values).entries {
        enforce(logins, node, values.get(NAME).get(key));
    }
}

/// For commands that read a state file: turns the pinned keys in a resource's `attributes` into the `host_key` of `nodes`.
pub(crate) fn apply_stored(
    attributes: &serde_json::Value,
    nodes: &mut BTreeMap<String, NodeConfig>,
) {
    for (key, node) in nodes.iter_mut().filter(|(_, node)| node.host_key.is_none()) {
        node.host_key = attributes[NAME][key].as_str().map(str::to_owned);
    }
}

/// The keys that are pinned now, with null for a host that was not reached yet.
pub(super) fn current(logins: &Logins, values: &Value) -> Value {
    map_of(nodes_of(values).entries.iter().filter_map(|(key, node)| {
        let pinned = logins.first_use(node)?.key().map(|key| key.to_string());
        Some((key.clone(), Value::optional_string(pinned)))
    }))
}

/// The keys after a refresh, which adds missing pins and never changes one in `stored`.
pub(super) fn refreshed(logins: &Logins, stored: &Value, values: &Value) -> Value {
    let mut pins = current(logins, values);
    if let Value::Map(entries) = &mut pins {
        for (key, pin) in entries {
            if let Some(kept) = stored.get(NAME).get(key).as_str() {
                *pin = Value::string(kept);
            }
        }
    }
    pins
}

/// Keeps the key of each node that stays on its machine; the others are known after apply. `logins` is `None` while the
/// provider's configuration is unknown.
pub(super) fn plan(logins: Option<&Logins>, prior: &Value, planned: &Value) -> Value {
    let (before, after, pinned) = (nodes_of(prior), nodes_of(planned), prior.get(NAME));
    if !prior.is_null() && before.is_equivalent(&after) {
        return pinned.clone();
    }
    let logins = match logins {
        Some(logins) if !after.is_unknown => logins,
        Some(logins) if !logins.any_trusts_first_use() && pinned.is_null() => return Value::Null,
        _ => return Value::unknown(),
    };
    map_of(after.entries.iter().filter_map(|(key, node)| {
        logins.first_use(node)?;
        let stays = before
            .entries
            .get(key)
            .is_some_and(|old| is_same_machine(old, node));
        let kept = Some(pinned.get(key)).filter(|pinned| stays && !pinned.is_null());
        Some((key.clone(), kept.cloned().unwrap_or_else(Value::unknown)))
    }))
}

/// An error for each host that presented another key during the refresh, unless the plan replaces its pin.
pub(super) fn check(logins: &Logins, prior: &Value, planned: &Value) -> Problems {
    let (mut diagnostics, after) = (Problems::new(), nodes_of(planned));
    for (key, old) in &nodes_of(prior).entries {
        let new = after.entries.get(key);
        let stays = new.is_some_and(|new| new.host_key.is_none() && is_same_machine(old, new));
        let mismatch = logins
            .first_use(old)
            .and_then(|first_use| first_use.mismatch());
        if let Some(error) = mismatch.filter(|_| stays) {
            let detail = format!(
                "{} The provider did not log in.",
                diagnostics::sentence(&error.to_string())
            );
            let diagnostic =
                Problem::error(format!("The host key of {} has changed", old.host), detail)
                    .with_hint(diagnostics::sentence(&error.hint()));
            diagnostics.push(diagnostic.at(Path::attribute("nodes").key(key)));
        }
    }
    diagnostics
}

/// Setting `machine` to a new value resets a pin; removing it does not.
fn is_same_machine(old: &NodeConfig, new: &NodeConfig) -> bool {
    match new.machine {
        Some(_) => old.machine == new.machine,
        // Tunnels reach several machines under one name.
        None => old.host == new.host && (old.port == new.port || old.address == new.address),
    }
}

fn map_of(entries: impl Iterator<Item = (String, Value)>) -> Value {
    let entries: BTreeMap<_, _> = entries.collect();
    if entries.is_empty() {
        Value::Null
    } else {
        Value::Map(entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    fn logins(trusts: bool) -> Logins {
        let ssh = Value::object([("trust_on_first_use", Value::Bool(trusts))]);
        Logins::read(
            &model::Model::of(&Value::object([("ssh", ssh)])),
            &mut Problems::new(),
        )
    }

    fn with_node(members: &[(&str, &str)]) -> Value {
        let node = Value::object(
            members
                .iter()
                .map(|(name, text)| (*name, Value::string(*text))),
        );
        Value::object([("nodes", Value::object([("1", node)]))])
    }

    #[test]
    fn a_pin_lasts_until_the_machine_changes() {
        let logins = logins(true);
        let planned = |before: &[(&str, &str)], after: &[(&str, &str)]| {
            let mut prior = with_node(before);
            prior.set(NAME, Value::object([("1", Value::string("pinned"))]));
            plan(Some(&logins), &prior, &with_node(after))
                .get("1")
                .clone()
        };
        let (kept, reset) = (Value::string("pinned"), Value::unknown());
        let (a, b, x, y) = (
            ("host", "a"),
            ("host", "b"),
            ("machine", "x"),
            ("machine", "y"),
        );
        assert_eq!(planned(&[a, x], &[a, x]), kept);
        assert_eq!(planned(&[a, x], &[b, x]), kept);
        assert_eq!(planned(&[a, x], &[a]), kept);
        assert_eq!(planned(&[a], &[a, ("port", "2202"), ("user", "ops")]), kept);
        assert_eq!(planned(&[a, x], &[a, y]), reset);
        assert_eq!(planned(&[a], &[a, x]), reset);
        assert_eq!(planned(&[a], &[b]), reset);
        assert_eq!(planned(&[a], &[a, ("host_key", "given")]), Value::Null);
    }

    #[test]
    fn a_refresh_keeps_a_stored_pin() {
        let (logins, mut stored) = (logins(true), with_node(&[("host", "a")]));
        enforce(
            &logins,
            &nodes_of(&stored).entries["1"],
            &Value::string(KEY),
        );
        let pin = |stored: &Value| refreshed(&logins, stored, stored).get("1").clone();
        assert_eq!(pin(&stored), Value::string(KEY));
        stored.set(NAME, Value::object([("1", Value::string("pinned"))]));
        assert_eq!(pin(&stored), Value::string("pinned"));
    }

    #[test]
    fn callers_without_state_use_only_existing_pins() {
        let logins = logins(true);
        let node = |members: &[(&str, &str)]| nodes_of(&with_node(members)).entries["1"].clone();
        assert!(logins.existing_pin(&node(&[("host", "a")])).is_none());
        let managed = node(&[("host", "a"), ("machine", "x")]);
        enforce(&logins, &managed, &Value::string(KEY));
        assert!(logins.existing_pin(&node(&[("host", "a")])).is_some());
        assert!(logins.existing_pin(&node(&[("host", "b")])).is_none());
    }

    #[test]
    fn nothing_is_planned_without_opting_in() {
        let unknown = Value::object([("nodes", Value::unknown())]);
        for planned in [with_node(&[("host", "a")]), unknown] {
            assert_eq!(
                plan(Some(&logins(false)), &Value::Null, &planned),
                Value::Null
            );
            assert!(!plan(Some(&logins(true)), &Value::Null, &planned).is_wholly_known());
            assert!(plan(None, &Value::Null, &planned).is_unknown());
        }
    }
}
