//! Applies `compute` with the real bpg/proxmox, and inspects the VMs in the mock of its API.

use std::error::Error;

use proxmox_server::Server;
use serde_json::json;
use tests::{Outcome, Run, page};

use super::{APPLY, CLUSTER, COMPUTE, FILE, GUIDE, PLAN, add, expect_refusal};
use crate::tree::{Tree, replace};

const ON: &str = "firewall = true";
const OFF: &str = "firewall = false";

struct Vms {
    tree: Tree,
    proxmox: Server,
}

impl Vms {
    fn create(mut tree: Tree, settings: &str) -> Result<Self, Box<dyn Error>> {
        let proxmox = tree.start_proxmox()?;
        tree.set("TF_VAR_started", "false");
        tree.pretend_artifacts()?;
        tree.edit(FILE, "workers       = 3", "workers       = 1")?;
        add(&tree, settings)?;
        tree.terragrunt(COMPUTE, APPLY)?.expect_ok();
        Ok(Self { tree, proxmox })
    }

    fn change(&self, from: &str, to: &str) -> Result<Run, Box<dyn Error>> {
        self.tree.edit(FILE, from, to)?;
        self.tree.terragrunt(COMPUTE, APPLY)
    }

    fn set_on_worker(&self, path: &str, parameters: &[(&str, &str)]) -> Outcome {
        let node = self.proxmox.vms()["102021"]["node"].as_str().ok_or("a node")?.to_owned();
        let path = format!("/nodes/{node}/qemu/102021/{path}");
        Ok(self.proxmox.pvesh("PUT", &path, parameters).map_err(|error| error.to_string())?)
    }

    #[track_caller]
    fn expect_filtering(&self, is_filtering: bool) {
        let vms = self.proxmox.vms();
        assert_eq!(vms.len(), 4);
        for vm in vms.values() {
            let drops = vm["options"]["enable"] == 1 && vm["options"]["policy_in"] == "DROP";
            assert_eq!(drops, is_filtering, "{vm}");
            let rules = vm["rules"].as_array().into_iter().flatten();
            let actions: Vec<_> = rules.map(|rule| [&rule["action"], &rule["enable"]]).collect();
            assert_eq!(json!(actions), json!([["talos-102", 1]]));
        }
    }
}

#[test]
fn the_firewall_is_turned_off_and_on_without_deleting_a_rule() -> Outcome {
    let vms = Vms::create(Tree::new()?, ON)?;
    vms.expect_filtering(true);
    for (from, to) in [(ON, OFF), (OFF, ON)] {
        vms.change(from, to)?.expect_ok();
        vms.expect_filtering(to == ON);
        vms.tree.terragrunt(COMPUTE, PLAN)?.expect_ok();
    }
    assert!(vms.proxmox.calls().iter().all(|call| call.method != "DELETE"));
    Ok(())
}

#[test]
fn a_larger_disk_leaves_volumes_and_an_operators_firewall_alone() -> Outcome {
    let vms = Vms::create(Tree::new()?, "")?;
    vms.set_on_worker("config", &[("scsi1", "rbd-vm:vm-9999-pvc-1,format=raw,size=10G")])?;
    vms.set_on_worker("firewall/options", &[("enable", "1"), ("policy_in", "DROP")])?;
    let before = vms.proxmox.vms().remove("102021").ok_or("the worker")?;
    let larger = "node_overrides = { lunawk01 = { disk_gb = 200, cores = 8 } }";
    let apply = vms.change("node_overrides = {}", larger)?;
    apply.expect_ok();
    apply.expect_output("/qemu/102021/resize --disk scsi0 --size 200G");
    let after = &vms.proxmox.vms()["102021"];
    assert_eq!(after["config"]["cores"], 8);
    assert_eq!(after["config"]["scsi1"], before["config"]["scsi1"]);
    assert_eq!(after["options"], before["options"]);

    vms.set_on_worker("resize", &[("disk", "scsi0"), ("size", "200G")])?;
    let plan = vms.tree.terragrunt(COMPUTE, PLAN)?;
    assert!(plan.is_ok() && !plan.text.contains("resize"), "{plan}");
    Ok(())
}

