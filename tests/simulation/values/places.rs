//! Every string argument in the schemas, each in a minimal configuration.

use std::sync::Arc;

use model::{Block, Diagnostics, Mode, Type, Value};
use provider::EtcdProvider;
use serde_json::{Value as Json, json};
use tf_plugin::provider::{Action, Change, DataSource, ListResource, Provider as _, Resource};

pub(super) const RECIPIENT: &str = "age1l3ha65rtfc0a6t5uqal004qnj7mgzg22vg52kfdx02suvpn7wfdqqdygua";
/// The argument that is filled in with the value.
const HERE: &str = "@";

#[derive(Clone)]
enum Owner {
    Provider,
    Resource(Arc<dyn Resource>),
    DataSource(Arc<dyn DataSource>),
    List(Arc<dyn ListResource>),
    Action(Arc<dyn Action>),
}

pub(super) struct Place {
    pub(super) path: String,
    owner: Owner,
    config: Json,
}

/// What a block or an object needs besides the argument. `null` stands for an unknown value.
pub(super) fn required(name: &str) -> Json {
    let nodes = json!({ "1": { "host": "192.0.2.10" } });
    match name {
        "etcd_cluster" => json!({ "name": "k8s", "nodes": nodes, "issuer": required("issuer") }),
        "etcd_step_ca" => json!({ "name": "main", "nodes": nodes, "active_node": "1" }),
        "etcd_snapshot" | "etcd_backup_schedule" => json!({
            "name": "daily", "cluster": null, "recipients": [RECIPIENT], "directory": "/srv",
        }),
        "etcd_client_certificate" => json!({ "name": "app", "cluster": null, "nodes": nodes }),
        "etcd_rbac" | "etcd_signed_certificate" => json!({ "cluster": null, "csr": null }),
        "etcd_backup_key" => json!({ "alias": "etcd", "decrypters": ["arn:aws:iam::1:role/ci"] }),
        "etcd_secrets_backup" => json!({
            "name": "luna", "recipients": [RECIPIENT], "content_version": "1", "s3": required("s3"),
        }),
        "talos_artifact" => json!({ "talos_version": "1.11.5" }),
        "talos_artifact_copy" => json!({ "source": required("source"), "local_file": "/a.iso" }),
        "source" => json!({
            "url": "https://a.example/a.iso", "sha256": "ab".repeat(32), "format": "iso",
            "artifact_id": "ab".repeat(32), "file_name": "a.iso", "talos_version": "v1.11.5",
            "platform": "nocloud", "architecture": "amd64",
        }),
        "issuer" => json!({
            "name": "corp", "urls": ["https://ca.example"], "root_fingerprint": "ab".repeat(32),
            "provisioner": "admin", "nodes": [],
        }),
        "nodes" => json!({ "host": "etcd-1.example", "address": "192.0.2.10" }),
        "s3" => json!({ "bucket": "backups", "region": "eu-central-1" }),
        "final_snapshot" => json!({ "recipients": [RECIPIENT], "directory": "/srv" }),
        "restore" => json!({ "from": "latest" }),
        "bastion" | "jump_host" => json!({ "host": "a.example" }),
        "ssh_profile" => json!({ "name": "a" }),
        "user" => json!({ "password_version": "1" }),
        "proxmox" | "factory" => {
            json!({ "endpoint": "https://pve", "username": "root@pam", "password": "s3cret" })
        }
        _ => json!({}),
    }
}

/// The type of a block without its computed attributes.
fn arguments(block: &Block) -> Type {
    let mut block = block.clone();
    block.attributes.retain(|attribute| attribute.mode != Mode::Computed);
    block.ty()
}

/// The path of each string in a type, and a value that sets it.
fn strings(name: &str, ty: &Type) -> Vec<(String, Json)> {
    let inside = |inner: &Type, wrap: &dyn Fn(Json) -> Json| {
        strings(name, inner).into_iter().map(|(path, value)| (path, wrap(value))).collect()
    };
    let key = match name {
        "extra_options" => "corrupt-check-time",
        "release_sha256" => "amd64",
        _ => "1",
    };
    match ty {
        Type::List(inner) | Type::Set(inner) => inside(inner, &|value| json!([value])),
        Type::Map(inner) => inside(inner, &|value| json!({ key: value })),
        Type::Object(object) => {
            let mut found = Vec::new();
            for (member, ty) in &object.members {
                for (path, value) in strings(member, ty) {
                    let mut whole = required(name);
                    whole[member] = value;
                    found.push((format!("{name}.{path}"), whole));
                }
            }
            found
        }
        // The schema does not describe the members of `nodes`.
        Type::Dynamic if name == "nodes" => {
            let [host, address, advertise] =
                ["host", "address", "advertise"].map(|name| (name, Type::String));
            let members = [host, address, advertise, ("server_sans", Type::list(Type::String))];
            strings(name, &Type::map(Type::object(members)))
        }
        Type::String | Type::Dynamic | Type::Tuple(_) => vec![(name.to_owned(), HERE.into())],
        Type::Number | Type::Bool => Vec::new(),
    }
}

fn literal(json: &Json, text: &str) -> Value {
    match json {
        Json::String(own) => Value::string(if own == HERE { text } else { own }),
        Json::Array(all) => Value::List(all.iter().map(|one| literal(one, text)).collect()),
        Json::Object(all) => {
            Value::object(all.iter().map(|(name, one)| (name, literal(one, text))))
        }
        _ => Value::unknown(),
    }
}

impl Place {
    pub(super) fn all() -> Vec<Self> {
        let provider = EtcdProvider::new();
        let mut owners = vec![("provider", provider.schema(), Owner::Provider)];
        for one in provider.resources() {
            owners.push((one.type_name(), one.schema(), Owner::Resource(one)));
        }
        for one in [provider.data_sources(), provider.ephemeral_resources()].concat() {
            owners.push((one.type_name(), one.schema(), Owner::DataSource(one)));
        }
        for one in provider.list_resources() {
            owners.push((one.type_name(), one.schema(), Owner::List(one)));
        }
        for one in provider.actions() {
            owners.push((one.type_name(), one.schema(), Owner::Action(one)));
        }
        let mut places = Vec::new();
        for (name, schema, owner) in owners {
            let found = strings(name, &arguments(&schema.block)).into_iter();
            places.extend(found.map(|(path, config)| Self { path, owner: owner.clone(), config }));
        }
        places
    }

    pub(super) fn is_in_writer(&self) -> bool {
        matches!(self.owner, Owner::Resource(_) | Owner::Action(_))
    }

    /// What a run reports that changes the value from `prior`, or else creates the resource. The
    /// provider is not configured, so it contacts nothing.
    pub(super) async fn report(&self, prior: Option<&str>, text: &str) -> Diagnostics {
        let config = literal(&self.config, text);
        match &self.owner {
            Owner::Provider => EtcdProvider::new().validate(&config).await,
            Owner::DataSource(source) => source.validate(&config).await,
            Owner::List(list) => list.validate(&config).await,
            Owner::Action(action) => action.validate(&config).await,
            Owner::Resource(resource) => {
                let mut diagnostics = resource.validate(&config).await;
                let prior = prior.map_or(Value::Null, |prior| literal(&self.config, prior));
                let (planned, private) = (config.clone(), Vec::new());
                let change = Change { prior, planned, config, private, identity: Value::Null };
                diagnostics.extend(resource.plan(change).await.diagnostics);
                diagnostics
            }
        }
    }
}
