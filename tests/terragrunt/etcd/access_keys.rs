//! Clusters and CAs that have their own access keys for the bucket.

use std::{error::Error, fs};

use serde_json::{Value as Json, json};
use tests::{Outcome, page::code};

use crate::{
    etcd::{README, with_shared_keys},
    tree::Tree,
    values::inputs,
};

/// Gives `k8s` and the CA the keys of the README.
fn add_own_keys(tree: &Tree) -> Outcome {
    let blocks = code(README, "### Give each cluster its own access keys", "hcl")?;
    assert_eq!(blocks.len(), 2, "{blocks:?}");
    for (file, lines) in ["etcd/k8s/cluster.hcl", "etcd/ca/ca.hcl"].into_iter().zip(blocks) {
        tree.edit(file, "locals {\n", &format!("locals {{\n{lines}"))?;
    }
    Ok(())
}

#[test]
fn own_access_keys_replace_the_shared_ones_and_nothing_else() -> Outcome {
    let mut tree = with_shared_keys()?;
    // A restore uses the controller's credentials, so its block must not change.
    tree.set("ETCD_RESTORE_LOST", "true");
    let mut k8s = inputs(&tree, "etcd/k8s")?;
    let mut ca = inputs(&tree, "etcd/ca")?;
    let config = inputs(&tree, "etcd/config")?;
    assert_eq!(config["backup"]["s3"]["access_key_id"], "shared-upload", "{config}");

    add_own_keys(&tree)?;
    for (block, key) in
        [("s3", "k8s-upload"), ("retention", "k8s-retention"), ("rehearsal", "k8s-restore-test")]
    {
        k8s["backup"][block]["access_key_id"] = json!(key);
    }
    ca["backup"]["s3"]["access_key_id"] = json!("ca-upload");
    for (unit, expected) in [("etcd/k8s", &k8s), ("etcd/ca", &ca), ("etcd/config", &config)] {
        assert_eq!(&inputs(&tree, unit)?, expected, "{unit}");
    }

    // Both still get a secrets_version when the shared keys are revoked.
    for key in ["BACKUP", "RETENTION", "RESTORE_TEST"] {
        tree.unset(&format!("ETCD_{key}_ACCESS_KEY_ID"));
    }
    for (unit, expected) in [("etcd/k8s", &k8s), ("etcd/ca", &ca)] {
        assert_eq!(&inputs(&tree, unit)?, expected, "{unit}");
    }
    Ok(())
}

#[test]
fn a_ca_with_its_own_bucket_inherits_nothing_of_the_shared_one() -> Outcome {
    let tree = with_shared_keys()?;
    for (s3, expected) in
        [(r#"{ bucket = "own" }"#, json!({"bucket": "own"})), ("null", Json::Null)]
    {
        let content = format!("locals {{\nbackup = {{ s3 = {s3}, directory = \"/srv\" }}\n}}\n");
        fs::write(tree.live("etcd/ca/ca.hcl"), content)?;
        assert_eq!(inputs(&tree, "etcd/ca")?["backup"]["s3"], expected);
    }
    Ok(())
}

#[test]
fn the_shared_file_serves_only_the_blocks_with_its_access_key() -> Outcome {
    let tree = with_shared_keys()?;
    let nodes = r#"nodes = { 1 = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }"#;
    let settings = format!("locals {{\n{nodes}\nbackup = {{ {nodes} }}");
    tree.edit("etcd/ca/ca.hcl", "locals {", &settings)?;
    fs::remove_file(tree.state("etcd/ca"))?;
    let share = |tree: &Tree, content: &str| -> Outcome {
        let script = format!(
            "umask 077; mkdir -p ~/.config/etcd-secrets; echo '{content}' \
             >~/.config/etcd-secrets/common.tfvars"
        );
        tree.shell("", &script)?.expect_ok();
        Ok(())
    };
    let lacks_secret = |tree: &Tree| -> Result<bool, Box<dyn Error>> {
        let plan = tree.terragrunt("etcd/ca", &["plan", "-no-color"])?;
        plan.expect_ok();
        Ok(plan.text.contains("s3.secret_access_key is not set"))
    };
    assert!(lacks_secret(&tree)?);
    // The CA has no retention block.
    share(&tree, r#"secret_access_keys = { shared-upload = "a", shared-retention = "b" }"#)?;
    assert!(!lacks_secret(&tree)?);
    tree.share("backup.s3.access_key_id", "own")?;
    assert!(lacks_secret(&tree)?);

    share(&tree, "backup_secrets = {}")?;
    let plan = tree.terragrunt("etcd/ca", &["plan"])?;
    assert!(!plan.is_ok(), "{plan}");
    plan.expect_output("may set only secret_access_keys");
    Ok(())
}
