//! Control planes and a worker of real Talos, from their first configuration to an upgrade.

use std::collections::BTreeSet;

use tests::{Outcome, cluster::until};

use super::{
    BOOTSTRAP, FILE, add,
    cluster::{Cluster, WORKER},
    expect_refusal,
};
use crate::tree::Tree;

#[test]
fn a_new_version_is_reported_and_an_unsafe_one_is_refused() -> Outcome {
    let cluster = Cluster::boot(Tree::new()?, 1)?;
    let tree = &cluster.tree;
    add(tree, "rolling_upgrades = false")?;
    cluster.apply()?.expect_ok();
    let nightly = || tree.shell(BOOTSTRAP, "sh ../../../nightly.sh");
    until("all nodes are ready", || nightly().is_ok_and(|night| night.is_ok()))?;

    // Without rolling_upgrades, a new version is only reported.
    tree.pretend_versions("v1.11.6", "1.31.4")?;
    cluster.apply()?.expect_ok();
    cluster.site().stop(WORKER)?;
    let night = nightly()?;
    assert_eq!(night.code, 2, "{night}");
    night.expect_output("- lunacp01 runs Talos v1.11.5, not v1.11.6");
    night.expect_output("- lunawk01 is unreachable, or not configured");
    cluster.site().start(WORKER)?;

    tree.edit(FILE, "rolling_upgrades = false", "")?;
    for (talos, kubernetes, refusal) in [
        ("v1.13.0", "1.31.4", "v1.13.0 skips a minor version"),
        ("v1.11.4", "1.31.4", "v1.11.4 is a downgrade"),
        ("v1.11.5", "1.33.0", "v1.33.0 skips a minor version"),
    ] {
        tree.pretend_versions(talos, kubernetes)?;
        expect_refusal(&cluster.plan()?, refusal);
    }

    // Without --nodes, talosctl would reboot all nodes at once.
    tree.pretend_versions("v1.11.4", "1.31.4")?;
    let mut advised = BTreeSet::new();
    until("the plan advises a rollback", || {
        let text = cluster.plan().map_or_default(|plan| plan.text);
        let addresses = text.split("--nodes").skip(1).filter_map(|rest| rest.split_once('`'));
        advised = addresses.map(|(address, _)| address.trim().to_owned()).collect();
        !advised.is_empty()
    })?;
    assert_eq!(advised, BTreeSet::from(["fd00:102::11".to_owned()]));
    Ok(())
}

#[test]
fn a_cluster_is_created_and_upgraded_one_node_at_a_time() -> Outcome {
    let cluster = Cluster::boot(Tree::new()?, 3)?;
    let tree = &cluster.tree;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.voters()?, 3);
    let has_vip = |node: &u8| {
        let addresses = cluster.talosctl(*node, "get addresses");
        addresses.is_ok_and(|addresses| addresses.text.contains("fd00:102::10/"))
    };
    until("one control plane has the VIP", || {
        [11, 12, 13].into_iter().filter(has_vip).count() == 1
    })?;

    tree.pretend_versions("v1.11.6", "1.31.5")?;
    let plan = cluster.plan()?;
    for name in ["lunacp01", "lunacp02", "lunacp03", "lunawk01"] {
        plan.expect_output(&format!(
            "{name}: install factory.test/nocloud-installer/2c80398a:v1.11.6 and reboot; apply the \
             configuration; Kubernetes v1.31.4 to v1.31.5, Talos v1.11.5 to v1.11.6"
        ));
    }
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.reboots()?, [11, 12, 13, WORKER]);
    assert_eq!(cluster.voters()?, 3);
    cluster.expect_settled()
}
