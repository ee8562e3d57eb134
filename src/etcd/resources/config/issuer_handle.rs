//! The `issuer` object, which tells a cluster how to get certificates from a CA. It names hosts and
//! SSH profiles. It never contains credentials or says which node is active.

use std::collections::BTreeMap;

use model::{Attribute, Path, Problem, Problems, Type, Value};
use planner::{
    config::node::NodeConfig,
    name::{Name, NodeKey},
    pki::issuer::Issuer,
};

pub(crate) fn ty() -> Type {
    Type::object([
        ("name", Type::String),
        ("provisioner", Type::String),
        ("directory", Type::String),
        ("port", Type::Number),
        ("root_fingerprint", Type::String),
        ("urls", Type::list(Type::String)),
        (
            "nodes",
            Type::list(Type::object([
                ("key", Type::String),
                ("host", Type::String),
                ("port", Type::Number),
                ("user", Type::String),
                ("ssh_profile", Type::String),
                ("host_key", Type::String),
            ])),
        ),
    ])
}

/// The `issuer` attribute of `etcd_step_ca`.
pub(crate) fn output() -> Attribute {
    let description = "Reference to this CA, for the `issuer` argument of `etcd_cluster` and \
         `etcd_backup_schedule`. It contains no secrets.";
    Attribute::computed("issuer", ty(), description).with_nested(&[
        ("name", "Name of the CA."),
        ("urls", "URLs of step-ca on all nodes."),
        (
            "root_fingerprint",
            "SHA-256 fingerprint of the root certificate. For a new CA, it is the only attribute \
             that is unknown until apply.",
        ),
        ("provisioner", "Name of the step-ca provisioner."),
        ("directory", "The CA's directory on its hosts."),
        ("port", "Port that step-ca listens on."),
        (
            "nodes",
            "SSH \
             settings of the CA's nodes, through which certificates are requested.",
        ),
        ("nodes.key", "The node key."),
        ("nodes.host", "DNS name or IP address of the host."),
        ("nodes.port", "SSH port, if set."),
        ("nodes.user", "SSH user, if set."),
        (
            "nodes.ssh_profile",
            "Name of the `ssh_profile` block, if set.",
        ),
        ("nodes.host_key", "Pinned SSH host key, if set."),
    ])
}

/// Builds the `issuer` object of a CA.
pub(crate) fn value(
    issuer: &Issuer,
    provisioner: &str,
    nodes: &BTreeMap<String, NodeConfig>,
) -> Value {
    let nodes = nodes.iter().map(|(key, config)| {
        Value::object([
            ("key", Value::string(key)),
            ("host", Value::string(&config.host)),
            ("port", config.port.map_or(Value::Null, Value::integer)),
            ("user", Value::optional_string(config.user.as_deref())),
            (
                "ssh_profile",
                Value::optional_string(config.ssh_profile.as_deref()),
            ),
            (
                "host_key",
                Value::optional_string(config.host_key.as_deref()),
            ),
        ])
    });
    let fingerprint = issuer.fingerprint.as_deref();
    Value::object([
        ("name", Value::string(issuer.name.as_str())),
        ("provisioner", Value::string(provisioner)),
        ("directory", Value::string(&issuer.directory)),
        ("port", Value::integer(issuer.port)),
        (
            "root_fingerprint",
            fingerprint.map_or_else(Value::unknown, Value::string),
        ),
        (
            "urls",
            Value::strings(issuer.urls.iter().map(String::as_str)),
        ),
        ("nodes", Value::List(nodes.collect())),
    ])
}

/// The CA's hosts in the form of a `nodes` attribute. Unknown until all of them are known.
pub(crate) fn nodes(issuer: &Value) -> Value {
    let nodes = issuer.get("nodes");
    let Some(list) = nodes.as_list().filter(|_| nodes.is_wholly_known()) else {
        return Value::unknown();
    };
    let members = ["host", "port", "user", "ssh_profile", "host_key"];
    let node = |node: &Value| {
        let given = members
            .into_iter()
            .map(|name| (name, node.get(name).clone()));
        let given = given.filter(|(_, value)| !value.is_null());
        Some((node.get("key").as_str()?.to_owned(), Value::object(given)))
    };
    Value::Map(list.iter().filter_map(node).collect())
}

