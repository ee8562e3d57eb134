//! Backup settings that are refused or warned about without contacting a host.

use model::Value;
use tests::{
    Outcome,
    client::{Failure, Lifecycle, Plugin, configuration, errors},
};

use crate::{
    plan::as_if_applied,
    provider::{cluster, running},
};

/// The example recipient of age's README.
const RECIPIENT: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

fn recipients() -> (&'static str, Value) {
    ("recipients", Value::strings([RECIPIENT.to_owned()]))
}

fn block<const N: usize>(lifecycle: &Lifecycle, name: &str, members: [(&str, Value); N]) -> Value {
    let mut blocks = lifecycle.block.block_types.iter();
    let nested = blocks.find(|nested| nested.type_name == name);
    let schema = nested.and_then(|nested| nested.block.as_ref());
    configuration(schema.expect("the schema has this block"), members)
}

/// A schedule for a cluster that the same apply creates.
async fn schedule(plugin: &Plugin) -> Result<(Lifecycle, Value), Failure> {
    let lifecycle = Lifecycle::new(plugin, "etcd_backup_schedule").await?;
    let config = lifecycle.config([
        ("name", Value::string("k8s")),
        ("cluster", Value::unknown()),
        ("directory", Value::string("/srv/backups")),
        recipients(),
    ]);
    Ok((lifecycle, config))
}

async fn plan_errors(lifecycle: &mut Lifecycle, config: &Value) -> Result<String, Failure> {
    Ok(errors(&lifecycle.request_plan(config).await?.diagnostics).join("\n"))
}

#[tokio::test]
async fn cron_syntax_is_refused_before_the_cluster_exists() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = schedule(&plugin).await?;
    assert_eq!(plan_errors(&mut lifecycle, &config).await?, "");
    config.set("schedule", Value::string("0 3 * * *"));
    let rehearsal = [("node", Value::string("1")), ("schedule", Value::string("30 4 * * 0"))];
    config.set("rehearsal", block(&lifecycle, "rehearsal", rehearsal));
    let refused = plan_errors(&mut lifecycle, &config).await?;
    for expected in [".schedule: Invalid schedule", "\"*-*-* 03:00\"", "\"Sun *-*-* 04:30\""] {
        assert!(refused.contains(expected), "{expected} in {refused}");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn secrets_version_without_secrets_is_refused() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = schedule(&plugin).await?;
    config.set("secrets_version", Value::integer(1));
    let refused = plan_errors(&mut lifecycle, &config).await?;
    assert!(refused.starts_with(".secrets_version: "), "{refused}");
    for url in [Value::string("http://127.0.0.1/ping"), Value::unknown()] {
        config.set("ping", block(&lifecycle, "ping", [("success_url", url)]));
        assert_eq!(plan_errors(&mut lifecycle, &config).await?, "");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_rehearsal_that_cannot_decrypt_is_refused() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = schedule(&plugin).await?;
    for (identity, expected) in [
        (Value::Null, "rehearsal.identity is not set"),
        (Value::string(RECIPIENT), "line 1 is a recipient"),
    ] {
        let version = identity.as_str().map_or(Value::Null, |_| Value::integer(1));
        config.set("secrets_version", version);
        let rehearsal = [("node", Value::string("1")), ("identity", identity)];
        config.set("rehearsal", block(&lifecycle, "rehearsal", rehearsal));
        let refused = plan_errors(&mut lifecycle, &config).await?;
        assert!(refused.contains(expected), "{expected} in {refused}");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_plan_without_secrets_names_them_in_a_warning() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = schedule(&plugin).await?;
    config.set("recipients", Value::Null);
    config.set("secrets_version", Value::integer(1));
    let s3 = [("bucket", "acme"), ("region", "eu-central-1"), ("access_key_id", "ops")];
    config.set("s3", block(&lifecycle, "s3", s3.map(|(name, text)| (name, Value::string(text)))));
    for name in ["passphrase", "proxy"] {
        config.set(name, block(&lifecycle, name, []));
    }
    assert_eq!(errors(&lifecycle.validate(&config).await?), [""; 0]);
    let found = lifecycle.request_plan(&config).await?.diagnostics;
    assert_eq!(errors(&found), [""; 0]);
    let cause = "s3.secret_access_key, passphrase.value, proxy.url are not set";
    assert!(found.iter().any(|warning| warning.detail.contains(cause)), "{found:?}");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_weak_passphrase_is_refused() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = schedule(&plugin).await?;
    config.set("recipients", Value::Null);
    config.set("secrets_version", Value::integer(1));
    for (value, expected) in [
        (Value::string("hunter2"), "shorter than 16 characters"),
        (Value::string("hunter2 hunter2 hunter2\n"), "trimspace()"),
    ] {
        config.set("passphrase", block(&lifecycle, "passphrase", [("value", value)]));
        let refused = plan_errors(&mut lifecycle, &config).await?;
        assert!(refused.contains(expected), "{expected} in {refused}");
        assert!(!refused.contains("hunter2"), "{refused}");
    }
    let value = [("value", Value::string("correct horse battery staple"))];
    config.set("passphrase", block(&lifecycle, "passphrase", value));
    assert_eq!(plan_errors(&mut lifecycle, &config).await?, "");
    config.set("secrets_version", Value::Null);
    let refused = plan_errors(&mut lifecycle, &config).await?;
    assert!(refused.contains("Missing secrets_version"), "{refused}");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_cluster_is_not_destroyed_with_its_only_snapshot_in_a_cache() -> Outcome {
    let plugin = running().await?;
    let directory = "/srv/live/.terragrunt-cache/a/b/snapshots";
    let place = || [("directory", Value::string(directory)), recipients()];
    let (mut lifecycle, mut config) = cluster(&plugin).await?;
    config.set("deletion_protection", Value::Bool(false));
    config.set("final_snapshot", block(&lifecycle, "final_snapshot", place()));
    let mut snapshot = Lifecycle::new(&plugin, "etcd_snapshot").await?;
    let mut snapshot_config = snapshot.config(place());
    snapshot_config.set("cluster", Value::unknown());
    for found in [lifecycle.validate(&config).await?, snapshot.validate(&snapshot_config).await?] {
        assert!(errors(&found).concat().contains(directory), "{found:?}");
    }
    // A state of an earlier release may have it.
    let in_cache = config.get("final_snapshot").clone();
    config.set("final_snapshot", Value::Null);
    lifecycle.stored.state = as_if_applied(&lifecycle.plan(&config).await?.state);
    lifecycle.stored.state.set("final_snapshot", in_cache);
    let refused = plan_errors(&mut lifecycle, &Value::Null).await?;
    assert!(refused.contains("Terragrunt's cache"), "{refused}");
    plugin.shutdown().await?;
    Ok(())
}
