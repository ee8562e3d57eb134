//! `nodes`: one dynamic attribute, validated here because Core silently drops attributes that an
//! object type does not declare.

#![allow(clippy::disallowed_methods, reason = "decodes a dynamic value, which has no model")]

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Deref, DerefMut},
};

use model::{Diagnostic, Diagnostics, Path, Type, Value, field::Field};

pub use super::node::NODES;
use super::{
    address,
    node::{Node, NodeConfig, check_partly_known},
    suggestion::nearest,
};

/// The attributes of a node, with their types.
pub(super) const MEMBERS: [(&str, &str); 12] = [
    ("host", "string, required"),
    ("address", "string"),
    ("advertise", "string"),
    ("client_address", "string"),
    ("client_advertise", "string"),
    ("zone", "string"),
    ("port", "number"),
    ("user", "string"),
    ("ssh_profile", "string"),
    ("host_key", "string"),
    ("server_sans", "list of strings"),
    ("machine", "string"),
];

/// The attributes that identify the machine of a node.
const IDENTITY: [&str; 3] = ["host", "address", "machine"];

/// The value of `nodes`. It dereferences to its entries, which are parsed from the value and never
/// written back to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nodes {
    /// The nodes by key, without those that are not wholly known.
    pub entries: BTreeMap<String, NodeConfig>,
    /// Whether any part of the value is known only after apply.
    pub is_unknown: bool,
    /// The value as the user wrote it. A plan must return that form.
    value: Value,
}

impl Field for Nodes {
    fn ty() -> Type {
        Type::Dynamic
    }

    /// Reports nothing, because an invalid node does not stop the other checks. See
    /// [`Nodes::check`].
    fn decode(value: &Value, _diagnostics: &mut Diagnostics) -> Self {
        Self::of(value)
    }

    fn encode(&self) -> Value {
        self.value.clone()
    }
}

impl Deref for Nodes {
    type Target = BTreeMap<String, NodeConfig>;

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

impl DerefMut for Nodes {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.entries
    }
}

/// Writes only the attributes that are set.
impl FromIterator<(String, NodeConfig)> for Nodes {
    fn from_iter<I: IntoIterator<Item = (String, NodeConfig)>>(nodes: I) -> Self {
        let entries: BTreeMap<_, _> = nodes.into_iter().collect();
        let value = Value::object(entries.iter().map(|(key, node)| (key, encode(node))));
        Self { entries, is_unknown: false, value }
    }
}

impl From<BTreeMap<String, NodeConfig>> for Nodes {
    fn from(nodes: BTreeMap<String, NodeConfig>) -> Self {
        nodes.into_iter().collect()
    }
}

impl Nodes {
    fn of(value: &Value) -> Self {
        read(value, &mut Diagnostics::new())
    }

    pub fn unknown() -> Self {
        Self::of(&Value::unknown())
    }

    pub fn is_null(&self) -> bool {
        self.value.is_null()
    }

    /// The keys of all nodes, including those with unknown values.
    pub fn all_keys(&self) -> Vec<&str> {
        let written = self.value.as_map().into_iter().flat_map(BTreeMap::keys);
        let keys: BTreeSet<&str> = written.chain(self.keys()).map(String::as_str).collect();
        keys.into_iter().collect()
    }

    /// Whether there is a node with this key, or may be once the keys are known.
    pub fn may_have(&self, key: &str) -> bool {
        self.value.is_unknown() || self.all_keys().contains(&key)
    }

    /// Reports what is invalid, which includes a null value.
    pub fn check(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        read(&self.value, &mut diagnostics);
        diagnostics
    }

