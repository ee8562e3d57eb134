//! Reads this provider's resources from a state file.

use model::json;
use serde::Deserialize;

use super::resource::Resource;
use crate::recorded::schema;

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
struct State {
    #[serde(default)]
    version: u64,
    #[serde(default)]
    resources: Vec<StateResource>,
    encrypted_data: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct StateResource {
    mode: String,
    #[serde(rename = "type")]
    kind: String,
    name: String,
    #[serde(default)]
    instances: Vec<Instance>,
}

#[derive(Deserialize)]
struct Instance {
    #[serde(default)]
    attributes: serde_json::Value,
    /// Set on an object that `create_before_destroy` has replaced but not yet destroyed.
    deposed: Option<String>,
}

/// Returns the clusters, CAs, backup schedules and client certificates in a state.
pub(crate) fn resources_in_state(text: &[u8]) -> Result<Vec<Resource>, Error> {
    let state: State =
        serde_json::from_slice(text).map_err(|error| Error::NotState(Some(error)))?;
    if state.encrypted_data.is_some() {
        return Err(Error::Encrypted);
    }
    if state.version != VERSION {
        return Err(Error::NotState(None));
    }
    let mut resources = Vec::new();
    for resource in state.resources.iter().filter(|one| one.mode == "managed") {
        let Some(schema) = schema(&resource.kind) else {
            continue;
        };
        let instances = resource.instances.iter();
        for instance in instances.filter(|one| one.deposed.is_none()) {
            let values = json::from_json(&instance.attributes, &schema.block.ty()).ok();
            let parsed = values.and_then(|values| Resource::read(&resource.kind, &values));
            let mut parsed = parsed.ok_or_else(|| Error::InvalidResource {
                address: format!("{}.{}", resource.kind, resource.name),
            })?;
            crate::config::ssh::apply_stored_host_keys(&instance.attributes, &mut parsed.nodes);
            resources.push(parsed);
        }
    }
    Ok(resources)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rejects_encrypted_states_and_other_files() {
        let outcome = |text: &str| match resources_in_state(text.as_bytes()) {
            Ok(resources) => resources.len().to_string(),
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
        assert_eq!(found[0].identity(), ("etcd_step_ca/main".to_owned(), "0123".to_owned()));
        assert_eq!(found[0].nodes["1"].host, "10.0.1.10");
        let others = state(resource("aws_instance", &ca)).expect("a state");
        assert!(others.is_empty());
        let broken = state(resource("etcd_step_ca", &json!({"name": "main"})));
        let message = broken.err().map(|error| error.to_string());
        assert!(message.is_some_and(|message| message.starts_with("etcd_step_ca.main")));
    }
}
