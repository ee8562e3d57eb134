//! Reads this provider's resources from a state file.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use model::{Diagnostics, Model as _, json};
use planner::etcd_rbac;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::resource::{ProviderLogin, Resource, Scope};
use crate::{config::ssh::StoredLogin, recorded::schema};

/// The state format version of both OpenTofu and Terraform.
const VERSION: u64 = 4;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "the state is encrypted. Decrypt it with OpenTofu: tofu state pull | \
         terraform-provider-etcd status --state -"
    )]
    Encrypted,
    #[error("the content is not an OpenTofu or Terraform state")]
    NotState(#[source] Option<serde_json::Error>),
    #[error(
        "{address} cannot be read by this provider version. Use the version that wrote the state"
    )]
    InvalidResource { address: String },
}

#[derive(Deserialize)]
struct State<'a> {
    #[serde(default)]
    version: u64,
    #[serde(default, borrow)]
    resources: Vec<StateResource<'a>>,
    encrypted_data: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct StateResource<'a> {
    mode: String,
    #[serde(rename = "type")]
    kind: String,
    name: String,
    /// The provider block, with its alias.
    #[serde(default)]
    provider: String,
    /// Not parsed yet, because most of a large state belongs to other providers.
    #[serde(borrow)]
    instances: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Instance {
    #[serde(default)]
    attributes: serde_json::Value,
    /// In Base64.
    private: Option<String>,
    /// Set on an object that `create_before_destroy` has replaced but not yet destroyed.
    deposed: Option<String>,
}

/// Returns the clusters, CAs, backup schedules, client certificates and users in a state.
pub(crate) fn resources_in_state(text: &[u8]) -> Result<Scope, Error> {
    let state: State<'_> =
        serde_json::from_slice(text).map_err(|error| Error::NotState(Some(error)))?;
    if state.encrypted_data.is_some() {
        return Err(Error::Encrypted);
    }
    if state.version != VERSION {
        return Err(Error::NotState(None));
    }
    let mut scope = Scope::default();
    let mut logins: BTreeMap<&str, ProviderLogin> = BTreeMap::new();
    for resource in state.resources.iter().filter(|one| one.mode == "managed") {
        let invalid =
            || Error::InvalidResource { address: format!("{}.{}", resource.kind, resource.name) };
        let schema = schema(&resource.kind);
        if schema.is_none() && resource.kind != "etcd_rbac" {
            continue;
        }
        let instances: Vec<Instance> =
            serde_json::from_str(resource.instances.map_or("[]", RawValue::get))
                .map_err(|_| invalid())?;
        for Instance { attributes, private, .. } in
            instances.iter().filter(|one| one.deposed.is_none())
        {
            let Some(schema) = &schema else {
                scope.users.extend([users(attributes).ok_or_else(invalid)?]);
                continue;
            };
            let values =
                crate::stored::arguments(attributes, &schema.block.ty()).map_err(|_| invalid())?;
            let mut parsed = Resource::read(&resource.kind, &values).ok_or_else(invalid)?;
            crate::config::ssh::apply_stored_host_keys(attributes, &mut parsed.nodes);
            let private = private.as_ref().and_then(|text| BASE64_STANDARD.decode(text).ok());
            let login = logins.entry(&resource.provider).or_default();
            login.add(&parsed, private.and_then(StoredLogin::load));
            scope.resources.push(parsed);
        }
    }
    scope.logins = logins.into_values().collect();
    Ok(scope)
}

/// An `etcd_rbac`, with the ID of its cluster.
fn users(attributes: &serde_json::Value) -> Option<(String, etcd_rbac::Desired)> {
    let values = json::from_json(attributes, &etcd_rbac::Config::block().ty()).ok()?;
    let config = etcd_rbac::Config::of(&values);
    Some((
        config.cluster_id().or_default(),
        etcd_rbac::Desired::read(&config, &mut Diagnostics::new())?,
    ))
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use formats::digest::sha256;
    use planner::name::NodeKey;
    use prost::Message as _;
    use serde_json::json;

    use super::*;
    use crate::etcd_status::Depth;

    #[test]
    fn rejects_encrypted_states_and_other_files() {
        let outcome = |text: &str| match resources_in_state(text.as_bytes()) {
            Ok(found) => found.resources.len().to_string(),
            Err(error) => error.to_string(),
        };
        assert_eq!(outcome(r#"{"version":4,"resources":[]}"#), "0");
        assert!(outcome("resource {}").contains("not an OpenTofu or Terraform state"));
        assert!(outcome("{}").contains("not an OpenTofu or Terraform state"));
        assert!(outcome(r#"{"encrypted_data":"x","meta":{}}"#).contains("tofu state pull"));
    }

    #[test]
    fn reads_own_managed_resources_and_skips_others() {
        let nodes = json!({
            "type": ["object", {"1": ["object", {"host": "string"}]}],
            "value": {"1": {"host": "10.0.1.10"}},
        });
        let ca = json!({"id": "0123", "name": "main", "nodes": nodes, "active_node": "1"});
        let resource = |kind: &str, attributes: &serde_json::Value| {
            json!({
                "mode": "managed", "type": kind, "name": "main",
                "instances": [{"schema_version": 0, "attributes": attributes}],
            })
        };
        let state = |resource: serde_json::Value| {
            let other = json!({"mode": "data", "type": "etcd_backups", "name": "x"});
            let state = json!({"version": 4, "resources": [other, resource]});
            resources_in_state(state.to_string().as_bytes())
        };
        let found = state(resource("etcd_step_ca", &ca)).expect("a state");
        assert_eq!(
            found.resources[0].identity(),
            ("etcd_step_ca/main".to_owned(), "0123".to_owned())
        );
        assert_eq!(found.resources[0].nodes["1"].host, "10.0.1.10");
        let others = state(resource("aws_instance", &ca)).expect("a state");
        assert!(others.resources.is_empty());
        let broken = state(resource("etcd_step_ca", &json!({"name": "main"})));
        let message = broken.err().map(|error| error.to_string());
        assert!(message.is_some_and(|message| message.starts_with("etcd_step_ca.main")));
    }

    /// The read-only login replays the request that the last apply recorded on the host. Any other
    /// request is drift after an upgrade of the provider, even if only its order differs.
    #[test]
    fn a_refresh_requests_the_facts_that_hosts_have_recorded() {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/fixtures/state");
        let digest = |resource_type: &str| {
            let text = fs::read(fixtures.join(format!("{resource_type}-0.6.0.json")));
            let instance: serde_json::Value =
                serde_json::from_slice(&text.expect("a fixture")).expect("JSON");
            let resource = json!({
                "mode": "managed", "type": resource_type, "name": "frozen", "instances": [instance],
            });
            let state = json!({"version": 4, "resources": [resource]}).to_string();
            let scope = resources_in_state(state.as_bytes()).expect("a state");
            let key = NodeKey::parse("1").expect("a key");
            let request = scope.resources[0].request(&key, Depth::Status);
            sha256(&request.encode_to_vec())[..16].to_owned()
        };
        let types =
            ["etcd_cluster", "etcd_step_ca", "etcd_backup_schedule", "etcd_client_certificate"];
        assert_eq!(
            types.map(digest),
            ["e3b41f14f9885d97", "dd10e73b4c582bd6", "0a5e7623345cdbff", "79bff6cf713f18b2"]
        );
    }
}