    /// Whether both mean the same, in whatever form they are written.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.entries == other.entries && self.is_unknown == other.is_unknown
    }

    /// Whether both mean the same, except perhaps for their zones.
    pub fn differs_only_in_zones(&self, other: &Self) -> bool {
        let unplaced = |node: &NodeConfig| NodeConfig { zone: None, ..node.clone() };
        self.is_unknown == other.is_unknown
            && self.keys().eq(other.keys())
            && self.values().map(unplaced).eq(other.values().map(unplaced))
    }

    /// The value to plan: the prior one if this one means the same, so that form alone is never a
    /// change.
    #[must_use]
    pub fn normalize(&self, prior: &Self) -> Self {
        let is_valid = |nodes: &Self| !nodes.check().has_errors();
        let is_same = self.is_wholly_known()
            && self.is_equivalent(prior)
            && is_valid(self)
            && is_valid(prior);
        if is_same { prior } else { self }.clone()
    }

    /// Whether these partly unknown nodes may turn out to equal those of `prior`, written with
    /// another Terraform type.
    pub fn may_differ_only_in_type(&self, prior: &Self) -> bool {
        let (Value::Dynamic(own), Value::Dynamic(stored)) = (&self.value, &prior.value) else {
            return false;
        };
        self.is_unknown
            && own.0 != stored.0
            && own.1.as_map().is_some_and(|nodes| nodes.keys().eq(prior.keys()))
            && self.entries.iter().all(|(key, node)| prior.get(key) == Some(node))
    }

    /// The keys of the nodes of `prior` whose machines Core may replace before it calls the
    /// provider. Their identity is known only after that replacement.
    pub fn uncertain(&self, prior: &Self) -> Vec<String> {
        uncertain(&prior.value, &self.value)
    }

    /// Those values of the nodes of `prior` that identify a machine, and are known only after
    /// apply.
    pub fn unknown_identities(&self, prior: &Self) -> Vec<String> {
        if self.value.is_unknown() {
            return vec![NODES.to_string()];
        }
        let of_node = |key: &String| {
            let node = self.value.get(key);
            if node.is_unknown() {
                return vec![format!("{NODES}[{key:?}]")];
            }
            let unknown = IDENTITY.iter().filter(|name| node.get(name).is_unknown());
            unknown.map(|name| format!("{NODES}[{key:?}].{name}")).collect()
        };
        prior.keys().flat_map(of_node).collect()
    }

    /// Replaces one node with that of `other`.
    pub fn copy_node(&mut self, key: &str, other: &Self) {
        self.set_node(key, other.value.get(key).clone());
    }

    /// Changes how a node is reached, and states the addresses that it would otherwise derive from
    /// `host`.
    pub fn readdress(&mut self, key: &str, now: &NodeConfig, kept: &Node) {
        let mut node = self.value.get(key).plain().clone();
        node.set("host", Value::string(&now.host));
        if self.entries.get(key).is_some_and(|was| was.port != now.port) {
            node.set("port", now.port.map_or(Value::Null, Value::integer));
        }
        node.set("address", Value::string(kept.address.to_string()));
        node.set("advertise", Value::string(&kept.advertise));
        self.set_node(key, node);
    }

    fn set_node(&mut self, key: &str, node: Value) {
        let mut value = self.value.plain().clone();
        value.set(key, node);
        *self = Self::of(&value);
    }
}

fn encode(node: &NodeConfig) -> Value {
    let text = |text: &Option<String>| Value::optional_string(text.as_deref());
    let names = Some(&node.server_sans).filter(|names| !names.is_empty());
    let members = [
        ("host", Value::string(&node.host)),
        ("address", text(&node.address)),
        ("advertise", text(&node.advertise)),
        ("client_address", text(&node.client_address)),
        ("client_advertise", text(&node.client_advertise)),
        ("zone", text(&node.zone)),
        ("port", node.port.map_or(Value::Null, Value::integer)),
        ("user", text(&node.user)),
        ("ssh_profile", text(&node.ssh_profile)),
        ("host_key", text(&node.host_key)),
        ("server_sans", names.map_or(Value::Null, Value::strings)),
        ("machine", text(&node.machine)),
    ];
    Value::object(members.into_iter().filter(|(_, value)| !value.is_null()))
}

