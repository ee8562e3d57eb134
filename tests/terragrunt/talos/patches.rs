//! Patches of the machine configuration: whom they reach, how large they may be, and whether Talos
//! accepts the result.

use std::{error::Error, fs, os::unix::fs::PermissionsExt, process::Command};

use lab::Home;
use serde_json::{Value as Json, json};
use tests::{Outcome, Run, page};

use super::{
    APPLY, BOOTSTRAP, CLUSTER, COMPUTE, CONFIG, FILE, PLAN, add, configure, expect_refusal,
    set_mode,
};
use crate::tree::{Tree, files};

const GUIDE: &str = "docs/guides/talos-clusters.md";
const METRICS: &str = r#"yamlencode({ cluster = { etcd = { extraArgs = { listen-metrics-urls = "http://0.0.0.0:2381" } } } })"#;

/// A tree with the versions that `common/versions.hcl` ships.
fn shipped_tree() -> Result<Tree, Box<dyn Error>> {
    let tree = Tree::new()?;
    let path = lab::repository::root().join("terragrunt-examples/live/common/versions.hcl");
    let text = fs::read_to_string(path)?;
    fs::write(tree.live("common/versions.hcl"), &text)?;
    let version = |name: &str| {
        let line = text.lines().find(|line| line.trim().starts_with(name));
        line.and_then(|line| line.split('"').nth(1)).ok_or("a version")
    };
    tree.pretend_versions(version("talos_version")?, version("kubernetes_version")?)?;
    Ok(tree)
}

#[track_caller]
fn expect_valid(tree: &Tree) -> Outcome {
    let talosctl = lab::talos::talosctl(&Home::open()?)?.join("talosctl");
    let texts = tree.json(CONFIG, &["output", "-json", "machine_configurations"])?;
    let texts = texts.as_object().ok_or("a map")?;
    assert_eq!(texts.len(), 6);
    for (name, text) in texts {
        let file = tree.live(name);
        fs::write(&file, text.as_str().ok_or("a text")?)?;
        let mut validate = Command::new(&talosctl);
        validate.args(["validate", "--strict", "--mode", "cloud", "--config"]);
        Run::from(validate.arg(file).output()?).expect_ok();
    }
    Ok(())
}

#[test]
fn talos_accepts_the_shipped_versions_in_both_modes() -> Outcome {
    let tree = shipped_tree()?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    expect_valid(&tree)?;
    set_mode(&tree, "factory", "imager")?;
    add(&tree, "bgp = true")?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    expect_valid(&tree)
}

#[test]
fn the_patches_of_the_guide_reach_their_role_and_node() -> Outcome {
    let tree = shipped_tree()?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    let settings = page::code(GUIDE, "### Change the machine configuration", "hcl")?;
    tree.edit(FILE, "node_overrides = {}", &settings.concat())?;
    tree.terragrunt(CONFIG, PLAN)?
        .expect_output("change of cluster.etcd at once, but it takes effect only after a reboot");

    let nodes = configure(&tree)?;
    let having = |pointer: &str| -> Vec<&String> {
        let nodes = nodes.as_object().into_iter().flatten();
        let found = nodes.filter(|(_, documents)| documents.pointer(pointer).is_some());
        found.map(|(name, _)| name).collect()
    };
    assert_eq!(having("/0/cluster/etcd/extraArgs"), ["lunacp01", "lunacp02", "lunacp03"]);
    assert_eq!(having("/0/machine/sysctls"), ["lunawk01", "lunawk02", "lunawk03"]);
    assert_eq!(having("/0/machine/nodeLabels/gpu"), ["lunawk01"]);
    tree.terragrunt(COMPUTE, &["plan"])?.expect_ok();
    expect_valid(&tree)
}

#[test]
fn a_patch_that_workers_reject_is_refused_by_the_first_plan() -> Outcome {
    let tree = shipped_tree()?;
    let operation = r#"jsonencode([{ op = "add", path = "/machine/features/kubernetesTalosAPIAccess", value = {} }])"#;
    let mut written = "node_overrides = {}".to_owned();
    for (setting, refusal) in [
        (
            format!("config_patches = [{METRICS}]"),
            "sets cluster.etcd, which Talos accepts only on control planes. Move that to \
             controlplane_patches.",
        ),
        (
            format!("node_overrides = {{ lunawk02 = {{ config_patches = [{operation}] }} }}"),
            "sets kubernetesTalosAPIAccess,",
        ),
        (
            format!("node_overrides = {{ lunacp09 = {{ config_patches = [{METRICS}] }} }}"),
            "patches for unknown nodes: lunacp09.",
        ),
    ] {
        tree.edit(FILE, &written, &setting)?;
        written = setting;
        expect_refusal(&tree.terragrunt(CONFIG, PLAN)?, refusal);
    }
    Ok(())
}

/// The variables that Terragrunt generated for `bootstrap`, which no other user can read.
fn variables_of_bootstrap(tree: &Tree) -> Result<Json, Box<dyn Error>> {
    let unit = tree.live(BOOTSTRAP);
    let mut files = files(&unit)?.into_iter();
    let file = files.find(|file| file.ends_with("nodes.auto.tfvars.json"));
    let file = unit.join(file.ok_or("a file of variables")?);
    assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
    Ok(serde_json::from_slice(&fs::read(file)?)?)
}

#[test]
fn a_manifest_of_one_megabyte_is_installed_as_the_guide_says() -> Outcome {
    let tree = shipped_tree()?;
    tree.pretend(COMPUTE, &json!({"machine_ids": {"lunacp01": "1"}}))?;
    // Cilium's scripts use such variables.
    let line = "# cp ${BIN_PATH}/cilium-mount $${HOME} %{ if }\n";
    let lines = 1_000_000 / line.len();
    fs::write(tree.live(CLUSTER).join("cilium.yaml"), line.repeat(lines))?;
    add(&tree, &page::code(GUIDE, "## 6. ", "hcl")?.concat())?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    tree.terragrunt(BOOTSTRAP, &["plan"])?.expect_ok();
    let variables = variables_of_bootstrap(&tree)?;
    let text = variables["machine_configurations"]["lunacp01"].as_str();
    assert_eq!(text.ok_or("a text")?.matches(line).count(), lines);
    Ok(())
}

#[test]
fn the_largest_cluster_plans() -> Outcome {
    let tree = shipped_tree()?;
    tree.pretend(COMPUTE, &json!({"machine_ids": {"lunacp01": "1"}}))?;
    tree.edit(FILE, "controlplanes = 3", "controlplanes = 7")?;
    tree.edit(FILE, "workers       = 3", "workers       = 79")?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    let plan = tree.terragrunt(BOOTSTRAP, &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("update[\"lunawk79\"] will be created");
    Ok(())
}
