//! Backups that are encrypted with KMS, and clusters that have their own CA.

use std::{error::Error, fs};

use serde_json::{Value as Json, json};
use tests::Outcome;

use crate::{
    etcd::{RECIPIENT, without_hosts},
    tree::{Tree, copy},
    values::inputs,
};

/// Nothing listens there.
const KMS: &str = "https://127.0.0.1:2";

/// Adds the CA `config-ca` as the README does, for the cluster `config`.
pub(super) fn add_own_ca(tree: &Tree) -> Outcome {
    copy(&tree.live("etcd/ca"), &tree.live("etcd/config-ca"))?;
    tree.edit("etcd/config-ca/ca.hcl", "# port", "port")?;
    tree.edit("etcd/config/cluster.hcl", "locals {\n", "locals {\nca_unit = \"config-ca\"\n")
}

/// A tree with a bucket, and KMS keys for the clusters and the CA.
fn with_kms() -> Result<Tree, Box<dyn Error>> {
    let tree = without_hosts()?;
    tree.pretend("etcd/ca", &json!({"issuer": {"name": "main"}}))?;
    tree.share("backup.s3", json!({"bucket": "acme", "region": "eu-central-1"}))?;
    tree.share("backup.kms_key_id", "alias/clusters")?;
    tree.share("ca_backup.kms_key_id", "alias/ca")?;
    Ok(tree)
}

fn expect_refusal(tree: &Tree, unit: &str, error: &str) -> Outcome {
    let plan = tree.terragrunt(unit, &["plan", "-no-color"])?;
    assert_ne!(plan.code, 0, "{plan}");
    plan.expect_output(error);
    Ok(())
}

#[test]
fn kms_settings_reach_backups_restore_tests_and_restores() -> Outcome {
    let mut tree = with_kms()?;
    tree.share("backup.rehearsal", json!({}))?;
    let k8s = inputs(&tree, "etcd/k8s")?;
    for block in ["backup", "final_snapshot"] {
        assert_eq!(k8s[block]["kms_key_id"], "alias/clusters", "{k8s}");
        assert_eq!(k8s[block]["recipients"], Json::Null, "{k8s}");
    }
    // With instance roles, a restore test has no secret, and the provider would reject a version.
    assert!(k8s["backup"]["rehearsal"].is_object(), "{k8s}");
    assert_eq!(k8s["backup"]["secrets_version"], Json::Null, "{k8s}");

    tree.share("backup.rehearsal.kms_credentials.access_key_id", "TEST")?;
    let k8s = inputs(&tree, "etcd/k8s")?;
    let credentials = &k8s["backup"]["rehearsal"]["kms_credentials"];
    assert_eq!(credentials["access_key_id"], "TEST", "{k8s}");
    assert_eq!(k8s["backup"]["secrets_version"], 1, "{k8s}");

    tree.share("backup.kms_endpoint", KMS)?;
    tree.share("backup.kms_credentials.access_key_id", "HOSTS")?;
    tree.share("restore_kms.kms_credentials.access_key_id", "RESTORE")?;
    tree.set("ETCD_RESTORE_LOST", "true");
    for (unit, key) in [("etcd/events", "alias/clusters"), ("etcd/ca", "alias/ca")] {
        let found = inputs(&tree, unit)?;
        assert_eq!(found["backup"]["kms_key_id"], key, "{found}");
        assert_eq!(found["backup"]["secrets_version"], 1, "{found}");
        for (block, access_key) in [("backup", "HOSTS"), ("restore", "RESTORE")] {
            assert_eq!(found[block]["kms_endpoint"], KMS, "{found}");
            let credentials = &found[block]["kms_credentials"];
            assert_eq!(credentials["access_key_id"], access_key, "{found}");
        }
    }
    Ok(())
}

#[test]
fn kms_never_gets_the_credentials_of_a_bucket_outside_aws() -> Outcome {
    let tree = with_kms()?;
    tree.share("backup.s3.endpoint", "https://127.0.0.1:1")?;
    for unit in ["etcd/events", "etcd/ca"] {
        let found = inputs(&tree, unit)?;
        let instance_role = json!({});
        assert_eq!(found["backup"]["kms_credentials"], instance_role, "{found}");
    }
    expect_refusal(&tree, "etcd/k8s", "Give final_snapshot age recipients")
}

