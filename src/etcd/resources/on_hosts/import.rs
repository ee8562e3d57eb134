//! Imports resources that this provider created. Each host stores the arguments that its resources
//! were created with.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use host::proto::ObserveRequest;
use model::{Attr, AttributeName, Diagnostic, Diagnostics, Model, Schema, Value};
use planner::{
    config::{common::Common, issuer_handle::IssuerNode, node::NodeConfig},
    etcd_cluster::Config,
    lifecycle::state_age::StateAge,
    observation::observed::Observed,
};
use runtime::{diagnostics::ToDiagnostic, setup::ready};
use tf_plugin::provider::{Import, Outcome};

use super::identity::{Identity, present};
use crate::{
    context::{Context, Setup},
    remote::hosts::{Hosts, observe_hosts},
};

/// The label that a cluster's creation generates for the names in its certificates.
const SCOPE: AttributeName = Config::CERTIFICATE_SCOPE;

/// The attributes of a node that select SSH credentials and trust.
const LOGIN: [AttributeName; 3] = [IssuerNode::USER, IssuerNode::SSH_PROFILE, IssuerNode::HOST_KEY];

const OBSERVE_TIMEOUT: Duration = Duration::from_secs(30);

/// Parses an import ID or identity into a name and hosts.
fn split(target: &Import) -> Option<(String, Vec<String>)> {
    let (name, hosts) = match target {
        Import::Id(id) => {
            id.split_once('@').map(|(name, hosts)| (name.to_owned(), hosts.to_owned()))?
        }
        Import::Identity(identity) => {
            let identity = Identity::of(identity);
            identity.name.cloned().zip(identity.hosts.cloned())?
        }
    };
    let hosts: Vec<String> = hosts
        .split(',')
        .map(|host| host.trim().to_owned())
        .filter(|host| !host.is_empty())
        .collect();
    (!name.is_empty() && !hosts.is_empty()).then_some((name, hosts))
}

/// Imports an object of the resource type `kind`.
pub(crate) async fn import<M: Model + AsRef<Common>>(
    setup: &Setup,
    kind: &str,
    target: &Import,
) -> Outcome<M> {
    let found = async {
        let context = ready(setup)?;
        find(&context, kind, &M::schema(), target).await
    };
    match found.await {
        Ok(state) => present(M::of(&state), Vec::new(), Diagnostics::new()),
        Err(diagnostics) => Outcome::absent(diagnostics),
    }
}

/// Builds an object's state from the records on its hosts.
async fn find(
    context: &Arc<Context>,
    kind: &str,
    schema: &Schema,
    target: &Import,
) -> Result<Value, Diagnostics> {
    let Some((name, list)) = split(target) else {
        return Err(Diagnostic::error(
            "Invalid import ID",
            "The ID has the form NAME@HOST[,HOST…]: the resource's name and the hosts that it \
             runs on, such as k8s@10.0.1.10,10.0.1.11,10.0.1.12.",
        )
        .into());
    };
    let owner = format!("{kind}/{name}");
    let nodes: BTreeMap<String, NodeConfig> = list
        .iter()
        .enumerate()
        .map(|(index, host)| {
            (format!("h{index}"), NodeConfig { host: host.clone(), ..NodeConfig::default() })
        })
        .collect();
    let hosts = Hosts::new(context, &nodes)?;
    let request =
        |_: &_| ObserveRequest { owners: vec![owner.clone()], ..ObserveRequest::default() };
    let (facts, failures) = observe_hosts(&hosts, &owner, OBSERVE_TIMEOUT, request).await;
    if let Some(error) = failures.first() {
        return Err(error
            .diagnostic(format!("Cannot import {name}: a host could not be observed"))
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
            "This provider has not created a resource with that name on these hosts.",
        )
        .with_hint(
            "To list the resources on a host, run `sudo /opt/etcd-node/current/etcd-node status` \
             on it.",
        )
        .into());
    };
    if let Some((other, _)) = found.iter().find(|(other, _)| other != id) {
        return Err(Diagnostic::error(
            format!("The hosts have different resources named {name}"),
            format!(
                "One has the ID {id}, and another has the ID {other}. List only the hosts of the \
                 one to import."
            ),
        )
        .into());
    }
    let mut state = recorded(schema, id, manifest).ok_or_else(|| {
        Diagnostic::error(
            format!("Cannot import {owner}"),
            "This provider version cannot read the record on its hosts. If a newer version \
             created it, use that version.",
        )
    })?;
    // Without a generation, a copy of this state could later revert any update.
    let generation = StateAge::of(id, None, &Observed::of(facts)).current();
    Config::edit(&mut state, |state| state.common.generation = i64::from(generation).into());
    Ok(state)
}

