//! The attribute `host_keys`: the keys that were trusted on first use, by node key.

use std::collections::BTreeMap;

use model::{Attr, Diagnostics, Map};
use planner::config::{
    common::Common,
    node::NodeConfig,
    nodes::{NODES, Nodes},
};
use planner::lifecycle::machine_change::MachineChange;
use runtime::diagnostics;

use super::{Logins, access::Access};

/// Requires the host of `node` to present `key` for the rest of this run.
pub(super) fn enforce(logins: &Logins, node: &NodeConfig, key: Option<&str>) {
    let key = key.and_then(|key| key.parse().ok());
    if let Some((first_use, key)) = logins.first_use(node).zip(key) {
        first_use.pin(key);
    }
}

/// Enforces all keys of a plan or state.
pub(crate) fn enforce_all(logins: &Logins, nodes: &Nodes, pins: &Map<String>) {
    for (key, node) in &nodes.entries {
        enforce(logins, node, pinned(pins, key));
    }
}

fn pinned<'a>(pins: &'a Map<String>, key: &str) -> Option<&'a str> {
    pins.entry(key)?.as_deref()
}

/// For commands that read a state file: turns the pinned keys in a resource's `attributes` into the
/// `host_key` of `nodes`.
pub(crate) fn apply_stored(
    attributes: &serde_json::Value,
    nodes: &mut BTreeMap<String, NodeConfig>,
) {
    for (key, node) in nodes.iter_mut().filter(|(_, node)| node.host_key.is_none()) {
        node.host_key = attributes[Common::HOST_KEYS.as_str()][key].as_str().map(str::to_owned);
    }
}

/// The keys that are pinned now, with null for a host that was not reached yet. A key in `kept`
/// never changes.
pub(super) fn current(logins: &Logins, nodes: &Nodes, kept: &Map<String>) -> Map<String> {
    map_of(nodes.iter().filter_map(|(key, node)| {
        let found = logins.first_use(node)?.key().map(|key| key.to_string());
        Some((key.clone(), pinned(kept, key).map(str::to_owned).or(found).into()))
    }))
}

/// Keeps the key of each node that stays on its machine; the others are known after apply. `logins`
/// is `None` while the provider's configuration is unknown.
pub(super) fn plan(logins: Option<&Logins>, prior: &Access, nodes: &Nodes) -> Map<String> {
    let exists = *prior != Access::default();
    let pins = &prior.host_keys;
    if exists && prior.nodes.is_equivalent(nodes) {
        return pins.clone();
    }
    let logins = match logins {
        Some(logins) if !nodes.is_unknown => logins,
        Some(logins) if !logins.any_trusts_first_use() && pins.is_null() => return Attr::Null,
        _ => return Attr::unknown(),
    };
    map_of(nodes.iter().filter_map(|(key, node)| {
        logins.first_use(node)?;
        let stays =
            prior.nodes.get(key).is_some_and(|old| MachineChange::between(old, node).keeps_pin);
        let kept = if stays { pinned(pins, key) } else { None };
        Some((key.clone(), kept.map_or_else(Attr::unknown, Attr::from)))
    }))
}

/// An error for each host that presented another key during the refresh, unless the plan replaces
/// its pin.
pub(super) fn check(logins: &Logins, prior: &Nodes, planned: &Nodes) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for (key, old) in &prior.entries {
        let new = planned.get(key);
        let stays = new.is_some_and(|new| {
            new.host_key.is_none() && MachineChange::between(old, new).keeps_pin
        });
        let mismatch = logins.first_use(old).and_then(|first_use| first_use.mismatch());
        if stays && let Some(error) = mismatch {
            let summary = format!("The host key of {} has changed", old.host);
            let cause = format!(
                "{} The provider did not log in.",
                diagnostics::sentence(&error.to_string())
            );
            diagnostics
                .error(NODES.key(key), summary, cause)
                .hint(diagnostics::sentence(&error.hint()));
        }
    }
    diagnostics
}

fn map_of(entries: impl Iterator<Item = (String, Attr<String>)>) -> Map<String> {
    let entries: BTreeMap<_, _> = entries.collect();
    Some(entries).filter(|entries| !entries.is_empty()).into()
}

#[cfg(test)]
mod tests {
    use model::{Value, field::Field as _};

    use super::*;

    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    fn logins(trusts: bool) -> Logins {
        let ssh = Value::object([("trust_on_first_use", Value::Bool(trusts))]);
        Logins::read(&model::Model::of(&Value::object([("ssh", ssh)])), &mut Diagnostics::new())
    }

    fn nodes(members: &[(&str, &str)]) -> Nodes {
        let node = Value::object(members.iter().map(|(name, text)| (*name, Value::string(*text))));
        Nodes::decode(&Value::object([("1", node)]), &mut Diagnostics::new())
    }

    fn pins(key: &str) -> Map<String> {
        [("1", key)].into_iter().collect()
    }

    #[test]
    fn a_pin_lasts_until_the_machine_changes() {
        let logins = logins(true);
        let planned = |before: &[(&str, &str)], after: &[(&str, &str)]| {
            let prior =
                Access { nodes: nodes(before), host_keys: pins("pinned"), ..Access::default() };
            plan(Some(&logins), &prior, &nodes(after)).entry("1").cloned()
        };
        let (kept, reset) = (Some("pinned".into()), Some(Attr::unknown()));
        let (a, b, x, y) = (("host", "a"), ("host", "b"), ("machine", "x"), ("machine", "y"));
        assert_eq!(planned(&[a, x], &[a, x]), kept);
        assert_eq!(planned(&[a, x], &[b, x]), kept);
        assert_eq!(planned(&[a, x], &[a]), kept);
        assert_eq!(planned(&[a], &[a, ("port", "2202"), ("user", "ops")]), kept);
        assert_eq!(planned(&[a, x], &[a, y]), reset);
        assert_eq!(planned(&[a], &[a, x]), reset);
        assert_eq!(planned(&[a], &[b]), reset);
        assert_eq!(planned(&[a], &[a, ("host_key", "given")]), None);
    }

    #[test]
    fn a_refresh_keeps_a_stored_pin() {
        let (logins, nodes) = (logins(true), nodes(&[("host", "a")]));
        enforce(&logins, &nodes["1"], Some(KEY));
        assert_eq!(current(&logins, &nodes, &Attr::Null), pins(KEY));
        assert_eq!(current(&logins, &nodes, &pins("pinned")), pins("pinned"));
    }

    #[test]
    fn callers_without_state_use_only_existing_pins() {
        let logins = logins(true);
        let node = |members: &[(&str, &str)]| nodes(members)["1"].clone();
        assert!(logins.existing_pin(&node(&[("host", "a")])).is_none());
        enforce(&logins, &node(&[("host", "a"), ("machine", "x")]), Some(KEY));
        assert!(logins.existing_pin(&node(&[("host", "a")])).is_some());
        assert!(logins.existing_pin(&node(&[("host", "b")])).is_none());
    }

    #[test]
    fn nothing_is_planned_without_opting_in() {
        let absent = Access::default();
        for planned in [nodes(&[("host", "a")]), Nodes::unknown()] {
            assert_eq!(plan(Some(&logins(false)), &absent, &planned), Attr::Null);
            assert!(!plan(Some(&logins(true)), &absent, &planned).is_wholly_known());
            assert!(plan(None, &absent, &planned).is_unknown());
        }
    }
}
