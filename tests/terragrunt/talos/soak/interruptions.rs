//! States that an interrupted apply, an earlier release or an older provider has left, with real
//! Talos nodes.

use std::{error::Error, fs};

use serde_json::Value as Json;
use tests::Outcome;

use crate::{
    talos::{BOOTSTRAP, CONFIG, FILE, PLAN, add, cluster::Cluster, expect_refusal, set_mode},
    tree::{Tree, replace},
};

/// A cluster with the module's default, which changes all nodes at once.
pub(super) fn created() -> Result<Cluster, Box<dyn Error>> {
    let cluster = Cluster::boot(Tree::new()?, 1)?;
    add(&cluster.tree, "rolling_upgrades = false")?;
    cluster.apply()?.expect_ok();
    Ok(cluster)
}

/// The command in a message, from `start` to `end`.
pub(super) fn quoted(text: &str, start: &str, end: &str) -> Result<String, Box<dyn Error>> {
    let flat = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let rest = &flat[flat.find(start).ok_or("a command")?..];
    Ok(rest[..rest.find(end).ok_or("its end")? + end.len()].to_owned())
}

#[test]
fn an_unrecorded_bootstrap_is_imported_as_the_plan_says() -> Outcome {
    let cluster = created()?;
    let tree = &cluster.tree;
    let forget = [
        "state",
        "rm",
        "talos_machine_bootstrap.this",
        "talos_cluster_kubeconfig.this",
        "talos_machine_configuration_apply.update",
    ];
    tree.terragrunt(BOOTSTRAP, &forget)?.expect_ok();
    let refused = cluster.apply()?;
    expect_refusal(&refused, "etcd is already bootstrapped");
    let import = quoted(&refused.text, "terragrunt import", ".this machine_bootstrap")?;
    tree.shell(BOOTSTRAP, &import)?.expect_ok();
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.voters()?, 1);
    assert_eq!(tree.terragrunt(BOOTSTRAP, PLAN)?.code, 0);
    Ok(())
}

#[test]
fn a_change_that_needs_a_reboot_is_refused_until_the_plan_names_the_node() -> Outcome {
    let cluster = created()?;
    let tree = &cluster.tree;
    add(tree, "worker_patches = [jsonencode({ machine = { env = { A = \"s3cret\" } } })]")?;
    let refused = cluster.apply()?;
    expect_refusal(&refused, "The change needs a reboot of lunawk01");
    assert!(!refused.text.contains("s3cret"), "{refused}");
    let flags = quoted(&refused.text, "-var reboot_node=lunawk01", "lunawk01\"]'")?;
    tree.shell(BOOTSTRAP, &format!("terragrunt apply -auto-approve {flags}"))?.expect_ok();
    assert!(cluster.site().log(21)?.contains("mode auto(reboot)"));
    Ok(())
}

/// Newer providers cannot be built here. This one also plans a computed attribute that the state
/// lacks.
#[test]
fn a_new_computed_attribute_never_resends_the_first_configuration() -> Outcome {
    let cluster = created()?;
    let tree = &cluster.tree;
    add(tree, "worker_patches = [jsonencode({ machine = { nodeLabels = { later = \"yes\" } } })]")?;
    cluster.apply()?.expect_ok();
    let mut state: Json = serde_json::from_slice(&fs::read(tree.state(BOOTSTRAP))?)?;
    let resources = state["resources"].as_array_mut().ok_or("resources")?;
    let first = resources.iter_mut().find(|found| found["name"] == "node");
    let instances = first.and_then(|first| first["instances"].as_array_mut());
    for instance in instances.ok_or("the first configurations")? {
        instance["attributes"]["machine_configuration"] = Json::Null;
    }
    fs::write(tree.state(BOOTSTRAP), state.to_string())?;

    let (label, pending) = ("later = \"yes\"", "later = \"no\"");
    tree.edit(FILE, label, pending)?;
    expect_refusal(&cluster.plan()?, "First revert the pending change");
    tree.edit(FILE, pending, label)?;
    let refused = cluster.plan()?;
    expect_refusal(&refused, "would send lunawk01 its first configuration again");
    let flags = quoted(&refused.text, "-replace=", "lunawk01\"]'")?;
    tree.shell(BOOTSTRAP, &format!("terragrunt apply -auto-approve {flags}"))?.expect_ok();
    cluster.talosctl(21, "get nodelabelspecs")?.expect_output("later");
    assert_eq!(tree.terragrunt(BOOTSTRAP, PLAN)?.code, 0);
    Ok(())
}

