//! `tofu validate` knows no variable. It refuses every literal that each plan would refuse, and no
//! configuration that some values of the variables make valid.

use model::{Mode, Value};
use provider::EtcdProvider;
use serde_json::{Value as Json, json};
use tf_plugin::provider::Provider as _;

use super::places::{RECIPIENT, required};

/// `null` stands for an unknown value.
fn value(json: &Json) -> Value {
    match json {
        Json::Null => Value::unknown(),
        Json::Bool(flag) => Value::Bool(*flag),
        Json::Number(number) => Value::integer(number.as_i64().expect("an integer")),
        Json::String(text) => Value::string(text),
        Json::Array(all) => Value::List(all.iter().map(value).collect()),
        Json::Object(all) => Value::object(all.iter().map(|(name, one)| (name, value(one)))),
    }
}

/// The minimal configuration of a resource, with these arguments.
fn config(kind: &str, arguments: &Json) -> Json {
    let mut config = required(kind);
    for (name, argument) in arguments.as_object().expect("an object") {
        config[name] = argument.clone();
    }
    config
}

/// A copy for each value in `json`, in which that value is unknown.
fn with_one_unknown(json: &Json) -> Vec<Json> {
    let members: Vec<(String, &Json)> = match json {
        Json::Object(all) => all.iter().map(|(name, one)| (format!("/{name}"), one)).collect(),
        Json::Array(all) => (0..).zip(all).map(|(at, one)| (format!("/{at}"), one)).collect(),
        _ => Vec::new(),
    };
    let mut copies = Vec::new();
    for (pointer, member) in members {
        for changed in with_one_unknown(member).into_iter().chain([Json::Null]) {
            let mut copy = json.clone();
            *copy.pointer_mut(&pointer).expect("a member") = changed;
            copies.push(copy);
        }
    }
    copies
}

/// A copy for each argument or block that `config` lacks, in which that is unknown.
fn with_one_more(kind: &str, config: &Json) -> Vec<Json> {
    let resources = EtcdProvider::new().resources();
    let block = resources.iter().find(|one| one.type_name() == kind).expect(kind).schema().block;
    let arguments = block.attributes.iter().filter(|one| one.mode != Mode::Computed);
    let names = arguments.map(|one| one.name).chain(block.blocks.iter().map(|one| one.name));
    let with = |name: &str| {
        let mut copy = config.clone();
        copy[name] = Json::Null;
        copy
    };
    names.filter(|name| config.get(name).is_none()).map(with).collect()
}

async fn errors(kind: &str, config: &Json) -> Vec<String> {
    let resources = EtcdProvider::new().resources();
    let resource = resources.iter().find(|one| one.type_name() == kind).expect(kind);
    let found = resource.validate(&value(config)).await.errors();
    found.iter().map(|error| format!("{}: {}", error.path.dotted(), error.summary)).collect()
}

/// Valid arguments that depend on each other.
fn valid() -> Vec<(&'static str, Json)> {
    let s3 = json!({
        "bucket": "backups", "region": "eu-central-1", "server_side_encryption": "aws:kms",
        "sse_kms_key_id": "alias/a",
    });
    let permission = json!([{ "prefix": "/app/", "access": "read" }]);
    let old = json!(["https://192.0.2.1:2379"]);
    vec![
        ("etcd_cluster", json!({ "client_port": 2380, "peer_port": 2379 })),
        ("etcd_cluster", json!({ "metrics_port": 2381, "metrics_address": "node" })),
        ("etcd_cluster", json!({ "heartbeat_interval_ms": 100, "election_timeout_ms": 500 })),
        ("etcd_cluster", json!({ "heartbeat_interval_ms": 2000, "election_timeout_ms": 20000 })),
        ("etcd_cluster", json!({ "version": "3.7.5", "extra_options": { "max-learners": "2" } })),
        ("etcd_cluster", json!({ "take_over": true, "converge": "now" })),
        ("etcd_cluster", json!({ "client_admission": "password", "admin_user": "root" })),
        ("etcd_cluster", json!({ "http_gateway": true, "wal_dir": "/wal", "bin_dir": "/opt/a" })),
        (
            "etcd_cluster",
            json!({ "join_endpoints": old, "clients_moved": true, "restore": { "from": "a.db" } }),
        ),
        ("etcd_cluster", json!({ "final_snapshot": { "kms_key_id": "a", "s3": s3 } })),
        ("etcd_step_ca", json!({ "default_lifetime": "10m", "min_lifetime": "5m" })),
        ("etcd_step_ca", json!({ "default_lifetime": "30000h", "max_lifetime": "40000h" })),
        ("etcd_step_ca", json!({ "take_over_unit": "step-ca.service", "instance": "new" })),
        ("etcd_step_ca", json!({ "import_certificate_file": "/a", "import_key_file": "/b" })),
        ("etcd_client_certificate", json!({ "common_name": "k8s.client.etcd.internal" })),
        ("etcd_backup_schedule", json!({ "s3": s3, "recipients": [], "kms_key_id": "a" })),
        ("etcd_backup_schedule", json!({ "s3": s3, "point_in_time_recovery": { "days": 30 } })),
        ("etcd_backup_schedule", json!({ "retention": { "node": "2", "days": 2, "daily": 7 } })),
        ("etcd_snapshot", json!({ "s3": s3, "recipients": [RECIPIENT] })),
        (
            "etcd_rbac",
            json!({ "nodes": null, "roles": { "app": permission }, "users": { "app": ["app"] } }),
        ),
        ("talos_artifact", json!({ "image_format": "raw", "file_name": "a.raw" })),
        ("talos_artifact", json!({ "proxmox": [{ "storage": "local", "nodes": ["pve"] }] })),
        (
            "talos_artifact",
            json!({ "mode": "imager", "builder": { "host": "a" }, "local_file": "/a.iso" }),
        ),
        ("talos_artifact_copy", json!({ "file_name": "a.iso" })),
    ]
}

