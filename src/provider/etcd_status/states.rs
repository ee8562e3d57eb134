//! Resources in a state file, as OpenTofu and Terraform write it.

use serde::Deserialize;
use tf_plugin::json;

use super::object::{Object, read};
use crate::recorded::schema;

/// Format of state files that both CLIs write.
const VERSION: u64 = 4;

/// Why a text is no state.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "it is encrypted. Let OpenTofu read it: `tofu state pull | terraform-provider-etcd status --state -`"
    )]
    Encrypted,
    #[error("it is not a state file of OpenTofu or Terraform")]
    Other(#[source] Option<serde_json::Error>),
    #[error("{address} in it cannot be read by this version of the provider")]
    Resource { address: String },
}

#[derive(Deserialize)]
struct State {
    #[serde(default)]
    version: u64,
    #[serde(default)]
    resources: Vec<Resource>,
    encrypted_data: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct Resource {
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
    /// Set while a replaced object is still there.
    deposed: Option<String>,
}

/// All resources on hosts in a state.
///
/// # Errors
/// [`Error`]: it is none, or one of them cannot be read.
pub(crate) fn objects_of_state(text: &[u8]) -> Result<Vec<Object>, Error> {
    let state: State = serde_json::from_slice(text).map_err(|error| Error::Other(Some(error)))?;
    if state.encrypted_data.is_some() {
        return Err(Error::Encrypted);
    }
    if state.version != VERSION {
        return Err(Error::Other(None));
    }
    let mut objects = Vec::new();
    for resource in state.resources.iter().filter(|one| one.mode == "managed") {
        let Some(schema) = schema(&resource.kind) else {
            continue;
        };
        let instances = resource.instances.iter();
        for instance in instances.filter(|one| one.deposed.is_none()) {
            let values = json::from_json(&instance.attributes, &schema.block.ty()).ok();
            let object = values.and_then(|values| read(&resource.kind, &values));
            let mut object = object.ok_or_else(|| Error::Resource {
                address: format!("{}.{}", resource.kind, resource.name),
            })?;
            crate::ssh::apply_stored_host_keys(&instance.attributes, &mut object.nodes);
            objects.push(object);
        }
    }
    Ok(objects)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn says_what_a_file_is_that_is_no_state() {
        let told = |text: &str| match objects_of_state(text.as_bytes()) {
            Ok(objects) => objects.len().to_string(),
            Err(error) => error.to_string(),
        };
        assert_eq!(told(r#"{"version":4,"resources":[]}"#), "0");
        assert!(told("resource {}").contains("not a state file"));
        assert!(told("{}").contains("not a state file"));
        assert!(told(r#"{"encrypted_data":"x","meta":{}}"#).contains("tofu state pull"));
    }

    #[test]
    fn finds_resources_on_hosts_and_leaves_the_others_alone() {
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
            objects_of_state(state.to_string().as_bytes())
        };
        let found = state(resource("etcd_step_ca", &ca)).expect("a state");
        assert_eq!(
            found[0].identity(),
            ("etcd_step_ca/main".to_owned(), "0123".to_owned())
        );
        assert_eq!(found[0].nodes["1"].host, "10.0.1.10");
        let others = state(resource("aws_instance", &ca)).expect("a state");
        assert!(others.is_empty());
        let broken = state(resource("etcd_step_ca", &json!({"name": "main"})));
        let why = broken.err().map(|error| error.to_string());
        assert!(why.is_some_and(|why| why.starts_with("etcd_step_ca.main")));
    }
}