/// A placeholder that lets the rest of a configuration be validated while its issuer is unknown.
pub(crate) fn anonymous() -> Issuer {
    Issuer {
        name: Name::parse("unknown").expect("a plain word is a name"),
        urls: Vec::new(),
        fingerprint: None,
        directory: String::new(),
        port: 0,
    }
}

/// Replaces a mocked issuer or cluster with an unknown value. Under `mock_provider`, the CLIs
/// generate objects without hosts but still ask the real provider to validate the configuration.
pub(crate) fn without_mock(config: &Value) -> Value {
    let mut config = config.clone();
    let is_empty = |issuer: &Value, name: &str| issuer.get(name).as_list() == Some(&[]);
    let is_mock = |issuer: &Value| is_empty(issuer, "nodes") && is_empty(issuer, "urls");
    if is_mock(config.get("issuer")) {
        config.set("issuer", Value::unknown());
    }
    if is_mock(config.get("cluster").get("issuer")) {
        config.set("cluster", Value::unknown());
    }
    config
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Handle {
    pub(crate) issuer: Issuer,
    /// The SSH settings of the CA's nodes.
    pub(crate) nodes: BTreeMap<String, NodeConfig>,
}

/// Parses an `issuer` object. Returns `None` if it is invalid, or if anything other than the
/// fingerprint is unknown.
pub(crate) fn read(value: &Value, diagnostics: &mut Problems) -> Option<Handle> {
    if value.is_unknown() {
        return None;
    }
    let mut rest = value.plain().clone();
    rest.set("root_fingerprint", Value::Null);
    if !rest.is_wholly_known() {
        return None;
    }
    let handle = parse(value);
    if handle.is_none() {
        let detail = "Set issuer to the issuer attribute of an etcd_step_ca, such as \
             etcd_step_ca.main.issuer. For a step-ca that this provider does not manage, set \
             name, urls, root_fingerprint and provisioner, and leave nodes empty.";
        diagnostics.push(Problem::error("Invalid issuer", detail).at(Path::attribute("issuer")));
    }
    handle
}

fn parse(value: &Value) -> Option<Handle> {
    let text = |value: &Value, name: &str| value.get(name).as_str().map(str::to_owned);
    let mut nodes = BTreeMap::new();
    for node in value.get("nodes").as_list()? {
        let key = text(node, "key")?;
        NodeKey::parse(&key).ok()?;
        let config = NodeConfig {
            host: text(node, "host")?,
            port: match node.get("port") {
                port if port.is_null() => None,
                port => Some(port.as_i64()?),
            },
            user: text(node, "user"),
            ssh_profile: text(node, "ssh_profile"),
            host_key: text(node, "host_key"),
            ..NodeConfig::default()
        };
        nodes.insert(key, config);
    }
    let urls = value
        .get("urls")
        .as_list()?
        .iter()
        .map(|url| url.as_str().map(str::to_owned));
    let urls = urls.collect::<Option<Vec<_>>>()?;
    // The user described an external CA, whose hosts the provider never connects to.
    let is_external = nodes.is_empty() && !urls.is_empty();
    let (directory, port) = if is_external {
        value.get("root_fingerprint").as_str()?;
        (String::new(), 0)
    } else {
        let port = u16::try_from(value.get("port").as_i64()?).ok()?;
        (text(value, "directory")?, port)
    };
    let issuer = Issuer {
        name: Name::parse(value.get("name").as_str()?).ok()?,
        urls,
        fingerprint: text(value, "root_fingerprint"),
        directory,
        port,
    };
    Some(Handle { issuer, nodes })
}