#[test]
fn addresses_that_the_nodes_never_received_are_refused_and_regenerated() -> Outcome {
    let cluster = created()?;
    let tree = &cluster.tree;
    // What a switch of the mode did to `config` in 0.4.0.
    set_mode(tree, "factory", "imager")?;
    let switch = format!("terragrunt apply -auto-approve {}", crate::talos::on_loopbacks(tree)?);
    tree.shell(CONFIG, &switch)?.expect_ok();
    let refused = cluster.apply()?;
    expect_refusal(&refused, "The nodes have etcd on fd00:102::/64");
    let way_out = quoted(&refused.text, "terragrunt apply -var", "bgp=false")?;
    tree.shell(CONFIG, &format!("{way_out} -auto-approve"))?.expect_ok();
    cluster.expect_settled()
}

fn expect_no_change_after(release: &str, mode: &str) -> Outcome {
    let tree = Tree::of_release(release)?;
    set_mode(&tree, "factory", mode)?;
    let cluster = Cluster::boot(tree, 1)?;
    let tree = &cluster.tree;
    cluster.apply()?.expect_ok();
    let current = Tree::new()?;
    set_mode(&current, "factory", mode)?;
    // The user keeps these files of settings.
    for file in ["common/versions.hcl", "common/clusters.hcl"] {
        if tree.live(file).exists() {
            fs::copy(tree.live(file), current.live(file))?;
        } else {
            fs::write(current.live(file), "locals {}\n")?;
        }
    }
    // The upgrade step for a tree that has never chosen.
    let shared = fs::read_to_string(current.live("common/clusters.hcl"))?;
    if !shared.contains("\n  rolling_upgrades") {
        let chosen = shared.replacen("locals {", "locals {\nrolling_upgrades = false\n", 1);
        fs::write(current.live("common/clusters.hcl"), chosen)?;
    }
    // First only the modules, as with a new `ref`.
    replace(&tree.module(""), &current.module(""))?;
    // A tree without `previous_outputs` is refused.
    for directories in
        [&[][..], &["common", "artifacts"]].into_iter().skip((release == "0.4.0").into())
    {
        for directory in directories {
            replace(&tree.live(directory), &current.live(directory))?;
        }
        for unit in [CONFIG, BOOTSTRAP] {
            tree.terragrunt(unit, &["init"])?.expect_ok();
            let plan = tree.terragrunt(unit, PLAN)?;
            assert_eq!(plan.code, 0, "{plan}");
        }
    }
    Ok(())
}

#[test]
fn a_cluster_of_0_4_0_in_mode_factory_plans_no_change() -> Outcome {
    expect_no_change_after("0.4.0", "factory")
}

#[test]
fn a_cluster_of_0_4_0_in_mode_imager_plans_no_change() -> Outcome {
    expect_no_change_after("0.4.0", "imager")
}

#[test]
fn a_cluster_of_0_5_0_plans_no_change() -> Outcome {
    expect_no_change_after("0.5.0", "factory")
}

#[test]
fn a_cluster_of_0_6_0_plans_no_change() -> Outcome {
    expect_no_change_after("0.6.0", "factory")
}

#[test]
fn a_cluster_of_0_7_0_in_mode_factory_plans_no_change() -> Outcome {
    expect_no_change_after("0.7.0", "factory")
}

#[test]
fn a_cluster_of_0_7_0_in_mode_imager_plans_no_change() -> Outcome {
    expect_no_change_after("0.7.0", "imager")
}
