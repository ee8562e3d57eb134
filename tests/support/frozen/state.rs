//! State fixtures: what a state file holds of one resource after a real apply.

use std::{fs, path::Path};

use base64::{Engine, engine::general_purpose::STANDARD};
use lab::Home;
use model::Value;
use serde_json::{Value as Json, json};
use tf_plugin::tfplugin5 as wire;

use crate::{
    Outcome,
    client::{self, Failure, Lifecycle, Plugin, Start, Trust},
};

/// A fixture for each managed resource in the state of `directory`.
pub(super) fn extract(directory: &Path) -> Result<Vec<Json>, Failure> {
    let state: Json = serde_json::from_slice(&fs::read(directory.join("terraform.tfstate"))?)?;
    let resources = state["resources"].as_array().into_iter().flatten();
    let fixture = |resource: &Json| {
        let instance = &resource["instances"][0];
        json!({
            "type": resource["type"],
            "schema_version": instance["schema_version"],
            "attributes": instance["attributes"],
            "private": instance["private"],
        })
    };
    let managed = resources.filter(|resource| resource["mode"] == "managed");
    Ok(managed.map(fixture).collect())
}

/// What the user wrote: the state without the attributes that only the provider sets.
pub fn configuration(lifecycle: &Lifecycle) -> Value {
    let mut config = lifecycle.stored.state.clone();
    for attribute in &lifecycle.block.attributes {
        if attribute.computed && !attribute.optional {
            config.set(&attribute.name, Value::Null);
        }
    }
    config
}

/// Whether a value is unchanged. Members that objects have gained since must be null.
fn is_preserved(found: &Json, frozen: &Json) -> bool {
    match (found.as_object(), frozen.as_object()) {
        (Some(found), Some(frozen)) => {
            frozen.keys().all(|name| found.contains_key(name))
                && found.iter().all(|(name, found)| match frozen.get(name) {
                    Some(frozen) => is_preserved(found, frozen),
                    None => found.is_null(),
                })
        }
        _ => found == frozen,
    }
}

/// The deleted attributes, each with the value that becomes a `client_admission`.
const MIGRATED: [(&str, bool, &str); 2] =
    [("password_only_clients", true, "password"), ("verify_client_name", false, "ca")];

/// Has the provider upgrade a fixture, and asserts that no attribute is lost.
pub async fn load(plugin: &Plugin, fixture: &Json) -> Result<Lifecycle, Failure> {
    let name = fixture["type"].as_str().ok_or("the fixture has no type")?;
    let version = fixture["schema_version"].as_i64().ok_or("the fixture has no version")?;
    let mut lifecycle = Lifecycle::new(plugin, name).await?;
    lifecycle.stored.state = lifecycle.upgrade_from(version, &fixture["attributes"]).await?;
    // Some resources have no private state.
    lifecycle.stored.private = STANDARD.decode(fixture["private"].as_str().unwrap_or_default())?;
    let upgraded = lifecycle.state_file();
    let attributes = fixture["attributes"].as_object();
    for (attribute, frozen) in attributes.ok_or("the fixture has no attributes")? {
        if let Some((_, set, admission)) = MIGRATED.iter().find(|(name, ..)| name == attribute) {
            assert!(frozen != set || upgraded["client_admission"] == *admission, "{attribute}");
            continue;
        }
        let found = upgraded.get(attribute);
        assert!(
            found.is_some_and(|found| is_preserved(found, frozen)),
            "{name}.{attribute} is lost: {found:?} instead of {frozen}"
        );
    }
    Ok(lifecycle)
}

/// Asserts that the provider understands the state and does not only carry it: a changed
/// configuration plans an update.
pub async fn check_update(lifecycle: &mut Lifecycle) -> Outcome {
    let name = lifecycle.type_name.clone();
    let (attribute, value) = match name.as_str() {
        "etcd_backup_key" => ("rotation_days", Value::integer(180)),
        "etcd_backup_schedule" => ("schedule", Value::string("30m")),
        "etcd_client_certificate" => ("key_mode", Value::string("0440")),
        "etcd_cluster" => ("snapshot_count", Value::integer(20_000)),
        "etcd_rbac" => ("enabled", Value::Bool(false)),
        "etcd_secrets_backup" => ("content_version", Value::string("next")),
        "etcd_signed_certificate" => ("renew_trigger", Value::string("next")),
        "etcd_snapshot" => ("triggers", Value::object([("run", Value::string("next"))])),
        "etcd_step_ca" => ("max_lifetime", Value::string("30000h")),
        "talos_artifact" => ("kernel_args", Value::strings(["a=b".to_owned()])),
        "talos_artifact_copy" => ("file_name", Value::string("other.iso")),
        _ => return Err(format!("add a sample change for {name}").into()),
    };
    let mut config = configuration(lifecycle);
    config.set(attribute, value);
    let planned = lifecycle.plan(&config).await?.state;
    let prior = &lifecycle.stored.state;
    let is_update = match name.as_str() {
        "etcd_backup_key" => planned != *prior && planned.get("arn") == prior.get("arn"),
        "etcd_secrets_backup" => planned.get("location").is_unknown(),
        "etcd_signed_certificate" => planned.get("certificate").is_unknown(),
        "etcd_snapshot" => planned.get("path").is_unknown(),
        _ => {
            let steps = planned.get("change_plan");
            !steps.as_list().unwrap_or_default().is_empty() && steps != prior.get("change_plan")
        }
    };
    assert!(is_update, "{name}: {planned:?}");
    Ok(())
}

/// Checks a fixture that this build has just written, with a provider that has no credentials.
pub(super) async fn check_fresh(fixture: &Json) -> Outcome {
    let start = Start::new(&crate::workdir::provider(&Home::open()?)?.binary, Trust::Mutual)?;
    let home = start.temporary().to_owned();
    let start = start.env("HOME", &home).without("SSH_AUTH_SOCK");
    let plugin = start.plugin().await?;
    let schema = plugin.schemas().await?.provider;
    let block = schema.and_then(|schema| schema.block);
    let block = block.ok_or("the provider has no schema")?;
    let config = client::configuration(&block, []);
    let request = wire::configure::Request {
        terraform_version: "1.13.0".to_owned(),
        config: Some(client::write(&config, &client::block_type(&block)?)),
        client_capabilities: None,
    };
    let answer = plugin.calls()?.configure(request).await?.into_inner();
    assert_eq!(client::errors(&answer.diagnostics), Vec::<String>::new());

    let mut lifecycle = load(&plugin, fixture).await?;
    let planned = lifecycle.plan(&configuration(&lifecycle)).await?.state;
    assert_eq!(planned, lifecycle.stored.state, "the same configuration plans nothing");
    check_update(&mut lifecycle).await?;
    plugin.shutdown().await?;
    Ok(())
}