/// An object's state according to its manifest on a host: the user's arguments and the generated
/// values.
pub(crate) fn recorded(schema: &Schema, id: &str, manifest: &str) -> Option<Value> {
    let manifest = serde_json::from_str::<serde_json::Value>(manifest).ok()?;
    let mut record: serde_json::Value = serde_json::from_str(manifest["record"].as_str()?).ok()?;
    make_printable(&mut record);
    let mut state = crate::stored::arguments(&record, &schema.block.ty()).ok()?;
    // Only the provider sets these, and a host must not choose the pinned keys or logins of others.
    Config::edit(&mut state, |state| {
        state.common.id = id.into();
        state.common.host_keys = Attr::Null;
        state.common.generation = Attr::Null;
        if let Some(handle) = state.cluster.known_mut() {
            handle.ssh = Attr::Null;
        }
    });
    reset_ssh_settings(&mut state);
    // Generated values are stored beside the record.
    if let Some(scope) = manifest[SCOPE.as_str()].as_str() {
        Config::edit(&mut state, |state| state.certificate_scope = scope.into());
    }
    Some(state)
}

/// Sanitizes the strings in a record that could control a terminal. The CLIs escape a single line,
/// but print several as they are. All other text must stay equal to the configuration's.
fn make_printable(record: &mut serde_json::Value) {
    let is_printed_raw = |text: &str| {
        let is_control = |letter: char| letter.is_control() && letter != '\t';
        text.contains('\n') && text.lines().any(|line| line.contains(is_control))
    };
    match record {
        serde_json::Value::String(text) if is_printed_raw(text) => *text = host::sanitize(text),
        serde_json::Value::Array(items) => items.iter_mut().for_each(make_printable),
        serde_json::Value::Object(members) => members.values_mut().for_each(make_printable),
        _ => {}
    }
}

/// Resets every node in a record, including the CA's nodes, to the provider's default SSH settings.
/// The record comes from an untrusted host, which could otherwise choose a host key or profile that
/// sends passwords to itself or to another machine.
pub(crate) fn reset_ssh_settings(value: &mut Value) {
    match value {
        Value::Dynamic(inner) => reset_ssh_settings(&mut inner.1),
        Value::List(values) => values.iter_mut().for_each(reset_ssh_settings),
        Value::Map(members) => {
            if members.contains_key(IssuerNode::HOST.as_str()) {
                for name in LOGIN {
                    if let Some(login) = members.get_mut(name.as_str()) {
                        *login = Value::Null;
                    }
                }
            }
            members.values_mut().for_each(reset_ssh_settings);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use model::Type;

    use super::*;

    #[test]
    fn a_record_cannot_choose_ssh_settings() {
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
        reset_ssh_settings(&mut state);
        let state = Config::of(&state);

        let expected = NodeConfig { host: "10.0.1.11".to_owned(), ..NodeConfig::default() };
        assert_eq!(state.common.nodes["1"], expected);
        let expected = IssuerNode { host: "10.0.1.11".into(), ..IssuerNode::default() };
        assert_eq!(state.issuer.or_default().nodes.to_vec(), [expected]);
    }

    #[test]
    fn a_record_cannot_choose_pins_logins_or_the_generation() {
        use planner::etcd_client_certificate::Config;
        let record = serde_json::json!({
            "name": "api", "generation": 99, "host_keys": {"2": "theirs"},
            "cluster": {"name": "k8s", "ssh": {"1": {"user": "root", "pinned_host_key": "theirs"}}},
        });
        let manifest = serde_json::json!({"record": record.to_string()}).to_string();
        let state = Config::of(&recorded(&Config::schema(), "1", &manifest).expect("a state"));
        let (common, cluster) = (state.common, state.cluster.or_default());
        assert_eq!([common.id, common.name, cluster.name], ["1", "api", "k8s"].map(Attr::from));
        assert!(common.host_keys.is_null() && common.generation.is_null() && cluster.ssh.is_null());
    }

    #[test]
    fn a_record_keeps_its_text_unless_that_could_control_a_terminal() {
        let kept = ["2027-01\n", "2027-01\r\n", "a\tb", "a\r"];
        let mut record = serde_json::json!({"kept": kept, "timeouts": {"create": "1m\n\u{1b}[2J"}});
        make_printable(&mut record);
        assert_eq!(record, serde_json::json!({"kept": kept, "timeouts": {"create": "1m / [2J"}}));
    }

    #[test]
    fn reads_name_and_hosts() {
        let id = |text: &str| split(&Import::Id(text.to_owned()));
        assert_eq!(id("k8s@a, b"), Some(("k8s".to_owned(), vec!["a".to_owned(), "b".to_owned()])));
        for bad in ["k8s", "k8s@", "@a", ""] {
            assert_eq!(id(bad), None, "{bad}");
        }
    }

    mod properties {
        use property::check_mutations;

        use super::*;

        #[test]
        fn an_import_id_and_its_identity_name_the_same_resource() {
            check_mutations(1000, &["k8s@10.0.1.10, db2.example,fd00::1"], |id| {
                let Some((name, hosts)) = split(&Import::Id(id.to_owned())) else {
                    return false;
                };
                assert!(!name.is_empty() && hosts.iter().all(|host| !host.is_empty()));
                let identity = Value::object([
                    (Identity::NAME.as_str(), Value::String(name.clone())),
                    (Identity::HOSTS.as_str(), Value::String(hosts.join(","))),
                ]);
                assert_eq!(split(&Import::Identity(identity)), Some((name, hosts)));
                true
            });
        }
    }
}
