//! The units of a Talos cluster. Every test uses the staging cluster.

mod addresses;
mod cluster;
mod nodes;
mod patches;
mod protection;
mod secrets;
mod soak;
mod vms;

use std::{error::Error, fs};

use serde_json::Value as Json;
use tests::{Outcome, Run};

use crate::tree::Tree;

const GUIDE: &str = "docs/guides/talos-clusters.md";
const CLUSTER: &str = "clusters/cluster-102";
const FILE: &str = "clusters/cluster-102/cluster.hcl";
const COMPUTE: &str = "clusters/cluster-102/compute";
const CONFIG: &str = "clusters/cluster-102/config";
const BOOTSTRAP: &str = "clusters/cluster-102/bootstrap";

const APPLY: &[&str] = &["apply", "-auto-approve", "-no-color"];
const PLAN: &[&str] = &["plan", "-detailed-exitcode", "-no-color"];

/// Adds settings to the cluster's file.
fn add(tree: &Tree, settings: &str) -> Outcome {
    tree.edit(FILE, "locals {\n", &format!("locals {{\n{settings}\n"))
}

fn set_mode(tree: &Tree, from: &str, to: &str) -> Outcome {
    let line = |mode| format!("mode        = \"{mode}\"");
    tree.edit("common/install-schematic.hcl", &line(from), &line(to))
}

#[track_caller]
fn expect_refusal(run: &Run, words: &str) {
    assert_eq!(run.code, 1, "{run}");
    run.expect_output(words);
}

/// Applies `config`, and returns the documents of each node's machine configuration by node name.
fn configure(tree: &Tree) -> Result<Json, Box<dyn Error>> {
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    let directory = tempfile::tempdir()?;
    fs::copy(tree.state(CONFIG), directory.path().join("config.json"))?;
    let decode = r#"output "nodes" {
      value = {
        for name, text in jsondecode(file("config.json")).outputs.machine_configurations.value :
        name => [for document in split("\n---\n", text) : yamldecode(document)]
      }
    }"#;
    fs::write(directory.path().join("main.tf"), decode)?;
    tree.tofu(directory.path(), APPLY)?.expect_ok();
    let state = fs::read(directory.path().join("terraform.tfstate"))?;
    let mut state: Json = serde_json::from_slice(&state)?;
    Ok(state["outputs"]["nodes"]["value"].take())
}

/// The argument with which `config` continues a cluster that has unnumbered BGP, and etcd on the
/// loopbacks. No new cluster gets those.
fn on_loopbacks(tree: &Tree) -> Result<String, Box<dyn Error>> {
    let node = serde_json::json!({
        "machine": {"network": {"interfaces": [{"routes": [{"metric": 200_u32 << 24}]}]}},
        "cluster": {"etcd": {"advertisedSubnets": ["fd00:255:102::/64"]}},
    });
    let outputs =
        serde_json::json!({"machine_configurations": {"value": {"lunacp00": node.to_string()}}});
    let file = tree.live("loopbacks.tfvars.json");
    fs::write(&file, serde_json::json!({"previous_outputs": outputs}).to_string())?;
    Ok(format!("-var-file={}", file.display()))
}
