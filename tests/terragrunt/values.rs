//! The values of the live tree: each cluster's name and machines, and where each version is set.

use std::{error::Error, fs, path::Path};

use serde_json::{Value as Json, json};
use tests::Outcome;

use crate::{
    layout::CLUSTERS,
    tree::{SHARED_INSTALLER, SHARED_ISO, Tree, copy, files},
};

const NODES: [&str; 3] = ["pve01", "pve02", "pve03"];

/// The variables of a unit's module, including those from its settings, without nulls.
pub(crate) fn inputs(tree: &Tree, unit: &str) -> Result<Json, Box<dyn Error>> {
    let rendered = tree.json(unit, &["render", "--format", "json"])?;
    let mut inputs = rendered["inputs"].as_object().ok_or("inputs")?.clone();
    for name in ["settings", "patches"] {
        let contents = rendered["generate"][name]["contents"].as_str().unwrap_or("{}");
        inputs.append(&mut serde_json::from_str(contents)?);
    }
    let mut variables = serde_json::Map::new();
    if let Some(settings) = inputs.remove("settings") {
        let kind = if tree.live(unit).join("ca.hcl").exists() { "ca" } else { "cluster" };
        let given =
            json!({"kind": kind, "settings": settings, "artifacts": inputs.remove("artifacts")});
        let scratch = tempfile::tempdir()?;
        copy(&tree.module("settings"), scratch.path())?;
        let module = scratch.path().join(if unit.starts_with("etcd") { "etcd" } else { "talos" });
        fs::write(module.join("terraform.tfvars.json"), given.to_string())?;
        tree.tofu(&module, &["get"])?.expect_ok();
        tree.tofu(&module, &["apply", "-auto-approve", "-no-color"])?.expect_ok();
        variables =
            serde_json::from_str(&tree.tofu(&module, &["output", "-json", "variables"])?.text)?;
    }
    variables.append(&mut inputs);
    Ok(without_nulls(variables.into()))
}

fn without_nulls(value: Json) -> Json {
    let Json::Object(entries) = value else { return value };
    let set = entries.into_iter().filter(|(_, value)| !value.is_null());
    set.map(|(name, value)| (name, without_nulls(value))).collect()
}

#[test]
fn cluster_values_derive_from_the_cluster_number() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    for (id, name, _) in CLUSTERS {
        let number: u32 = id.parse()?;
        let cluster = format!("clusters/cluster-{id}");
        let compute = inputs(&tree, &format!("{cluster}/compute"))?;
        let config = inputs(&tree, &format!("{cluster}/config"))?;
        let network = json!({
            "bridge_public": "vmbr0",
            "vlan_public": number,
            "bridge_mesh": format!("vnet{id}"),
            "vlan_mesh": 0,
            "public_mtu": 1500,
            "mesh_mtu": 8930,
            "use_sdn": true,
            "ipv6": true,
        });
        for unit in [&compute, &config] {
            assert_eq!(unit["cluster_name"], name);
            assert_eq!(unit["cluster_id"], number);
            assert_eq!(unit["controlplanes"], 3);
            assert_eq!(unit["workers"], 3);
            assert_eq!(unit["proxmox_nodes"], json!(NODES));
            assert_eq!(unit["network"], network, "{cluster}");
            assert_eq!(unit["gua_prefix"], Json::Null, "no address of a third party");
            assert_eq!(unit["artifact_overrides"], json!({}));
            assert_eq!(unit["talos_version"], "v1.11.5");
            assert_eq!(unit["kubernetes_version"], "1.31.4");
        }
        assert_eq!(compute["storage_default"], "rbd-vm");
        assert_eq!(
            compute["talos_image_file_ids"],
            json!({"pve01": SHARED_ISO, "pve02": SHARED_ISO, "pve03": SHARED_ISO})
        );
        assert_eq!(config["installer_image"], SHARED_INSTALLER);
        // One production machine has more resources than the others, and a device.
        let overrides = match name {
            "sol" => json!({"solwk01": {
                "cores": 8, "memory_mb": 32768, "gpu_passthrough": {"mapping": "gpu"},
            }}),
            _ => json!({}),
        };
        assert_eq!(compute["node_overrides"], overrides, "{cluster}");
        let bootstrap = inputs(&tree, &format!("{cluster}/bootstrap"))?;
        assert_eq!(bootstrap["cilium_version"], "1.18.4");
        let names: Vec<_> = (1..=3)
            .map(|i| format!("{name}cp0{i}"))
            .chain((1..=3).map(|i| format!("{name}wk0{i}")))
            .collect();
        let machines = bootstrap["machine_ids"].as_object().ok_or("nodes by name")?;
        assert!(machines.keys().eq(&names), "{machines:?}");
        let text = fs::read_to_string(tree.live(&cluster).join("cluster.hcl"))?;
        let hostnames = NODES.map(|node| format!("\"{node}.example.org\"")).join(", ");
        let line = format!("  proxmox_hostnames = [{hostnames}]\n");
        assert!(text.contains(&line), "{text}");
    }
    Ok(())
}

#[test]
fn a_version_is_set_in_one_place() -> Outcome {
    let tree = Tree::new()?;
    let versions = fs::read_to_string(tree.live("common/versions.hcl"))?;
    let printed = ["v1.11.5", "1.31.4", "nocloud", "amd64", "1.18.4"];
    for version in printed {
        let line = format!("= \"{version}\"\n");
        assert_eq!(versions.matches(&line).count(), 1, "{version}: {versions}");
    }
    for file in files(&tree.live(""))? {
        let is_code = Path::new(&file).extension().is_some_and(|end| end == "hcl");
        if !is_code || file == "common/versions.hcl" {
            continue;
        }
        let text = fs::read_to_string(tree.live(&file))?;
        for (number, line) in text.lines().enumerate() {
            let code = line.split('#').next().unwrap_or_default();
            let again = printed.iter().find(|version| code.contains(**version));
            assert_eq!(again, None, "{file}:{}: {line}", number + 1);
        }
    }
    Ok(())
}

#[test]
fn a_cluster_without_a_prefix_of_its_own_has_none() -> Outcome {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.edit("common/ipv6-prefixes.hcl", "# \"101\"", "\"101\"")?;
    for unit in ["compute", "config"] {
        for (id, prefix) in [("101", json!("2001:db8:0:101::/64")), ("102", Json::Null)] {
            let found = inputs(&tree, &format!("clusters/cluster-{id}/{unit}"))?;
            assert_eq!(found["gua_prefix"], prefix, "{id}/{unit}");
        }
    }
    Ok(())
}

/// Talos applies a change of these images without a reboot (`CanApplyImmediate`).
#[test]
fn an_upgrade_changes_only_the_images_in_a_machine_configuration() -> Outcome {
    let (tree, unit) = (Tree::new()?, "clusters/cluster-103/config");
    let generated = |version| -> Result<Vec<String>, Box<dyn Error>> {
        tree.pretend_artifacts_of(version)?;
        tree.terragrunt(unit, &["apply", "-auto-approve"])?.expect_ok();
        let all = tree.json(unit, &["output", "-json", "machine_configurations"])?;
        let lines = all["terracp01"].as_str().ok_or("a text")?.lines();
        Ok(lines.filter(|line| !line.contains("image: ")).map(str::to_owned).collect())
    };
    // The oldest supported Talos provider generates other defaults for these two versions.
    assert_eq!(generated("v1.7.7")?, generated("v1.8.4")?);
    Ok(())
}