/// An invalid argument of each validation that a resource has.
fn invalid() -> Vec<(&'static str, Json)> {
    let each = |kind: &'static str, arguments: Json| {
        let arguments = arguments.as_object().cloned().expect("an object").into_iter();
        arguments.map(move |(name, argument)| (kind, json!({ name: argument })))
    };
    let nodes = json!({ "Node 1": { "host": null } });
    let all = [
        each(
            "etcd_cluster",
            json!({
                "name": "K 8", "version": "3.6", "client_port": 99999, "client_address": "::",
                "certificate_lifetime": "two years", "server_sans": [null, "a b"], "user": "root",
                "extra_options": { "max-wal": "1", "max-wals": null }, "data_dir": "var",
                "snapshot_count": -1, "nodes": nodes, "defragmentation_hour": 24,
                "final_snapshot": { "directory": null, "compression": "xz" },
            }),
        ),
        each(
            "etcd_step_ca",
            json!({ "name": "A b", "port": 0, "max_lifetime": "long", "parent_root": "/a.pem" }),
        ),
        each(
            "etcd_client_certificate",
            json!({
                "name": "A b", "key_mode": "0644", "user": "A b", "key_file": "a.key",
                "reload_unit": "haproxy",
            }),
        ),
        each(
            "etcd_backup_schedule",
            json!({
                "name": "A b", "compression": "xz", "directory": "srv", "retention": { "days": 0 },
                "s3": { "bucket": null, "prefix": "a b" },
                "point_in_time_recovery": { "days": 99 },
            }),
        ),
        each("etcd_step_ca", json!({ "may_issue": { "a": ["A b"], "b": null } })),
        each("etcd_backup_key", json!({ "decrypters": [null, "junk"] })),
        each("etcd_rbac", json!({ "roles": { "app": [{ "access": "all", "prefix": null }] } })),
        each("etcd_snapshot", json!({ "compression": "xz", "s3": { "bucket": "A" } })),
        each("etcd_rbac", json!({ "roles": { "app": [{ "access": "all", "prefix": "/" }] } })),
        each(
            "talos_artifact",
            json!({
                "talos_version": "new", "platform": "no-cloud", "image_format": "vhd",
                "kernel_args": [null, "a b"], "file_name": "a b.iso", "artifact_repository": "A b",
                "installer": { "repository": "A b" }, "kubernetes_version": "new",
                "proxmox": [{ "storage": "a b", "nodes": null }],
            }),
        ),
        each("talos_artifact_copy", json!({ "local_file": "/srv/", "file_name": "a b.iso" })),
    ];
    all.into_iter().flatten().collect()
}

#[tokio::test]
async fn an_unknown_value_causes_no_error() {
    let mut wrong = Vec::new();
    for (kind, arguments) in valid() {
        let known = config(kind, &arguments);
        let copies = [with_one_unknown(&known), with_one_more(kind, &known), vec![known]];
        for copy in copies.concat() {
            let found = errors(kind, &copy).await;
            wrong.extend(found.first().map(|error| format!("{error} for {kind} {copy}")));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[tokio::test]
async fn known_values_are_compared_with_each_other() {
    for (kind, arguments, expected) in [
        ("etcd_cluster", json!({ "nodes": null, "client_port": 2380 }), "Ports must differ"),
        ("etcd_step_ca", json!({ "nodes": null, "max_lifetime": "1h" }), "Inconsistent lifetimes"),
        ("etcd_step_ca", json!({ "nodes": { "2": { "host": null } } }), "No such node"),
    ] {
        let found = errors(kind, &config(kind, &arguments)).await;
        assert!(found.concat().contains(expected), "{arguments}: {found:?}");
    }
}

#[tokio::test]
async fn an_unknown_value_hides_no_error_in_another_argument() {
    let mut wrong = Vec::new();
    for (kind, argument) in invalid() {
        let known = config(kind, &argument);
        let (name, invalid) = argument.as_object().and_then(|one| one.iter().next()).expect("one");
        let copies = [with_one_unknown(&known), with_one_more(kind, &known), vec![known]];
        let copies = copies.concat().into_iter().filter(|copy| copy[name] == *invalid);
        for copy in copies {
            if !errors(kind, &copy).await.iter().any(|error| error.starts_with(name)) {
                wrong.push(format!("{name} in {kind} {copy}"));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}
