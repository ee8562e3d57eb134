//! Validation of `cluster.hcl`, and which units a mistake in it stops.

use std::fs;

use serde_json::json;
use tests::{Outcome, page};

use crate::tree::Tree;

const FILE: &str = "clusters/cluster-103/cluster.hcl";
const UNIT: &str = "clusters/cluster-103/compute";

#[test]
fn names_that_nothing_reads_are_refused() -> Outcome {
    let tree = Tree::new()?;
    for (from, to, name, known) in [
        (
            "artifact_overrides = {}",
            "artifact_override = {}",
            "artifact_override",
            "Did you mean artifact_overrides?",
        ),
        (
            "node_overrides = {}",
            "node_overrides = { terrawk01 = { memory = 32768 } }",
            "node_overrides.terrawk01.memory",
            "Supported settings: config_patches, cores, ",
        ),
        (
            "    use_sdn ",
            "    mtu = 9000\n    use_sdn ",
            "network.mtu",
            "Supported settings: bridge_public, vlan_public, ",
        ),
        (
            "    use_sdn ",
            "    public_ipv4 = \"192.168.1.0/24\"\n    use_sdn ",
            "network.public_ipv4",
            "Supported settings: bridge_public, ",
        ),
    ] {
        tree.edit(FILE, from, to)?;
        let plan = tree.terragrunt(UNIT, &["plan"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(&format!("{FILE} sets {name}, which is not supported. {known}"));
        tree.edit(FILE, to, from)?;
    }
    Ok(())
}

#[test]
fn a_switch_must_be_a_boolean() -> Outcome {
    let tree = Tree::new()?;
    tree.edit(FILE, "locals {", "locals {\nrolling_upgrades = \"yes\"")?;
    let night = tree.shell("clusters/cluster-103/bootstrap", "sh ../../../nightly.sh")?;
    assert_eq!(night.code, 1, "{night}");
    night.expect_output(&format!("rolling_upgrades of {FILE} must be true or false"));
    Ok(())
}

#[test]
fn a_missing_value_stops_its_own_cluster_alone() -> Outcome {
    let tree = Tree::new()?;
    tree.edit(FILE, "  cluster_id    = 103\n", "")?;
    for unit in ["compute", "config", "bootstrap"] {
        let plan = tree.terragrunt(&format!("clusters/cluster-103/{unit}"), &["plan"])?;
        assert_ne!(plan.code, 0, "{plan}");
        plan.expect_output(&format!("{FILE} does not set cluster_id"));
    }
    tree.terragrunt("clusters/cluster-101/compute", &["plan"])?.expect_ok();
    Ok(())
}

#[test]
fn a_file_that_cannot_be_read_stops_its_own_cluster_alone() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.edit(
        "clusters/cluster-102/cluster.hcl",
        "cluster_name  = \"luna\"",
        "cluster_name  = \"luna",
    )?;
    tree.all("clusters/cluster-101", &["plan", "-no-color"])?.expect_ok();
    let networks = tree.terragrunt("common/0-sdn-setup", &["plan"])?;
    assert_ne!(networks.code, 0, "{networks}");
    networks.expect_output("clusters/cluster-102/cluster.hcl cannot be read");
    Ok(())
}

#[test]
fn the_nightly_run_fails_without_its_binaries() -> Outcome {
    let tree = Tree::new()?;
    let night = tree.shell("etcd", "PATH=/nowhere /bin/sh ../nightly.sh")?;
    assert_eq!(night.code, 1, "{night}");
    night.expect_output("terragrunt is not on the PATH");
    Ok(())
}

#[test]
fn a_plan_lists_the_required_networks() -> Outcome {
    let tree = Tree::new()?;
    let plan = tree.terragrunt(UNIT, &["plan"])?;
    plan.expect_ok();
    plan.expect_output(
        "fd00:103::/64 with gateway fd00:103::1, 10.0.103.0/24 with gateway 10.0.103.1: \
         modules/address-plan makes all addresses",
    );
    Ok(())
}

#[test]
fn a_cluster_without_a_mesh_has_no_mesh_settings() -> Outcome {
    let tree = Tree::new()?;
    for line in [
        "    bridge_mesh   = \"vnet103\"\n",
        "    vlan_mesh     = 0\n",
        "    mesh_mtu      = 8930\n",
    ] {
        tree.edit(FILE, line, "")?;
    }
    let plan = tree.terragrunt(UNIT, &["plan"])?;
    assert_ne!(plan.code, 0, "{plan}");
    plan.expect_output("use_sdn is true, but bridge_mesh or mesh_mtu is missing");
    tree.edit(FILE, "use_sdn       = true", "use_sdn       = false")?;
    for unit in ["compute", "config"] {
        tree.terragrunt(&format!("clusters/cluster-103/{unit}"), &["plan"])?.expect_ok();
    }
    Ok(())
}

#[test]
fn an_ipv4_only_cluster_plans_no_ipv6_address() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.edit(FILE, "    use_sdn ", "    ipv6 = false\n    use_sdn ")?;
    let cluster = "clusters/cluster-103";
    tree.terragrunt(&format!("{cluster}/config"), &["apply", "-auto-approve"])?.expect_ok();
    let plan = tree.all(cluster, &["plan", "-no-color"])?;
    plan.expect_ok();
    for words in ["\"10.0.103.11/24\"", "endpoint = \"10.0.103.11\"", "ipv6.enabled=false"] {
        plan.expect_output(words);
    }
    assert!(!plan.text.contains("fd00:"), "{plan}");
    Ok(())
}

#[test]
fn nodes_receive_the_settings_from_the_guide() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    let lines = page::code("docs/guides/talos-clusters.md", "## 1. ", "hcl")?;
    tree.edit(FILE, "  artifact_overrides = {}", &lines.concat())?;
    let unit = "clusters/cluster-103/config";
    tree.terragrunt(unit, &["apply", "-auto-approve"])?.expect_ok();
    let configurations = tree.json(unit, &["output", "-json", "machine_configurations"])?;
    let text = configurations["terracp01"].as_str().ok_or("a text")?;
    for line in [
        "            - 10.0.0.53\n            - fd00::53\n",
        "                    - https://mirror.example.org\n",
        "    allowSchedulingOnControlPlanes: true\n",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert!(!text.contains("1.1.1.1"), "{text}");
    Ok(())
}

#[test]
fn the_commands_of_a_copied_readme_overwrite_no_login() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.edit(FILE, "\"terra\"", "\"ceres\"")?;
    let cluster = "clusters/cluster-103";
    tree.terragrunt(&format!("{cluster}/config"), &["apply", "-auto-approve"])?.expect_ok();
    tree.pretend(&format!("{cluster}/bootstrap"), &json!({"kubeconfig": "of ceres"}))?;
    let readme = fs::read_to_string(tree.live("README.md"))?;
    let commands: Vec<_> =
        readme.lines().skip_while(|line| !line.starts_with("name=")).take(3).collect();
    let commands = format!("mkdir ~/.kube ~/.talos\n{}", commands.join("\n"));
    tree.shell(cluster, &commands)?.expect_ok();
    let login = fs::read_to_string(tree.live("../.kube/ceres"))?;
    assert_eq!(login, "of ceres");
    assert!(tree.live("../.talos/ceres").is_file());
    Ok(())
}
