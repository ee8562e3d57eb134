//! Settings are shared by default, and overridden per cluster.

use serde_json::json;
use tests::Outcome;

use crate::{tree::Tree, values::inputs};

fn add(tree: &Tree, file: &str, lines: &str) -> Outcome {
    tree.edit(file, "locals {\n", &format!("locals {{\n{lines}\n"))
}

#[test]
fn each_layer_overrides_the_previous_one_and_the_plan_names_the_environment() -> Outcome {
    let mut tree = Tree::new()?;
    let nodes = r#"nodes = { 1 = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }"#;
    let shared =
        "snapshot_count = 11111\ndefragmentation_hour = 1\nmetrics_port = 1111\ndelete_data = true";
    add(&tree, "common/etcd.hcl", shared)?;
    add(
        &tree,
        "etcd/k8s/cluster.hcl",
        &format!("{nodes}\ndefragmentation_hour = 2\nmetrics_port = 2222"),
    )?;
    tree.set("ETCD_DELETE_DATA", "false");
    let plan = tree.terragrunt("etcd/k8s", &["plan", "-no-color", "-var=metrics_port=3333"])?;
    plan.expect_ok();
    for line in [
        "snapshot_count = 11111",
        "delete_data = false",
        "defragmentation_hour = 2",
        "metrics_port = 3333",
        "ETCD_DELETE_DATA (etcd: delete_data)",
    ] {
        plan.expect_output(line);
    }
    Ok(())
}

#[test]
fn maps_merge_and_lists_replace_in_both_halves() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.pretend("etcd/ca", &json!({"issuer": {}}))?;
    add(
        &tree,
        "common/etcd.hcl",
        "extra_options = { a = 1, b = 1, c = 1 }\nserver_sans = [1]\nrbac = { user = { a = {} } }",
    )?;
    add(
        &tree,
        "etcd/k8s/cluster.hcl",
        "extra_options = { b = 2, c = null }\nserver_sans = [2]\nrbac = { user = { b = {} } }",
    )?;
    let etcd = inputs(&tree, "etcd/k8s")?;
    assert_eq!(
        json!([etcd["extra_options"], etcd["server_sans"], etcd["rbac"]]),
        json!([{"a": 1, "b": 2}, [2], {"user": {"b": {}}}])
    );

    add(
        &tree,
        "common/clusters.hcl",
        "network = { ipv6 = false, public_mtu = 1 }\nmesh_interface = \"eth1\"\nnameservers = \
         [1]\nconfig_patches = [1]",
    )?;
    add(&tree, "clusters/cluster-103/cluster.hcl", "nameservers = [2]\nconfig_patches = null")?;
    let talos = inputs(&tree, "clusters/cluster-103/config")?;
    assert_eq!(
        json!([
            talos["network"]["ipv6"],
            talos["network"]["public_mtu"],
            talos["mesh_interface"],
            talos["nameservers"],
            talos["config_patches"]
        ]),
        json!([false, 1500, "eth1", [2], []])
    );
    Ok(())
}

#[test]
fn a_shared_file_may_have_helpers_but_no_misspelt_setting() -> Outcome {
    let mut tree = Tree::new()?;
    tree.set_hosts("127.0.0.1")?;
    tree.set("TF_VAR_of_another_tool", "1");
    add(&tree, "common/etcd.hcl", "datacenter = 1")?;
    add(
        &tree,
        "etcd/k8s/cluster.hcl",
        "nodes = { 1 = { host = \"127.0.0.1\", port = 1, address = \"192.0.2.1\" } }",
    )?;
    for command in [["plan", "-out=saved"], ["show", "saved"]] {
        tree.terragrunt("etcd/k8s", &command)?.expect_ok();
    }
    for (file, unit, name, nearest) in [
        ("common/etcd.hcl", "etcd/k8s", "snapshot_cuont", "snapshot_count"),
        ("common/clusters.hcl", "clusters/cluster-103/compute", "nameserver", "nameservers"),
    ] {
        add(&tree, file, &format!("{name} = 1"))?;
        let plan = tree.terragrunt(unit, &["plan"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(&format!(
            "{file} sets {name}, which is not supported. Did you mean {nearest}?"
        ));
    }
    Ok(())
}

#[test]
fn rolling_upgrades_are_inherited_only_with_health_checks() -> Outcome {
    for (settings, expected) in [
        ("", true),
        ("rolling_upgrades = false", false),
        ("health_checks = false", false),
        ("health_checks = false\nrolling_upgrades = true", true),
    ] {
        let tree = Tree::new()?;
        add(&tree, "clusters/cluster-103/cluster.hcl", settings)?;
        tree.pretend_artifacts()?;
        let unit = "clusters/cluster-103/bootstrap";
        let plan = tree.terragrunt(unit, &["plan", "-no-color"])?;
        plan.expect_ok();
        assert_eq!(plan.text.contains("terraform_data.rollout[0]"), expected, "{settings}");
    }
    Ok(())
}

#[test]
fn rolling_upgrades_must_be_chosen_except_without_health_checks_or_for_a_destroy() -> Outcome {
    let mut tree = Tree::new()?;
    tree.edit("common/clusters.hcl", "rolling_upgrades = true", "")?;
    tree.pretend_artifacts()?;
    let unit = "clusters/cluster-103/bootstrap";
    let plan = tree.terragrunt(unit, &["plan", "-no-color"])?;
    assert!(!plan.is_ok(), "{plan}");
    plan.expect_output("With true, an apply upgrades and reboots the nodes");
    plan.expect_output("on all nodes at once");

    tree.set("TALOS_PROTECTED", "false");
    tree.terragrunt(unit, &["plan", "-destroy", "-no-color"])?.expect_ok();
    add(&tree, "clusters/cluster-103/cluster.hcl", "health_checks = false")?;
    tree.terragrunt(unit, &["plan", "-no-color"])?.expect_ok();
    Ok(())
}