#[test]
fn conflicting_kms_settings_are_refused() -> Outcome {
    let tree = with_kms()?;
    tree.share("backup.recipients", [RECIPIENT])?;
    expect_refusal(&tree, "etcd/k8s", "one kind of encryption")?;
    tree.share("ca_backup.recipients", [RECIPIENT])?;
    expect_refusal(&tree, "etcd/ca", "one kind of encryption")?;
    tree.share("ca_backup.recipients", Json::Null)?;
    tree.share("backup.kms_key_id", "alias/ca")?;
    expect_refusal(&tree, "etcd/ca", "could decrypt the CA's keys")?;
    tree.share("backup.kms_key_id", Json::Null)?;
    tree.share("backup.s3", Json::Null)?;
    expect_refusal(&tree, "etcd/ca", "requires backup.s3.bucket")
}

#[test]
fn a_cluster_reads_and_waits_for_its_own_ca() -> Outcome {
    let tree = with_kms()?;
    add_own_ca(&tree)?;
    tree.edit(
        "etcd/config-ca/ca.hcl",
        "locals {\n",
        "locals {\nbackup = { kms_key_id = \"alias/own\" }\n",
    )?;
    tree.pretend("etcd/config-ca", &json!({"issuer": {"name": "config-ca"}}))?;
    let found = tree.json("etcd", &["find", "--json", "--dependencies"])?;
    let units = found.as_array().ok_or("a list")?;
    for (cluster, ca, name) in [("config", "config-ca", "config-ca"), ("k8s", "ca", "main")] {
        let unit = units.iter().find(|unit| unit["path"] == cluster);
        assert_eq!(unit.ok_or("a unit")?["dependencies"], json!([ca]));
        let settings = inputs(&tree, &format!("etcd/{cluster}"))?;
        assert_eq!(settings["issuer"]["name"], name, "{settings}");
    }
    for (unit, expected) in [
        ("etcd/ca", json!(["main", null, null, "alias/ca", "acme"])),
        ("etcd/config-ca", json!(["config-ca", "config-ca", 9001, "alias/own", "acme"])),
    ] {
        let ca = inputs(&tree, unit)?;
        let (key, bucket) = (&ca["backup"]["kms_key_id"], &ca["backup"]["s3"]["bucket"]);
        assert_eq!(json!([ca["name"], ca["instance"], ca["port"], key, bucket]), expected);
    }
    Ok(())
}

#[test]
fn a_cluster_is_planned_before_its_own_ca_exists() -> Outcome {
    let tree = without_hosts()?;
    add_own_ca(&tree)?;
    let nodes = r#"nodes = { 1 = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }"#;
    fs::write(
        tree.live("etcd/config/cluster.hcl"),
        format!(
            "locals {{\nca_unit = \"config-ca\"\nclient_port = 2579\npeer_port = 2580\n{nodes}\n\
             }}\n"
        ),
    )?;
    let plan = tree.terragrunt("etcd/config", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("mock-config-ca");
    Ok(())
}

#[test]
fn a_ca_that_is_misspelt_or_collides_is_refused() -> Outcome {
    const CA: &str = "etcd/config-ca/ca.hcl";
    const CLUSTER: &str = "etcd/config/cluster.hcl";
    let tree = without_hosts()?;
    add_own_ca(&tree)?;
    for (unit, settings, error) in [
        ("etcd/config-ca", "", "etcd/ca also uses port 9000"),
        ("etcd/k8s", "port = 2379", "etcd/config-ca also uses port"),
        ("etcd/config-ca", "port = 9001\nname = \"main\"", "etcd/ca has the same name"),
    ] {
        fs::write(tree.live(CA), format!("locals {{\n{settings}\n}}\n"))?;
        expect_refusal(&tree, unit, error)?;
    }
    tree.edit(CLUSTER, "ca_unit", "issuer = {}\nca_unit")?;
    expect_refusal(&tree, "etcd/config", "has both ca_unit and issuer")?;
    tree.edit(CLUSTER, "issuer = {}\n", "")?;
    tree.edit(CLUSTER, "config-ca", "confg-ca")?;
    expect_refusal(&tree, "etcd/config", "have a ca.hcl: ca, config-ca")
}

#[test]
fn the_recipients_of_a_ca_replace_the_shared_kms_key() -> Outcome {
    let tree = with_kms()?;
    add_own_ca(&tree)?;
    let own = format!("backup = {{ recipients = [\"{RECIPIENT}\"] }}\nport =");
    tree.edit("etcd/config-ca/ca.hcl", "port =", &own)?;
    let backup = &inputs(&tree, "etcd/config-ca")?["backup"];
    assert_eq!(backup["recipients"], json!([RECIPIENT]), "{backup}");
    assert_eq!(backup["kms_key_id"], Json::Null, "{backup}");
    assert_eq!(backup["s3"]["bucket"], "acme", "{backup}");
    Ok(())
}
