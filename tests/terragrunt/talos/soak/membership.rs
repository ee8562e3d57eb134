//! Real Talos nodes that leave the cluster, or that the state does not know.

use std::{error::Error, fs};

use tests::{Outcome, Run, cluster::until, page};

use crate::{
    talos::{
        APPLY, BOOTSTRAP, CLUSTER, COMPUTE, CONFIG, FILE, GUIDE, add,
        cluster::{Cluster, WORKER},
        expect_refusal, protection,
    },
    tree::Tree,
};

/// Runs the guide's commands for a control plane. Those of kubectl and the reset are only printed,
/// because the site has no Kubernetes, and a container has no disk to erase.
fn leave(cluster: &Cluster, node: u8) -> Result<Run, Box<dyn Error>> {
    let commands = page::code(GUIDE, "### Fewer control planes", "shell")?.concat();
    let commands = commands
        .replace("talosctl --nodes fd00:102::13 reset", "echo reset")
        .replace("::13", &format!("::{node}"))
        .replace("kubectl", "echo kubectl");
    cluster.tree.shell("", &format!("export TALOSCONFIG=talosconfig\n{commands}"))
}

#[test]
fn control_planes_leave_etcd_before_their_vms_are_deleted() -> Outcome {
    let mut cluster = Cluster::boot(Tree::new()?, 3)?;
    cluster.apply()?.expect_ok();
    let names = ["lunacp01", "lunacp02", "lunacp03"];
    protection::pretend(&cluster.tree, COMPUTE, "proxmox_virtual_environment_vm", "node", &names)?;
    cluster.tree.edit(FILE, "controlplanes = 3", "controlplanes = 1")?;
    cluster.tree.set("REMOVED_NODES", "lunacp02,lunacp03");
    let plan = || cluster.tree.terragrunt(COMPUTE, &["plan", "-refresh=false", "-no-color"]);
    assert_eq!(cluster.voters()?, 3);
    cluster.site().stop(12)?;
    let refused = leave(&cluster, 13)?;
    assert!(!refused.text.contains("kubectl delete"), "{refused}");
    until("the others have a quorum", || cluster.site().etcd_shell(11, "etcdctl put a b").is_ok())?;
    cluster.site().start(12)?;
    until("the member is back", || cluster.site().etcd_shell(12, "etcdctl get a").is_ok())?;
    for node in [13, 12] {
        let refusal = plan()?;
        for member in 2..=node - 10 {
            expect_refusal(&refusal, &format!("lunacp0{member} is still a member of etcd"));
        }
        leave(&cluster, node)?.expect_output("kubectl delete");
        cluster.site().wipe(node)?;
    }
    plan()?.expect_output("node[\"lunacp03\"] will be destroyed");

    cluster.nodes = vec![11, WORKER];
    cluster.pretend_vms(None)?;
    let apply = cluster.apply()?;
    apply.expect_ok();
    apply.expect_output("0 added, 0 changed, 6 destroyed");
    assert_eq!((cluster.voters()?, cluster.reboots()?), (1, vec![]));
    cluster.expect_settled()?;

    cluster.tree.edit(FILE, "controlplanes = 1", "controlplanes = 3")?;
    for node in [12, 13] {
        cluster.site().start(node)?;
        cluster.nodes.push(node);
    }
    cluster.pretend_vms(None)?;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.voters()?, 3);
    Ok(())
}

#[test]
fn no_replacement_costs_a_working_etcd_its_quorum() -> Outcome {
    let mut cluster = Cluster::boot(Tree::new()?, 3)?;
    cluster.apply()?.expect_ok();
    let names = ["lunacp01", "lunacp02", "lunacp03"];
    protection::pretend(&cluster.tree, COMPUTE, "proxmox_virtual_environment_vm", "node", &names)?;
    let plan = |tree: &Tree, replaced: &[&str]| {
        let flag = |name| format!("-replace=proxmox_virtual_environment_vm.node[\"{name}\"]");
        let flags: Vec<String> = replaced.iter().map(flag).collect();
        let mut arguments = vec!["plan", "-refresh=false", "-no-color"];
        arguments.extend(flags.iter().map(String::as_str));
        tree.terragrunt(COMPUTE, &arguments)
    };
    // The state has only the names of the VMs, so a plan that the hook admits fails later.
    let admitted = "will be replaced, as requested";
    plan(&cluster.tree, &["lunacp03"])?.expect_output(admitted);
    let refusal = plan(&cluster.tree, &names)?;
    expect_refusal(&refusal, "would lose it without lunacp01, lunacp02, lunacp03.");
    let (_, rest) = refusal.text.split_once("DISCARD_ETCD=").ok_or("a confirmation")?;
    cluster.tree.set("DISCARD_ETCD", rest.split('.').next().unwrap_or_default());
    plan(&cluster.tree, &names)?.expect_output(admitted);

    cluster.tree.set("DISCARD_ETCD", "lunacp01-outdated");
    cluster.site().stop(12)?;
    until("the others have a quorum", || cluster.site().etcd_shell(11, "etcdctl put a b").is_ok())?;
    expect_refusal(&plan(&cluster.tree, &["lunacp03"])?, "would lose it without lunacp03.");
    plan(&cluster.tree, &["lunacp02"])?.expect_output(admitted);
    cluster.site().stop(13)?;
    plan(&cluster.tree, &names)?.expect_output(admitted);
    Ok(())
}

#[test]
fn a_running_cluster_is_adopted_one_node_at_a_time() -> Outcome {
    let mut cluster = Cluster::boot(Tree::new()?, 1)?;
    cluster.apply()?.expect_ok();
    cluster.site().etcd_shell(11, "etcdctl put /test kept")?;
    assert_eq!(cluster.voters()?, 1);
    let talosconfig = cluster.tree.live("talosconfig");
    cluster.tree.set("TALOSCONFIG", &talosconfig.display().to_string());
    let tree = &cluster.tree;
    for unit in [CONFIG, BOOTSTRAP] {
        fs::remove_file(tree.state(unit))?;
    }
    expect_refusal(&cluster.apply()?, "lunacp01 is configured with other secrets");

    fs::remove_file(tree.state(CONFIG))?;
    tree.edit(FILE, "\"time\":", "\"env\":{\"A\":\"b\"},\"time\":")?;
    let moved = "controlplane_patches = [jsonencode({ cluster = { etcd = { advertisedSubnets = \
                 [\"10.9.0.0/24\"] } } })]";
    add(tree, moved)?;
    let commands = page::code(GUIDE, "### Adopt a running cluster", "shell")?.concat();
    let commands = commands.replace("terragrunt apply", "terragrunt apply -auto-approve");
    let refused = tree.shell(CLUSTER, &format!("set -e\n{commands}"))?;
    expect_refusal(&refused, "because it differs in cluster.etcd.advertisedSubnets");

    tree.edit(FILE, moved, "")?;
    tree.terragrunt(CONFIG, &[APPLY, &["-var", "previous_outputs={}"]].concat())?.expect_ok();
    add(tree, "rolling_upgrades = false")?;
    expect_refusal(&cluster.plan()?, "lunawk01 differs in machine.env");
    tree.edit(FILE, "rolling_upgrades = false", "")?;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.reboots()?, [11, WORKER]);
    assert!(cluster.site().etcd_shell(11, "etcdctl get /test")?.contains("kept"));
    cluster.expect_settled()
}