/// Reads the attribute, and reports each invalid part at its path.
fn read(value: &Value, diagnostics: &mut Diagnostics) -> Nodes {
    let place = Path::from(NODES);
    let mut nodes = Nodes { value: value.clone(), ..Nodes::default() };
    if value.is_unknown() {
        nodes.is_unknown = true;
        return nodes;
    }
    let Some(entries) = value.as_map() else {
        let detail =
            "nodes must be a map of objects, such as { \"1\" = { host = \"10.0.1.10\" } }.";
        diagnostics.push(Diagnostic::error("Wrong type", detail).at(place));
        return nodes;
    };
    for (key, entry) in entries {
        let place = place.clone().key(key);
        if entry.is_unknown() {
            check_partly_known(key, &NodeConfig::default(), diagnostics);
            nodes.is_unknown = true;
            continue;
        }
        let Some(members) = entry.as_map() else {
            let detail =
                format!("Node \"{key}\" must be an object, such as {{ host = \"10.0.1.10\" }}.");
            diagnostics.push(Diagnostic::error("Wrong type", detail).at(place));
            continue;
        };
        match node(key, members, &place, diagnostics) {
            Some(config) => {
                nodes.entries.insert(key.clone(), config);
            }
            None => nodes.is_unknown = true,
        }
    }
    nodes
}

/// Reads one node, or returns `None` if one of its attributes is unknown. Every diagnostic points
/// at the node: Core finds the line of an entry of an attribute, and for anything deeper it points
/// at the whole resource.
fn node(
    key: &str,
    members: &BTreeMap<String, Value>,
    place: &Path,
    diagnostics: &mut Diagnostics,
) -> Option<NodeConfig> {
    let mut config = NodeConfig::default();
    let mut is_known = true;
    let mut has_host = false;
    for (name, value) in members {
        let Some((_, expected)) = MEMBERS.iter().find(|(known, _)| known == name) else {
            diagnostics.push(
                Diagnostic::error(
                    format!("Unknown attribute \"{name}\" in node \"{key}\""),
                    format!(
                        "A node supports these attributes: {}.{}",
                        member_names(),
                        did_you_mean(name)
                    ),
                )
                .at(place.clone()),
            );
            continue;
        };
        if value.is_null() {
            continue;
        }
        has_host |= name == "host";
        if !value.is_wholly_known() {
            is_known = false;
            continue;
        }
        if !set(&mut config, name, value) {
            let detail = format!("{name} of node \"{key}\" must be a {expected}.");
            diagnostics.push(Diagnostic::error("Wrong type", detail).at(place.clone()));
        }
    }
    if !has_host {
        let detail = format!(
            "Node \"{key}\" has no host. Set host to the name or address that SSH connects to."
        );
        diagnostics.push(Diagnostic::error("Node without host", detail).at(place.clone()));
    }
    if !is_known {
        check_partly_known(key, &config, diagnostics);
    }
    is_known.then_some(config)
}

fn member_names() -> String {
    MEMBERS.map(|(name, _)| name).join(", ")
}

/// Suggests the attribute that was probably meant.
fn did_you_mean(name: &str) -> String {
    let near = nearest(name, MEMBERS.iter().map(|(known, _)| *known));
    near.map_or_else(String::new, |near| format!(" Did you mean {near}?"))
}

/// Stores an attribute; returns false if it has the wrong type.
fn set(config: &mut NodeConfig, name: &str, value: &Value) -> bool {
    let text = || match value.plain() {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.as_str().to_owned()),
        _ => None,
    };
    let host = || text().map(|text| address::plain(&text).to_owned());
    let place = match name {
        "host" => {
            let Some(host) = host().filter(|host| !host.is_empty()) else {
                return false;
            };
            config.host = host;
            return true;
        }
        "port" => {
            config.port = value.as_i64().or_else(|| value.as_str()?.parse().ok());
            return config.port.is_some();
        }
        "server_sans" => {
            let names = value.as_list().map(|list| {
                list.iter()
                    .map(|name| name.as_str().map(|name| address::plain(name).to_owned()))
                    .collect::<Option<Vec<_>>>()
            });
            let Some(Some(names)) = names else {
                return false;
            };
            config.server_sans = names;
            return true;
        }
        "address" => &mut config.address,
        "advertise" => &mut config.advertise,
        "client_address" => &mut config.client_address,
        "client_advertise" => &mut config.client_advertise,
        "zone" => {
            let zone = text().map(|zone| formats::text::trim_value(&zone).to_owned());
            config.zone = zone.clone().filter(|zone| !zone.is_empty());
            return zone.is_some();
        }
        "user" => &mut config.user,
        "ssh_profile" => &mut config.ssh_profile,
        "machine" => &mut config.machine,
        _ => &mut config.host_key,
    };
    *place = match name {
        "address" | "advertise" | "client_address" | "client_advertise" => host(),
        "user" => text().map(|user| formats::text::trim_value(&user).to_owned()),
        _ => text(),
    };
    place.is_some()
}

