//! Control plane machines, their secrets and their firewall rules are never removed without
//! explicit confirmation.

use std::fs;

use serde_json::json;
use tests::Outcome;

use super::{APPLY, BOOTSTRAP, CLUSTER, COMPUTE, CONFIG, PLAN, expect_refusal};
use crate::tree::Tree;

/// Fakes a state in which the unit created these.
pub(super) fn pretend(tree: &Tree, unit: &str, kind: &str, name: &str, keys: &[&str]) -> Outcome {
    tree.pretend(unit, &json!({}))?;
    let path = tree.state(unit);
    let mut state: serde_json::Value = serde_json::from_slice(&fs::read(&path)?)?;
    let instances: Vec<_> = keys
        .iter()
        .zip(102_011..)
        .map(|(key, number)| {
            let attributes = json!({"id": number.to_string(), "vm_id": number});
            json!({"index_key": key, "schema_version": 0, "attributes": attributes})
        })
        .collect();
    state["resources"] = json!([{
        "mode": "managed", "type": kind, "name": name,
        "provider": "provider[\"registry.opentofu.org/bpg/proxmox\"]", "instances": instances,
    }]);
    // As OpenTofu writes it.
    fs::write(path, format!("{state:#}"))?;
    Ok(())
}

#[test]
fn a_plan_that_removes_control_planes_is_refused() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    let cluster = "clusters/cluster-102/cluster.hcl";
    let machines = ["lunacp01", "lunacp02", "lunacp03", "lunawk01"];
    pretend(&tree, COMPUTE, "proxmox_virtual_environment_vm", "node", &machines)?;
    let before = fs::read(tree.state(COMPUTE))?;
    for (from, to, refusal) in [
        (
            "controlplanes = 3",
            "controlplanes = 1",
            "would destroy control plane nodes without removing their etcd members: lunacp02, \
             lunacp03.",
        ),
        (
            "cluster_id    = 102",
            "cluster_id    = 109",
            "would destroy every VM of the cluster, including the etcd data: the VMs were created \
             with cluster_id = 102.",
        ),
    ] {
        tree.edit(cluster, from, to)?;
        for arguments in [&["plan"][..], &["apply", "-auto-approve"]] {
            let run = tree.terragrunt(COMPUTE, arguments)?;
            assert_ne!(run.code, 0, "{run}");
            run.expect_output(refusal);
            assert_eq!(fs::read(tree.state(COMPUTE))?, before);
        }
        tree.edit(cluster, to, from)?;
    }
    Ok(())
}

#[test]
fn every_form_of_destroy_is_refused_in_every_unit() -> Outcome {
    let mut tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    // A new override must not show as a change.
    assert_eq!(tree.terragrunt(CONFIG, PLAN)?.code, 0);
    pretend(&tree, COMPUTE, "proxmox_virtual_environment_vm", "node", &["lunacp01"])?;
    let units = [COMPUTE, CONFIG, BOOTSTRAP];
    let refusal = "set TALOS_PROTECTED=false";

    // An empty bootstrap lets the destroy continue to the secrets.
    let secrets = fs::read(tree.state(CONFIG))?;
    expect_refusal(&tree.all(CLUSTER, &["destroy"])?, refusal);
    let replace = ["plan", "-no-color", "-replace=talos_machine_secrets.this"];
    expect_refusal(&tree.terragrunt(CONFIG, &replace)?, "TALOS_PROTECTED=false");

    fs::copy(tree.state(CONFIG), tree.state(BOOTSTRAP))?;
    for unit in units {
        for command in [
            "terragrunt destroy -auto-approve",
            "terragrunt apply -destroy -auto-approve",
            "TALOS_PROTECTED=True terragrunt plan -destroy -out=saved",
            "TF_CLI_ARGS_plan=--destroy=true terragrunt plan -out=saved",
        ] {
            expect_refusal(&tree.shell(unit, command)?, refusal);
        }
    }
    assert_eq!(fs::read(tree.state(CONFIG))?, secrets);

    tree.set("TALOS_PROTECTED", "false");
    let destroy = tree.terragrunt(CONFIG, &["destroy", "-auto-approve", "-no-color"])?;
    destroy.expect_output("Resources: 2 destroyed");
    Ok(())
}

#[test]
fn the_networks_and_the_firewall_refuse_a_destroy() -> Outcome {
    let tree = Tree::new()?;
    for (unit, kind) in [
        ("common/0-sdn-setup", "proxmox_sdn_vnet"),
        ("common/1-firewall", "proxmox_virtual_environment_cluster_firewall_security_group"),
    ] {
        pretend(&tree, unit, kind, "cluster", &["102"])?;
        for command in ["terragrunt destroy -auto-approve", "terragrunt plan -destroy"] {
            expect_refusal(&tree.shell(unit, command)?, "set TALOS_PROTECTED=false");
        }
    }
    Ok(())
}

#[test]
fn rules_of_a_cluster_that_lost_its_number_stay() -> Outcome {
    const RULES: &str = "proxmox_virtual_environment_cluster_firewall_security_group";
    const UNIT: &str = "common/1-firewall";
    let tree = Tree::new()?;
    pretend(&tree, UNIT, RULES, "cluster", &["101", "102", "103"])?;
    tree.edit("clusters/cluster-102/cluster.hcl", "cluster_id    = 102", "cluster_id    = 109")?;
    let run = tree.terragrunt(UNIT, &["plan"])?;
    assert_ne!(run.code, 0, "{run}");
    run.expect_output("would delete the firewall rules of cluster 102");
    Ok(())
}
