//! Each kind of value means the same in every attribute, however people and their tools write it.

use model::{Problems, Value};
use provider::EtcdProvider;
use serde_json::{Value as Json, json};
use tf_plugin::provider::Provider as _;

const RECIPIENT: &str = "age1l3ha65rtfc0a6t5uqal004qnj7mgzg22vg52kfdx02suvpn7wfdqqdygua";

/// An argument that is filled in with the value.
const HERE: &str = "@";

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

/// The diagnostics of a configuration as one text. `null` stands for an unknown value.
async fn validate(kind: &str, arguments: &Json, text: &str) -> String {
    let issuer = json!({
        "name": "corp", "urls": ["https://ca.example"], "root_fingerprint": "ab".repeat(32),
        "provisioner": "admin", "nodes": [],
    });
    let nodes = json!({ "1": { "host": "192.0.2.10" } });
    let mut body = match kind {
        "etcd_cluster" => json!({ "name": "k8s", "nodes": nodes, "issuer": issuer }),
        "etcd_step_ca" => json!({ "name": "main", "nodes": nodes, "active_node": "1" }),
        "etcd_snapshot" => {
            json!({ "cluster": null, "recipients": [RECIPIENT], "directory": "/srv" })
        }
        "etcd_rbac" => json!({ "cluster": null }),
        _ => json!({}),
    };
    body.as_object_mut().expect("a block").extend(arguments.as_object().expect("a block").clone());
    let (provider, config) = (EtcdProvider::new(), literal(&body, text));
    let problems: Problems = match provider.resources().iter().find(|one| one.type_name() == kind) {
        Some(resource) => resource.validate(&config).await,
        None => provider.validate(&config).await,
    };
    problems
        .iter()
        .map(|found| format!("{}: {}\n", found.summary, found.detail()))
        .collect::<Vec<_>>()
        .concat()
}

/// Each variant is a text, and a part of its diagnostic. Without one, it must give what `clean`
/// gives.
async fn expect(places: &[(&str, Json)], clean: &str, variants: &[(&str, &str)]) {
    for (kind, arguments) in places {
        let usual = validate(kind, arguments, clean).await;
        assert!(!usual.contains("Invalid"), "{kind} {arguments}: {usual}");
        for (text, part) in variants {
            let found = validate(kind, arguments, text).await;
            let is_right = if part.is_empty() { found == usual } else { found.contains(part) };
            assert!(is_right, "{text:?} in {kind} {arguments}: {found}");
        }
    }
}

#[tokio::test]
async fn hosts() {
    let node = |name: &str| {
        let mut node = json!({ "host": "etcd-1.example", "address": "192.0.2.10" });
        node[name] = HERE.into();
        json!({ "nodes": { "1": node } })
    };
    let mut places = vec![("etcd_cluster", json!({ "nodes": { "1": { "host": HERE } } }))];
    for kind in ["etcd_cluster", "etcd_step_ca"] {
        places.extend(["host", "address", "advertise"].map(|name| (kind, node(name))));
    }
    places.push((
        "etcd_cluster",
        json!({ "nodes": { "1": { "host": "192.0.2.11", "server_sans": [HERE] } } }),
    ));
    expect(&places, "192.0.2.10", &[("192.0.2.300", "0 to 255"), ("a.example.", "final dot")])
        .await;
    places.push(("provider", json!({ "ssh": { "bastion": { "host": HERE } } })));
    let variants = [
        ("192.0.2.10\n", ""),
        ("\u{feff}192.0.2.10\r\n", ""),
        (" 192.0.2.10 ", ""),
        ("[2001:db8::10]", ""),
        ("root@192.0.2.10", "Write \"192.0.2.10\", without the user."),
        ("192.0.2.10:22", "Write \"192.0.2.10\", without the port."),
        ("[2001:db8::10]:22", "Write \"2001:db8::10\", without the port."),
        ("192.0.2.10/24", "Write \"192.0.2.10\", without the prefix length."),
        ("ssh://root@a.example:22", "Write \"a.example\", without the scheme"),
    ];
    expect(&places, "192.0.2.10", &variants).await;
}

#[tokio::test]
async fn durations() {
    let places = [
        ("etcd_cluster", json!({ "certificate_lifetime": HERE })),
        ("etcd_cluster", json!({ "timeouts": { "update": HERE } })),
        ("etcd_cluster", json!({ "auto_compaction_retention": HERE })),
        ("etcd_cluster", json!({ "extra_options": { "corrupt-check-time": HERE } })),
        ("etcd_step_ca", json!({ "default_lifetime": HERE })),
        ("provider", json!({ "ssh": { "connect_timeout": HERE } })),
    ];
    let variants = [
        ("365d", "Write \"8760h\""),
        ("1.5h", "Write \"1h30m\""),
        ("1h 30min", "Write \"1h30m\""),
        ("2 Weeks", "Write \"336h\""),
        ("24h\n", "Write \"24h\""),
    ];
    expect(&places, "24h", &variants).await;
}

#[tokio::test]
async fn paths() {
    let names = ["data_dir", "wal_dir", "bin_dir", "config_dir", "certificate_dir"];
    let places = names.map(|name| ("etcd_cluster", json!({ name: HERE })));
    let variants =
        ["/srv/etcd/", "/srv//etcd", "/srv/etcd\n"].map(|text| (text, "Write \"/srv/etcd\"."));
    expect(&places, "/srv/etcd", &variants).await;
}

#[tokio::test]
async fn buckets_and_recipients() {
    let s3 = json!({ "s3": { "bucket": HERE, "region": "eu-central-1" } });
    let variants = [
        ("backups\n", ""),
        ("s3://backups", "Write bucket = \"backups\"."),
        ("arn:aws:s3:::backups", "Write bucket = \"backups\"."),
        ("s3://backups/prod/", "Write bucket = \"backups\" and prefix = \"prod\"."),
    ];
    let mut block = s3.clone();
    block["recipients"] = json!([RECIPIENT]);
    let places = [("etcd_snapshot", s3), ("etcd_cluster", json!({ "final_snapshot": block }))];
    expect(&places, "backups", &variants).await;

    let block = json!({ "recipients": [HERE], "directory": "/srv" });
    let places =
        [("etcd_snapshot", block.clone()), ("etcd_cluster", json!({ "final_snapshot": block }))];
    let (printed, saved) =
        (format!("Public key: {RECIPIENT}\n"), format!("\u{feff}# ops\r\n{RECIPIENT}\r\n"));
    let variants = [
        (&*printed, ""),
        (&*saved, ""),
        ("# only a comment", "not an age recipient"),
        ("# created today\nAGE-SECRET-KEY-1ABC\n", "is a secret key"),
    ];
    expect(&places, RECIPIENT, &variants).await;
}

#[tokio::test]
async fn passwords() {
    let places = [
        ("etcd_rbac", json!({ "user": { "app": { "password": HERE, "password_version": "1" } } })),
        ("provider", json!({ "ssh": { "password": HERE } })),
        ("provider", json!({ "ssh": { "passphrase": HERE } })),
        ("provider", json!({ "ssh": { "bastion": { "host": "a.example", "password": HERE } } })),
        (
            "provider",
            json!({
                "proxmox": { "endpoint": "https://pve", "username": "root@pam", "password": HERE }
            }),
        ),
    ];
    expect(&places, "s3cret", &[("s3cret\n", "line break"), ("s3cret\r\n", "line break")]).await;
    let sudo = [("provider", json!({ "ssh": { "sudo_password": HERE } }))];
    expect(&sudo, "s3cret", &[("s3cret\r\n", ""), ("s3cret\nmore", "line break")]).await;
}