fn uncertain(prior: &Value, config: &Value) -> Vec<String> {
    let before = prior.as_map().into_iter().flatten();
    let is_uncertain = |(key, was): &(&String, &Value)| {
        let node = config.get(key);
        // If a node is removed or moves to another machine, Core may destroy its old machine first.
        let is_changed = |name| node.get(name) != was.get(name);
        let is_destroyed =
            !was.get("machine").is_null() && is_changed("machine") && is_changed("host");
        is_destroyed
            || config.is_unknown()
            || node.is_unknown()
            || IDENTITY.iter().any(|name| node.get(name).is_unknown())
    };
    let uncertain = before.filter(is_uncertain);
    uncertain.map(|(key, _)| key.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalize(prior: &Value, config: &Value) -> Value {
        Nodes::of(config).normalize(&Nodes::of(prior)).value
    }

    fn one(members: Vec<(&str, Value)>) -> Value {
        Value::object([("1", Value::object(members))])
    }

    fn summaries(value: &Value) -> Vec<String> {
        let mut diagnostics = Diagnostics::new();
        read(value, &mut diagnostics);
        diagnostics.iter().map(|diagnostic| diagnostic.summary.clone()).collect()
    }

    #[test]
    fn takes_a_number_in_any_form_and_null_for_absent() {
        let plain = one(vec![("host", Value::string("h")), ("port", Value::integer(22))]);
        let other = one(vec![
            ("host", Value::string("h")),
            ("port", Value::string("22")),
            ("user", Value::Null),
        ]);
        assert_eq!(normalize(&plain, &other), plain);
        let changed = one(vec![("host", Value::string("h")), ("port", Value::integer(23))]);
        assert_eq!(normalize(&plain, &changed), changed);
    }

    #[test]
    fn reports_what_core_would_drop() {
        let misspelt =
            one(vec![("host", Value::string("h")), ("adress", Value::string("1.2.3.4"))]);
        let mut diagnostics = Diagnostics::new();
        read(&misspelt, &mut diagnostics);
        let diagnostic = diagnostics.iter().next().expect("one error");
        assert!(diagnostic.detail().contains("Did you mean address?"), "{}", diagnostic.detail());

        assert_eq!(diagnostic.path.to_string(), "nodes[\"1\"]");
        assert_eq!(summaries(&one(vec![])), ["Node without host"]);
        assert_eq!(summaries(&Value::string("x")), ["Wrong type"]);
        let port = one(vec![("host", Value::string("h")), ("port", Value::string("ssh"))]);
        assert_eq!(summaries(&port), ["Wrong type"]);
    }

    #[test]
    fn a_machine_that_may_be_replaced_is_uncertain() {
        let node = |host: &str, machine| {
            Value::object([("host", Value::string(host)), ("machine", machine)])
        };
        let nodes = |second| Value::object([("1", node("a", Value::string("x"))), ("2", second)]);
        let prior = nodes(node("b", Value::string("y")));
        let uncertain = |config: &Value| uncertain(&prior, config).join(" ");
        assert_eq!(uncertain(&prior), "");
        assert_eq!(uncertain(&nodes(node("b", Value::Null))), "");
        assert_eq!(uncertain(&nodes(node("c", Value::string("y")))), "");
        // The same plan may destroy the machine that it leaves.
        assert_eq!(uncertain(&nodes(node("c", Value::string("z")))), "2");
        assert_eq!(uncertain(&nodes(node("c", Value::Null))), "2");
        assert_eq!(uncertain(&nodes(node("b", Value::unknown()))), "2");
        assert_eq!(uncertain(&nodes(Value::unknown())), "2");
        assert_eq!(uncertain(&Value::unknown()), "1 2");
    }

    #[test]
    fn unknown_values_are_not_errors() {
        let mut diagnostics = Diagnostics::new();
        let nodes = read(&one(vec![("host", Value::unknown())]), &mut diagnostics);
        assert!(nodes.is_unknown && !diagnostics.has_errors());
        assert!(read(&Value::unknown(), &mut diagnostics).is_unknown);
    }
}
