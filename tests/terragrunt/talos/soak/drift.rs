//! Real Talos nodes that were changed by other means.

use tests::{Outcome, cluster::until};

use super::interruptions::{created, quoted};
use crate::talos::{BOOTSTRAP, FILE, add, cluster::WORKER, expect_refusal};

#[test]
fn kubernetes_that_was_upgraded_by_other_means_is_not_downgraded() -> Outcome {
    let cluster = created()?;
    let image = "ghcr.io/siderolabs/kubelet:v1.31.5";
    let patch = format!(r#"patch mc -p '{{"machine":{{"kubelet":{{"image":"{image}"}}}}}}'"#);
    cluster.talosctl(WORKER, &patch)?.expect_ok();
    add(&cluster.tree, "worker_patches = [jsonencode({ machine = { certSANs = [\"a.test\"] } })]")?;
    expect_refusal(&cluster.apply()?, "artifact_overrides.kubernetes_version = \"v1.31.5\"");
    cluster.talosctl(WORKER, "get kubeletspec -o yaml")?.expect_output(image);

    let pin = "artifact_overrides = { kubernetes_version = \"v1.31.5\" }";
    cluster.tree.edit(FILE, "artifact_overrides = {}", pin)?;
    cluster.apply()?.expect_ok();
    cluster.tree.edit(FILE, pin, "artifact_overrides = {}")?;
    cluster.apply()?.expect_ok();
    cluster.talosctl(WORKER, "get kubeletspec -o yaml")?.expect_output("kubelet:v1.31.4");
    Ok(())
}

#[test]
fn a_manual_patch_is_repaired_by_the_printed_command_or_by_a_rollout() -> Outcome {
    let cluster = created()?;
    let patch = r#"patch mc -p '{"machine":{"sysctls":{"net.core.somaxconn":"4321"}}}'"#;
    let is_patched = || {
        let run = cluster.talosctl(WORKER, "get machineconfig v1alpha1 -o yaml");
        run.map(|configuration| configuration.text.contains("4321"))
    };
    cluster.talosctl(WORKER, patch)?.expect_ok();
    assert!(is_patched()?);
    let command = quoted(&cluster.plan()?.text, "terragrunt apply -replace", "]'")?;
    cluster.tree.shell(BOOTSTRAP, &format!("{command} -auto-approve"))?.expect_ok();
    assert!(!is_patched()?);

    cluster.talosctl(WORKER, patch)?.expect_ok();
    cluster.tree.edit(FILE, "rolling_upgrades = false", "")?;
    cluster.apply()?.expect_ok();
    assert!(!is_patched()?);
    cluster.expect_settled()
}

#[test]
fn a_wiped_node_is_configured_by_the_printed_command() -> Outcome {
    let cluster = created()?;
    cluster.site().wipe(WORKER)?;
    cluster.site().start(WORKER)?;
    let answers = |call| cluster.talosctl(WORKER, call).is_ok_and(|run| run.is_ok());
    until("the node is in maintenance mode", || answers("get version --insecure"))?;
    let command = quoted(&cluster.plan()?.text, "terragrunt apply -replace", "]'")?;
    cluster.tree.shell(BOOTSTRAP, &format!("{command} -auto-approve"))?.expect_ok();
    until("the node accepts the cluster's credentials", || answers("get kubeletspec"))
}

#[test]
fn with_talos_1_14_a_change_reboots_and_an_upgrade_has_a_drain_timeout() -> Outcome {
    let mut cluster = created()?;
    cluster.tree.set("AS_1_14", "1");
    cluster.tree.edit(FILE, "rolling_upgrades = false", "drain_timeout = \"30m\"")?;
    add(&cluster.tree, "worker_patches = [jsonencode({ machine = { env = { A = \"b\" } } })]")?;
    cluster.apply()?.expect_ok();
    assert_eq!(cluster.reboots()?, [WORKER]);
    cluster.talosctl(WORKER, "get machineconfig v1alpha1 -o yaml")?.expect_output("A: b");
    cluster.tree.pretend_versions("v1.11.6", "1.31.4")?;
    let apply = cluster.apply()?;
    apply.expect_ok();
    apply.expect_output("draining for 30m");
    cluster.expect_settled()
}
