//! The tree of each earlier release works unchanged with the current modules and provider.

use std::fs;

use lab::repository;
use serde_json::json;
use tests::Outcome;

use crate::{
    etcd::with_shared_keys,
    tree::{Tree, replace},
    values::inputs,
};

fn upgrade_modules(tree: &Tree) -> Outcome {
    let current = repository::root().join("terragrunt-examples/modules");
    replace(&tree.module(""), &current)
}

macro_rules! plans {
    ($($name:ident: $release:literal,)*) => {$(
        #[test]
        fn $name() -> Outcome {
            let tree = Tree::of_release($release)?;
            upgrade_modules(&tree)?;
            let plan = tree.all("", &["plan", "-no-color"])?;
            plan.expect_ok();
            plan.expect_output("resource \"etcd_cluster\"");
            plan.expect_output("resource \"talos_artifact\"");
            Ok(())
        }
    )*};
}

plans! {
    the_tree_of_v0_plans: "v0",
    the_tree_of_0_1_0_plans: "0.1.0",
    the_tree_of_0_2_0_plans: "0.2.0",
    the_tree_of_0_2_1_plans: "0.2.1",
    the_tree_of_0_2_2_plans: "0.2.2",
    the_tree_of_0_3_0_plans: "0.3.0",
    the_tree_of_0_4_0_plans: "0.4.0",
    the_tree_of_0_5_0_plans: "0.5.0",
    the_tree_of_0_6_0_plans: "0.6.0",
    the_tree_of_0_7_0_plans: "0.7.0",
}

#[test]
fn the_networks_firewall_and_machine_configurations_of_0_3_0_do_not_change() -> Outcome {
    const CONFIG: &str = "clusters/cluster-103/config";
    let mut tree = Tree::of_release("0.3.0")?;
    let _proxmox = tree.start_proxmox()?;
    tree.edit("common/proxmox.hcl", "firewall_enabled = false", "firewall_enabled = true")?;
    tree.pretend_artifacts()?;
    tree.all("common", &["apply", "-no-color"])?.expect_ok();
    let apply = || tree.terragrunt(CONFIG, &["apply", "-auto-approve", "-no-color"]);
    apply()?.expect_ok();
    let outputs = || tree.json(CONFIG, &["output", "-json"]);
    let before = outputs()?["machine_configurations"].clone();
    assert!(before["value"].is_object(), "the output exists");

    upgrade_modules(&tree)?;
    for directory in ["common", CONFIG] {
        tree.all(directory, &["init"])?.expect_ok();
    }
    let plan = tree.all("common", &["plan", "-no-color", "-detailed-exitcode"])?;
    assert_eq!(plan.code, 0, "{plan}");
    apply()?.expect_ok();
    assert!(outputs()?["machine_configurations"] == before);
    Ok(())
}

#[test]
fn the_environment_of_0_5_0_gives_the_same_variables_also_with_its_shared_file() -> Outcome {
    let with_kms = [
        ("ETCD_BACKUP_RECIPIENTS", ""),
        ("ETCD_CA_BACKUP_RECIPIENTS", ""),
        ("ETCD_BACKUP_KMS_KEY_ID", "alias/data"),
        ("ETCD_CA_BACKUP_KMS_KEY_ID", "alias/ca"),
        ("ETCD_BACKUP_ENDPOINT", "https://127.0.0.1:1"),
        ("ETCD_BACKUP_KMS_ENDPOINT", "https://127.0.0.1:2"),
        ("ETCD_RESTORE_TEST_KMS_ACCESS_KEY_ID", "test"),
    ];
    let with_clients = [
        ("ETCD_HOSTS", "127.0.0.1,127.0.0.2,127.0.0.3"),
        ("ETCD_CA_ACTIVE_NODE", "2"),
        ("ETCD_API_SERVERS", "127.0.0.4"),
        ("ETCD_PATRONI_HOSTS", "127.0.0.5"),
    ];
    let without_bucket = ["ETCD_BACKUP_BUCKET", "ETCD_CA_BACKUP_RECIPIENTS", "ETCD_RESTORE_TEST"]
        .map(|name| (name, ""));
    for variables in [&with_kms[..], &with_clients, &without_bucket] {
        let mut tree = with_shared_keys()?;
        for (name, value) in variables {
            tree.set(name, value);
        }
        let all = || {
            let units = ["etcd/ca", "etcd/k8s", "etcd/events", "etcd/config"];
            let with_defaults = units.map(|unit| {
                inputs(&tree, unit).map(|mut found| {
                    let defaults = [
                        ("deletion_protection", json!(true)),
                        ("delete_data", json!(false)),
                        ("forget_unreachable", json!(false)),
                        ("api_servers", json!({})),
                        ("client_certificates", json!({})),
                    ];
                    for (name, default) in defaults {
                        found[name] = found.get(name).cloned().unwrap_or(default);
                    }
                    found
                })
            });
            with_defaults.into_iter().collect::<Result<Vec<_>, _>>()
        };
        tree.switch_to(Some("0.5.0"))?;
        let (expected, shared) = (all()?, fs::read(tree.live("common/etcd.hcl"))?);
        tree.switch_to(None)?;
        assert_eq!(all()?, expected);
        fs::write(tree.live("common/etcd.hcl"), shared)?;
        assert_eq!(all()?, expected);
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
    // The only difference, which reboots nothing.
    for resource in before["root_module"]["resources"].as_array_mut().ok_or("resources")? {
        if let Some(timeout) = resource.pointer_mut("/values/agent/0/timeout") {
            *timeout = json!("5s");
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
