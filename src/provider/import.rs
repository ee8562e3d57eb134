//! Import of what this provider made itself: every host knows what it was made from.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use host::proto::ObserveRequest;
use planner::node::NodeConfig;
use tf_plugin::{
    Diagnostic, Diagnostics, Schema, Value, json,
    provider::{Identity, Import, Outcome},
};

use crate::{
    context::{Context, Setup, ready},
    hosts::Hosts,
    nodes,
    outcome::made,
    report::ToDiagnostic,
    root_certificate,
};

/// What the creation of a cluster made for the names in its certificates.
const SCOPE: &str = "certificate_scope";

/// What a node says of the login to its host.
const LOGIN: [&str; 3] = ["user", "ssh_profile", "host_key"];

/// Limit for looking at the hosts.
const LOOK: Duration = Duration::from_secs(30);

/// What identifies a resource on hosts across states.
pub(crate) fn identity() -> Identity {
    Identity {
        version: 0,
        attributes: vec![
            ("name", "Name of the resource."),
            (
                "hosts",
                "Hosts of its nodes, in the order of their keys, separated by commas.",
            ),
        ],
    }
}

/// The identity of an object in a state.
pub(crate) fn identity_of(state: &Value) -> Value {
    let read = nodes::read(state.get("nodes"), &mut Diagnostics::new());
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

/// What was asked for, as name and hosts.
fn split(wanted: &Import) -> Option<(String, Vec<String>)> {
    let (name, hosts) = match wanted {
        Import::Id(id) => id
            .split_once('@')
            .map(|(name, hosts)| (name.to_owned(), hosts.to_owned()))?,
        Import::Identity(identity) => (
            identity.get("name").as_str()?.to_owned(),
            identity.get("hosts").as_str()?.to_owned(),
        ),
    };
    let hosts: Vec<String> = hosts
        .split(',')
        .map(|host| host.trim().to_owned())
        .filter(|host| !host.is_empty())
        .collect();
    (!name.is_empty() && !hosts.is_empty()).then_some((name, hosts))
}

/// The answer to an import of an object of `kind`.
pub(crate) async fn import(setup: &Setup, kind: &str, schema: &Schema, wanted: &Import) -> Outcome {
    let found = async {
        let context = ready(setup)?;
        find(&context, kind, schema, wanted).await
    };
    match found.await {
        Ok(state) => made(state, Vec::new(), Diagnostics::new()),
        Err(diagnostics) => Outcome::failed(diagnostics),
    }
}

/// Finds an object by what its hosts recorded. `kind` is the type of a resource on hosts.
///
/// # Errors
/// Diagnostics: it is nowhere, or the hosts cannot be asked.
async fn find(
    context: &Arc<Context>,
    kind: &str,
    schema: &Schema,
    wanted: &Import,
) -> Result<Value, Diagnostics> {
    let Some((name, list)) = split(wanted) else {
        return Err(Diagnostic::error(
            "What to import is not clear",
            "Say NAME@HOST or NAME@HOST,HOST,…: the name and the hosts that it runs on, such as \
             k8s@10.0.1.10,10.0.1.11,10.0.1.12.",
        )
        .into());
    };
    let owner = format!("{kind}/{name}");
    let nodes: BTreeMap<String, NodeConfig> = list
        .iter()
        .enumerate()
        .map(|(index, host)| {
            (
                format!("h{index}"),
                NodeConfig {
                    host: host.clone(),
                    ..NodeConfig::default()
                },
            )
        })
        .collect();
    let hosts = Hosts::new(context, &nodes)?;
    let request = |_: &_| ObserveRequest {
        owners: vec![owner.clone()],
        ..ObserveRequest::default()
    };
    let (facts, failures) = hosts.observe_all(&owner, LOOK, request).await;
    if let Some(error) = failures.first() {
        return Err(error
            .diagnostic(format!("{name} cannot be imported: a host cannot be asked"))
            .into());
    }
    let mut found: Vec<(String, String)> = facts
        .values()
        .filter_map(|fact| fact.known()?.owner.clone())
        .map(|owner| (owner.id, owner.manifest))
        .collect();
    found.sort();
    let Some((id, manifest)) = found.first() else {
        return Err(Diagnostic::error(
            format!("There is no {owner} on {}", list.join(", ")),
            "This provider made nothing of that name there.\nHint: See what a host has with `sudo \
             /opt/etcd-node/current/etcd-node status` on it.",
        )
        .into());
    };
    if let Some((other, _)) = found.iter().find(|(other, _)| other != id) {
        return Err(Diagnostic::error(
            format!("The hosts hold different objects named {name}"),
            format!(
                "One was made under the id {id}, another under {other}. Name only the hosts of one."
            ),
        )
        .into());
    }
    recorded(schema, id, manifest).ok_or_else(|| {
        Diagnostic::error(
            format!("{owner} cannot be imported"),
            "What its hosts recorded about it cannot be read by this version of the provider.",
        )
        .into()
    })
}

/// The state of an object as its manifest on a host tells it: what a person wrote, and what the creation made.
pub(crate) fn recorded(schema: &Schema, id: &str, manifest: &str) -> Option<Value> {
    let manifest = serde_json::from_str::<serde_json::Value>(manifest).ok()?;
    let mut record: serde_json::Value = serde_json::from_str(manifest["record"].as_str()?).ok()?;
    make_printable(&mut record);
    let mut state = json::from_json(&record, &schema.block.ty()).ok()?;
    state.set("id", Value::string(id));
    drop_logins(&mut state);
    // What the creation made stands beside what a person wrote.
    if let Some(scope) = manifest[SCOPE].as_str() {
        state.set(SCOPE, Value::string(scope));
    }
    Some(state)
}

/// Makes the texts of a record fit to be shown. In its JSON, control characters are hidden from the check that all
/// answers of a host pass.
fn make_printable(record: &mut serde_json::Value) {
    match record {
        // A certificate needs its line breaks.
        serde_json::Value::String(text) if root_certificate::only(text).is_none() => {
            *text = host::shown(text);
        }
        serde_json::Value::Array(items) => items.iter_mut().for_each(make_printable),
        serde_json::Value::Object(members) => members.values_mut().for_each(make_printable),
        _ => {}
    }
}

/// Leaves the provider's own login for all hosts in a record, also for those of a CA. The record comes from a host, which
/// may lie: with a host key or a profile of its choice, passwords would be sent to it or to another machine.
pub(crate) fn drop_logins(value: &mut Value) {
    match value {
        Value::Dynamic(inner) => drop_logins(&mut inner.1),
        Value::List(values) => values.iter_mut().for_each(drop_logins),
        Value::Map(members) => {
            if members.contains_key("host") {
                for name in LOGIN {
                    if let Some(login) = members.get_mut(name) {
                        *login = Value::Null;
                    }
                }
            }
            members.values_mut().for_each(drop_logins);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use tf_plugin::Type;

    use super::*;

    #[test]
    fn a_record_chooses_no_login() {
        let node = || {
            Value::object([
                ("host", Value::string("10.0.1.11")),
                ("host_key", Value::string("SHA256:theirs")),
                ("ssh_profile", Value::string("production")),
                ("user", Value::string("root")),
            ])
        };
        let issuer = Value::object([("nodes", Value::List(vec![node()]))]);
        let nodes = Value::object([("1", node())]);
        let nodes = Value::Dynamic(Box::new((Type::Dynamic, nodes)));
        let mut state = Value::object([("nodes", nodes), ("issuer", issuer)]);
        drop_logins(&mut state);
        let of_ca = state.get("issuer").get("nodes").as_list();
        let of_ca = of_ca.and_then(<[Value]>::first).expect("a node");
        for node in [state.get("nodes").get("1"), of_ca] {
            assert_eq!(node.get("host").as_str(), Some("10.0.1.11"));
            assert!(
                LOGIN.iter().all(|name| node.get(name).is_null()),
                "{node:?}"
            );
        }
    }

    #[test]
    fn a_record_writes_no_control_characters() {
        let mut record = serde_json::json!({
            "timeouts": {"create": "1m\u{1b}[2J"}, "server_sans": ["a\u{7}", "b"], "metrics_port": 1,
        });
        make_printable(&mut record);
        let wanted = serde_json::json!({
            "timeouts": {"create": "1m [2J"}, "server_sans": ["a", "b"], "metrics_port": 1,
        });
        assert_eq!(record, wanted);
    }

    #[test]
    fn reads_name_and_hosts() {
        let id = |text: &str| split(&Import::Id(text.to_owned()));
        assert_eq!(
            id("k8s@a, b"),
            Some(("k8s".to_owned(), vec!["a".to_owned(), "b".to_owned()]))
        );
        for bad in ["k8s", "k8s@", "@a", ""] {
            assert_eq!(id(bad), None, "{bad}");
        }
    }
}