#[test]
fn fewer_control_planes_change_no_other_vm() -> Outcome {
    let mut vms = Vms::create(Tree::new()?, ON)?;
    let ids = |tree: &Tree| tree.json(COMPUTE, &["output", "-json", "machine_ids"]);
    let (mut expected, before) = (vms.proxmox.vms(), ids(&vms.tree)?);
    vms.tree.set("REMOVED_NODES", "lunacp03");
    expect_refusal(&vms.change("controlplanes = 3", "controlplanes = 1")?, "members: lunacp02.");
    vms.tree.set("REMOVED_NODES", "lunacp02,lunacp03");
    vms.tree.terragrunt(COMPUTE, APPLY)?.expect_ok();
    expected.retain(|id, _| id.ends_with('1'));
    assert_eq!(vms.proxmox.vms(), expected);
    let kept = json!({"lunacp01": before["lunacp01"], "lunawk01": before["lunawk01"]});
    assert_eq!(ids(&vms.tree)?, kept);
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn the_vms_of_a_dead_host_move_as_the_guide_says() -> Outcome {
        let vms = Vms::create(Tree::new()?, ON)?;
        let ids = || vms.tree.json(COMPUTE, &["output", "-json", "machine_ids"]);
        let before = ids()?;
        vms.proxmox.stop_node("pve03");
        vms.proxmox.move_vms("pve03", "pve02");
        let commands = page::code(GUIDE, "### A Proxmox host is dead", "shell")?.concat();
        let commands = commands.replace("terragrunt apply", "terragrunt apply -auto-approve");
        vms.tree.shell(COMPUTE, &format!("set -e\n{commands}"))?.expect_ok();
        vms.tree.terragrunt(COMPUTE, PLAN)?.expect_ok();
        vms.expect_filtering(true);
        assert_eq!(ids()?, before);
        Ok(())
    }

    /// The VMs of a release, in a tree that has today's modules, and optionally its shared files.
    fn upgraded(release: &str, is_whole_tree: bool) -> Result<Vms, Box<dyn Error>> {
        let vms = Vms::create(Tree::of_release(release)?, ON)?;
        let current = Tree::new()?;
        replace(&vms.tree.module(""), &current.module(""))?;
        for directory in ["common", "artifacts"].into_iter().filter(|_| is_whole_tree) {
            replace(&vms.tree.live(directory), &current.live(directory))?;
        }
        vms.tree.terragrunt(COMPUTE, &["init", "-upgrade"])?.expect_ok();
        Ok(vms)
    }

    #[test]
    fn the_vms_of_0_5_0_do_not_change_and_their_firewall_turns_off() -> Outcome {
        for is_whole_tree in [false, true] {
            let vms = upgraded("0.5.0", is_whole_tree)?;
            let before = vms.proxmox.vms();
            // This records the shorter wait for the guest agent, which only the state has.
            vms.tree.terragrunt(COMPUTE, APPLY)?.expect_ok();
            assert_eq!(vms.proxmox.vms(), before);
            vms.tree.terragrunt(COMPUTE, PLAN)?.expect_ok();
            vms.change(ON, OFF)?.expect_ok();
            vms.expect_filtering(false);
        }
        Ok(())
    }

    #[test]
    fn the_vms_of_0_7_0_plan_no_change() -> Outcome {
        for is_whole_tree in [false, true] {
            upgraded("0.7.0", is_whole_tree)?.tree.terragrunt(COMPUTE, PLAN)?.expect_ok();
        }
        Ok(())
    }

    #[test]
    fn existing_vms_are_imported_without_a_replacement() -> Outcome {
        let vms = Vms::create(Tree::new()?, "")?;
        std::fs::remove_file(vms.tree.state(COMPUTE))?;
        for (id, vm) in vms.proxmox.vms() {
            let address = format!("proxmox_virtual_environment_vm.node[{}]", vm["config"]["name"]);
            let import = format!("cd compute && terragrunt import '{address}' {}/{id}", vm["node"]);
            vms.tree.shell(CLUSTER, &import)?.expect_ok();
        }
        let apply = vms.tree.terragrunt(COMPUTE, APPLY)?;
        apply.expect_ok();
        apply.expect_output(" 0 destroyed");
        Ok(())
    }
}
