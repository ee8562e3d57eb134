//! Rollouts on real Talos that reboot, fail, resume and are reverted.

use std::error::Error;

use tests::{Outcome, Run};

use crate::{
    talos::{
        BOOTSTRAP, FILE, add,
        cluster::{Cluster, WORKER},
        expect_refusal,
    },
    tree::Tree,
};

fn created() -> Result<Cluster, Box<dyn Error>> {
    let cluster = Cluster::boot(Tree::new()?, 3)?;
    cluster.apply()?.expect_ok();
    Ok(cluster)
}

/// An apply that is expected to time out, but not during a reboot, which can take a minute.
fn impatient_apply(cluster: &mut Cluster) -> Result<Run, Box<dyn Error>> {
    cluster.tree.set("TF_VAR_health_timeout_seconds", "90");
    let run = cluster.apply();
    cluster.tree.unset("TF_VAR_health_timeout_seconds");
    run
}

fn etcd_patch(argument: &str) -> String {
    format!(
        "controlplane_patches = [jsonencode({{ cluster = {{ etcd = {{ extraArgs = {{ {argument} }} \
         }} }} }})]"
    )
}

#[test]
fn a_change_that_breaks_etcd_stops_at_one_node_and_is_reverted() -> Outcome {
    let mut cluster = created()?;
    let (broken, working) =
        (etcd_patch("no-such-flag = \"1\""), etcd_patch("snapshot-count = \"4321\""));
    add(&cluster.tree, &broken)?;
    let stopped = "Stopped at lunacp01: lunacp01 has no etcd member that votes";
    expect_refusal(&impatient_apply(&mut cluster)?, stopped);
    // Neither a retry nor another edit reaches the next node.
    add(&cluster.tree, "worker_patches = [jsonencode({ machine = { env = { A = \"b\" } } })]")?;
    expect_refusal(&impatient_apply(&mut cluster)?, "Stopped at lunacp02");
    for node in [12, 13, WORKER] {
        assert!(!cluster.site().log(node)?.contains("mode reboot"), "{node}");
    }

    cluster.tree.edit(FILE, &broken, "")?;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.voters()?, 3);
    cluster.expect_settled()?;

    // A saved plan, whose observation is not repeated.
    add(&cluster.tree, &working)?;
    cluster.plan()?.expect_output("lunacp03: apply the configuration and reboot");
    let saved = "terragrunt run --all --out-dir \"$HOME/plans\"";
    let commands = format!("{saved} plan && {saved} apply");
    cluster.tree.shell(BOOTSTRAP, &commands)?.expect_ok();
    for node in [11, 12, 13] {
        cluster.talosctl(node, "processes")?.expect_output("--snapshot-count=4321");
    }
    cluster.expect_settled()
}

#[test]
fn an_upgrade_that_leaves_a_node_unhealthy_is_rolled_back() -> Outcome {
    let mut cluster = Cluster::boot(Tree::new()?, 1)?;
    cluster.apply()?.expect_ok();
    // The site's registry has no such kubelet.
    cluster.tree.pretend_versions("v1.11.6", "1.31.9")?;
    expect_refusal(&impatient_apply(&mut cluster)?, "Stopped at lunacp01");
    cluster.tree.pretend_versions("v1.11.5", "1.31.4")?;
    let revert = cluster.apply()?;
    revert.expect_ok();
    revert.expect_output("lunacp01: reboot into the previous installation");
    assert!(!cluster.site().log(WORKER)?.contains("mode reboot"));
    cluster.expect_settled()
}

#[test]
fn a_lost_node_stops_an_upgrade_but_not_its_own_replacement() -> Outcome {
    let mut cluster = created()?;
    cluster.site().wipe(13)?;
    cluster.tree.pretend_versions("v1.11.6", "1.31.4")?;
    expect_refusal(&impatient_apply(&mut cluster)?, "Stopped at lunacp03: lunacp03 is unreachable");
    assert_eq!(cluster.reboots()?, [0_u8; 0]);

    cluster.tree.pretend_versions("v1.11.5", "1.31.4")?;
    cluster.apply()?.expect_ok();

    cluster.tree.pretend_versions("v1.11.6", "1.31.4")?;
    cluster.site().start(13)?;
    cluster.pretend_vms(Some(13))?;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.reboots()?, [11, 12, WORKER]);
    assert_eq!(cluster.voters()?, 3);

    // A container does not install the configured version, so this node lags as after a manual
    // rollback.
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.reboots()?, [11, 12, WORKER, 13]);
    cluster.expect_settled()
}
