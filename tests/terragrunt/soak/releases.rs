//! The tree of the last release works with the current modules, an earlier one is refused, and the
//! upgrade steps change nothing.

use std::fs;

use lab::repository;
use serde_json::json;
use tests::Outcome;

use crate::{
    etcd::RECIPIENT,
    tree::{Tree, nodes, replace},
    values::inputs,
};

fn upgrade_modules(tree: &Tree) -> Outcome {
    let current = repository::root().join("terragrunt-examples/modules");
    replace(&tree.module(""), &current)
}

#[test]
fn the_tree_of_0_7_0_plans() -> Outcome {
    check_plan("0.7.0")
}

#[test]
fn the_tree_of_0_8_0_plans() -> Outcome {
    check_plan("0.8.0")
}

fn check_plan(release: &str) -> Outcome {
    let tree = Tree::of_release(release)?;
    upgrade_modules(&tree)?;
    let plan = tree.all("", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("resource \"etcd_cluster\"");
    plan.expect_output("resource \"talos_artifact\"");
    Ok(())
}

#[test]
fn a_tree_that_would_lose_a_setting_is_refused() -> Outcome {
    for (release, unit, error) in [
        ("0.3.0", "clusters/cluster-103/config", "previous_outputs"),
        ("v0", "etcd/ca", "The variable hosts no longer exists"),
    ] {
        let tree = Tree::of_release(release)?;
        upgrade_modules(&tree)?;
        let plan = tree.terragrunt(unit, &["plan", "-no-color", "-input=false"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(error);
    }
    Ok(())
}

#[test]
fn the_setting_that_replaces_each_environment_variable_gives_the_same_variables() -> Outcome {
    let hosts = "127.0.0.1,127.0.0.2,127.0.0.3";
    let key = |id: &str| json!({"access_key_id": id});
    let common = [
        ("ETCD_HOSTS", hosts, "nodes", nodes(hosts)),
        ("ETCD_CA_HOSTS", "127.0.0.6,127.0.0.7", "ca_nodes", nodes("127.0.0.6,127.0.0.7")),
        ("ETCD_CA_ACTIVE_NODE", "2", "ca_active_node", json!("2")),
        ("ETCD_BACKUP_BUCKET", "a", "backup.s3", json!({"bucket": "a", "region": "eu-central-1"})),
        ("ETCD_BACKUP_PREFIX", "prod", "backup.s3.prefix", json!("prod")),
        ("ETCD_BACKUP_ACCESS_KEY_ID", "up", "backup.s3.access_key_id", json!("up")),
        ("ETCD_RETENTION_ACCESS_KEY_ID", "delete", "backup.retention", key("delete")),
        ("ETCD_RESTORE_TEST", "true", "backup.rehearsal", json!({})),
        ("ETCD_RESTORE_TEST_ACCESS_KEY_ID", "down", "backup.rehearsal", key("down")),
    ];
    let with_recipients = [
        ("ETCD_BACKUP_RECIPIENTS", RECIPIENT, "backup.recipients", json!([RECIPIENT])),
        ("ETCD_CA_BACKUP_RECIPIENTS", RECIPIENT, "ca_backup.recipients", json!([RECIPIENT])),
    ];
    let kms = "https://127.0.0.1:2";
    let with_kms = [
        ("ETCD_BACKUP_KMS_KEY_ID", "alias/a", "backup.kms_key_id", json!("alias/a")),
        ("ETCD_CA_BACKUP_KMS_KEY_ID", "alias/b", "ca_backup.kms_key_id", json!("alias/b")),
        ("ETCD_BACKUP_KMS_ENDPOINT", kms, "backup.kms_endpoint", json!(kms)),
        ("ETCD_BACKUP_KMS_ACCESS_KEY_ID", "a", "backup.kms_credentials", key("a")),
        ("ETCD_RESTORE_TEST_KMS_ACCESS_KEY_ID", "b", "backup.rehearsal.kms_credentials", key("b")),
    ];
    for encryption in [&with_recipients[..], &with_kms] {
        let (mut old, new) = (Tree::of_release("0.7.0")?, Tree::of_release("0.7.0")?);
        for (variable, text, setting, value) in common.iter().chain(encryption) {
            old.set(variable, text);
            new.share(setting, value.clone())?;
        }
        old.set("ETCD_API_SERVERS", "127.0.0.4");
        let api_servers = format!("locals {{\napi_servers = {}\n", nodes("127.0.0.4"));
        new.edit("etcd/k8s/cluster.hcl", "locals {\n", &api_servers)?;
        // The example's comments have these settings.
        old.set("ETCD_PATRONI_HOSTS", "10.0.1.31");
        for line in ["client_certificates =", "  patroni = { nodes", "}\n\n", "patroni = { roles"] {
            new.edit("etcd/config/cluster.hcl", &format!("# {line}"), line)?;
        }
        upgrade_modules(&new)?;
        let environment = "common/environment.hcl";
        fs::copy(Tree::new()?.live(environment), new.live(environment))?;
        for tree in [&old, &new] {
            tree.pretend("etcd/ca", &json!({"issuer": {"name": "main"}}))?;
        }
        for unit in ["etcd/ca", "etcd/k8s", "etcd/events", "etcd/config"] {
            assert_eq!(inputs(&new, unit)?, inputs(&old, unit)?, "{unit}");
        }
    }
    Ok(())
}

#[test]
fn the_current_tree_changes_no_network_vm_or_machine_configuration_of_0_5_0() -> Outcome {
    const CLUSTER: &str = "clusters/cluster-101";
    let mut tree = Tree::of_release("0.5.0")?;
    let _proxmox = tree.start_proxmox()?;
    tree.pretend_artifacts()?;
    let [compute, config, file] =
        ["compute", "config", "cluster.hcl"].map(|name| format!("{CLUSTER}/{name}"));
    let settings = "firewall = true\nconfig_patches = [yamlencode({ machine = { certSANs = \
                    [\"a.test\"] } })]\nnode_overrides =";
    let planned_vms = || {
        tree.edit(&file, "node_overrides =", settings)?;
        tree.terragrunt(&compute, &["plan", "-out=saved"])?.expect_ok();
        tree.json(&compute, &["show", "-json", "saved"]).map(|plan| plan["planned_values"].clone())
    };
    let mut before = planned_vms()?;
    // The only differences, which reboot nothing.
    for resource in before["root_module"]["resources"].as_array_mut().ok_or("resources")? {
        if let Some(agent) = resource.pointer_mut("/values/agent/0") {
            agent["timeout"] = json!("5s");
            agent["wait_for_ip"] = json!([{ "disabled": true, "ipv4": false, "ipv6": false }]);
            resource["sensitive_values"]["agent"][0]["wait_for_ip"] = json!([{}]);
        }
    }
    tree.all("common", &["apply", "-no-color"])?.expect_ok();
    tree.terragrunt(&config, &["apply", "-auto-approve"])?.expect_ok();

    tree.switch_to(None)?;
    assert!(before.is_object());
    assert_eq!(planned_vms()?, before);
    for directory in ["common", &config] {
        tree.all(directory, &["plan", "-no-color", "-detailed-exitcode"])?.expect_ok();
    }
    Ok(())
}
