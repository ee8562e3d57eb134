//! The tree of each earlier release works unchanged with the current modules and provider.

use lab::repository;
use tests::Outcome;

use crate::tree::{Tree, replace};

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
    let plan = tree.all("common", &["plan", "-no-color", "-detailed-exitcode"])?;
    assert_eq!(plan.code, 0, "{plan}");
    apply()?.expect_ok();
    assert!(outputs()?["machine_configurations"] == before);
    Ok(())
}
