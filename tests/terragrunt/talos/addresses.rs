//! The addresses of etcd and the kubelet are fixed when a cluster is created, and so is BGP unless
//! the cluster sets it.

use std::{error::Error, fs};

use serde_json::{Value as Json, json};
use tests::Outcome;

use super::{APPLY, CONFIG, FILE, PLAN, add, configure, expect_refusal, set_mode};
use crate::tree::{SHARED_INSTALLER, Tree};

const PUBLIC: [&str; 2] = ["fd00:102::/64", "10.0.102.0/24"];
const LOOPBACKS: [&str; 1] = ["fd00:255:102::/64"];

fn tree() -> Result<Tree, Box<dyn Error>> {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    Ok(tree)
}

#[track_caller]
fn expect_subnets(nodes: &Json, subnets: &[&str]) {
    let machine = &nodes["lunacp01"][0];
    assert_eq!(machine["cluster"]["etcd"]["advertisedSubnets"], json!(subnets));
    assert_eq!(machine["machine"]["kubelet"]["nodeIP"]["validSubnets"], json!(subnets));
}

fn frr_conf(nodes: &Json) -> &str {
    let file = &nodes["lunacp01"][1]["configFiles"][0];
    file["content"].as_str().unwrap_or_default()
}

#[track_caller]
fn expect_no_change(tree: &Tree) -> Outcome {
    let plan = tree.terragrunt(CONFIG, PLAN)?;
    assert_eq!(plan.code, 0, "{plan}");
    Ok(())
}

#[test]
fn no_shared_setting_readdresses_an_existing_cluster() -> Outcome {
    let tree = tree()?;
    expect_subnets(&configure(&tree)?, &PUBLIC);
    set_mode(&tree, "factory", "imager")?;
    expect_no_change(&tree)?;

    let shared = "# nameservers = [\"10.0.0.53\"]";
    for setting in [
        "network = { ipv6 = false }",
        "controlplane_patches = [yamlencode({ cluster = { etcd = { advertisedSubnets = \
         [\"10.9.0.0/16\"] } } })]",
    ] {
        tree.edit("common/clusters.hcl", shared, setting)?;
        expect_refusal(
            &tree.terragrunt(CONFIG, PLAN)?,
            "This would change the addresses of etcd or the kubelet on lunacp01",
        );
        tree.edit("common/clusters.hcl", setting, shared)?;
    }

    add(&tree, "bgp = true")?;
    let nodes = configure(&tree)?;
    expect_subnets(&nodes, &PUBLIC);
    assert!(frr_conf(&nodes).contains("neighbor fd00:256:102::1 remote-as"));
    Ok(())
}

#[test]
fn a_new_cluster_follows_the_mode_unless_it_is_pinned() -> Outcome {
    let tree = tree()?;
    set_mode(&tree, "factory", "imager")?;
    let nodes = configure(&tree)?;
    expect_subnets(&nodes, &PUBLIC);
    assert!(frr_conf(&nodes).contains("neighbor fd00:256:102::1 remote-as"));

    set_mode(&tree, "imager", "factory")?;
    expect_refusal(
        &tree.terragrunt(CONFIG, PLAN)?,
        "This cluster runs BGP, but the shared installer has no FRR",
    );
    set_mode(&tree, "factory", "imager")?;

    let pin = format!("artifact_overrides = {{ installer_image = \"{SHARED_INSTALLER}\" }}");
    tree.edit(FILE, "artifact_overrides = {}", &pin)?;
    expect_no_change(&tree)?;
    fs::remove_file(tree.state(CONFIG))?;
    assert_eq!(frr_conf(&configure(&tree)?), "");
    Ok(())
}

#[test]
fn a_cluster_on_loopbacks_keeps_them() -> Outcome {
    let mut tree = tree()?;
    set_mode(&tree, "factory", "imager")?;
    tree.set("TF_CLI_ARGS_apply", &super::on_loopbacks(&tree)?);
    let mut before = configure(&tree)?;
    expect_subnets(&before, &LOOPBACKS);
    tree.unset("TF_CLI_ARGS_apply");
    expect_no_change(&tree)?;

    tree.edit(FILE, "use_sdn       = true", "use_sdn       = false")?;
    expect_refusal(&tree.terragrunt(CONFIG, PLAN)?, "needs the mesh network");
    tree.edit(FILE, "use_sdn       = false", "use_sdn       = true")?;
    add(&tree, "bgp = false")?;
    expect_refusal(&tree.terragrunt(CONFIG, PLAN)?, "only through BGP");

    tree.edit(FILE, "bgp = false", "bgp = true")?;
    let after = configure(&tree)?;
    assert!(frr_conf(&after).contains("neighbor fd00:256:102::1 remote-as"));
    before["lunacp01"][0]["machine"]["network"]["interfaces"][1]["addresses"] =
        json!(["fd00:256:102::11/64"]);
    assert!(after["lunacp01"][0] == before["lunacp01"][0], "more than the peering changed");
    tree.edit(FILE, "bgp = true", "")?;
    expect_no_change(&tree)
}

#[test]
fn an_unreadable_state_is_not_a_new_cluster() -> Outcome {
    let tree = tree()?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    fs::write(tree.state(CONFIG), "{\"version\": 4,")?;
    expect_refusal(
        &tree.terragrunt(CONFIG, APPLY)?,
        "the addresses of this cluster's etcd members are unknown",
    );
    Ok(())
}
