//! A cluster uses the shared artifacts or overrides them.

use std::fs;

use tests::{Outcome, Run};

use crate::tree::{SHARED_INSTALLER, SHARED_ISO, Tree};

const STAGING: &str = "clusters/cluster-102";
const NETWORKS: &str = "common/0-sdn-setup";
const OWN_ISO: &str = "resources:iso/talos-frr-v1.12.0-nocloud-amd64.iso";
const OWN_INSTALLER: &str = "registry.example.org/infra/talos-frr-installer:v1.12.0-frr-1.0.19";

/// A tree with shared artifacts, in which staging has this override.
fn overridden(overrides: &str) -> Result<Tree, Box<dyn std::error::Error>> {
    let tree = Tree::new()?;
    tree.pretend_artifacts()?;
    tree.edit(&format!("{STAGING}/cluster.hcl"), "artifact_overrides = {}", overrides)?;
    Ok(tree)
}

fn complete() -> String {
    format!(
        "artifact_overrides = {{\n installer_image = \"{OWN_INSTALLER}\"\n iso_file_id = \
         \"{OWN_ISO}\"\n talos_version = \"v1.12.0\"\n kubernetes_version = \"v1.32.0\"\n}}"
    )
}

fn dependencies(tree: &Tree, unit: &str) -> Result<Vec<String>, Box<dyn std::error::Error>> {
    let found = tree.json("", &["find", "--json", "--dependencies"])?;
    let path = format!("{STAGING}/{unit}");
    let unit = found
        .as_array()
        .into_iter()
        .flatten()
        .find(|found| found["path"] == path.as_str())
        .ok_or("the unit is there")?;
    let mut names: Vec<_> = unit["dependencies"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|name| name.as_str().map(ToOwned::to_owned))
        .collect();
    names.sort();
    Ok(names)
}

fn plan(tree: &Tree, unit: &str) -> Result<Run, Box<dyn std::error::Error>> {
    tree.terragrunt(&format!("{STAGING}/{unit}"), &["plan", "-no-color"])
}

#[test]
fn a_complete_override_needs_no_shared_artifact() -> Outcome {
    let tree = overridden(&complete())?;
    // Not even their directories.
    fs::remove_dir_all(tree.live("artifacts"))?;
    fs::remove_dir_all(tree.live(".state"))?;
    assert_eq!(dependencies(&tree, "compute")?, [NETWORKS]);
    assert_eq!(dependencies(&tree, "config")?, [format!("{STAGING}/compute")]);
    let compute = plan(&tree, "compute")?;
    compute.expect_ok();
    compute.expect_output(&format!("file_id = \"{OWN_ISO}\""));
    compute.expect_output("talos_version = \"v1.12.0\"");
    compute.expect_output("kubernetes_version = \"1.32.0\"");
    let config = plan(&tree, "config")?;
    config.expect_ok();
    config.expect_output(&format!("installer_image = \"{OWN_INSTALLER}\""));
    for run in [compute, config] {
        assert!(!run.text.contains("mock-") && !run.text.contains("v1.11.5"), "{run}");
    }
    Ok(())
}

#[test]
fn an_override_does_not_affect_other_clusters() -> Outcome {
    let tree = overridden(&complete())?;
    let plan = tree.all("clusters/cluster-101", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output(&format!("file_id = \"{SHARED_ISO}\""));
    plan.expect_output(&format!("installer_image = \"{SHARED_INSTALLER}\""));
    assert!(!plan.text.contains("v1.12.0"), "{plan}");
    Ok(())
}

#[test]
fn absent_empty_and_null_are_the_shared_artifacts() -> Outcome {
    let file = format!("{STAGING}/cluster.hcl");
    let mut written = "artifact_overrides = {}";
    let tree = overridden(written)?;
    for overrides in [
        written,
        "artifact_overrides = null",
        "artifact_overrides = { iso_file_id = null, installer_image = null, talos_version = null }",
        "",
    ] {
        tree.edit(&file, written, overrides)?;
        written = overrides;
        let run = tree.all(STAGING, &["plan", "-no-color"])?;
        assert!(run.is_ok(), "{overrides}: {run}");
        run.expect_output(&format!("file_id = \"{SHARED_ISO}\""));
        run.expect_output(&format!("installer_image = \"{SHARED_INSTALLER}\""));
        run.expect_output("talos_version = \"v1.11.5\"");
    }
    Ok(())
}

#[test]
fn an_old_installer_pins_a_cluster() -> Outcome {
    let tree = overridden(
        "artifact_overrides = { installer_image = \"example.test/installer:v1.10.8\", \
         talos_version = \"v1.10.8\", kubernetes_version = \"1.31.4\" }",
    )?;
    assert_eq!(dependencies(&tree, "compute")?, ["artifacts/registry", NETWORKS]);
    assert_eq!(
        dependencies(&tree, "config")?,
        ["artifacts/registry".to_owned(), format!("{STAGING}/compute")]
    );
    let run = tree.all(STAGING, &["plan", "-no-color"])?;
    run.expect_ok();
    run.expect_output("installer_image = \"example.test/installer:v1.10.8\"");
    run.expect_output(&format!("file_id = \"{SHARED_ISO}\""));
    Ok(())
}

#[test]
fn an_installer_alone_gives_the_talos_version() -> Outcome {
    let alone = format!("installer_image = \"{OWN_INSTALLER}\"");
    let tree = overridden(&format!("artifact_overrides = {{ {alone} }}"))?;
    plan(&tree, "compute")?.expect_output("talos_version = \"v1.12.0\"");
    let config = plan(&tree, "config")?;
    config.expect_ok();
    config.expect_output("talos_version = \"v1.12.0\"");
    config.expect_output("Kubernetes stays unpinned, and follows the shared version: now 1.31.4");
    config.expect_output("boot an image of Talos v1.11.5 to install v1.12.0");

    let file = format!("{STAGING}/cluster.hcl");
    tree.edit(&file, &alone, &format!("{alone}, iso_file_id = \"{OWN_ISO}\""))?;
    let with_iso = plan(&tree, "config")?;
    with_iso.expect_output("talos_version = \"v1.12.0\"");
    assert!(!with_iso.text.contains("boot an image"), "{with_iso}");
    tree.edit(&file, &alone, &format!("{alone}, talos_version = \"v1.12.1\""))?;
    plan(&tree, "config")?.expect_output("talos_version = \"v1.12.1\"");
    Ok(())
}

#[test]
fn a_manually_uploaded_iso_is_accepted() -> Outcome {
    let tree = overridden("artifact_overrides = { iso_file_id = \"resources:iso/by-hand.iso\" }")?;
    assert_eq!(dependencies(&tree, "compute")?, [NETWORKS]);
    assert_eq!(
        dependencies(&tree, "config")?,
        ["artifacts/images".to_owned(), format!("{STAGING}/compute")]
    );
    let run = tree.all(STAGING, &["plan", "-no-color"])?;
    run.expect_ok();
    run.expect_output("file_id = \"resources:iso/by-hand.iso\"");
    run.expect_output(&format!("installer_image = \"{SHARED_INSTALLER}\""));
    Ok(())
}

#[test]
fn clusters_use_the_built_artifacts_and_not_the_configured_version() -> Outcome {
    let tree = overridden("artifact_overrides = { talos_version = \"v1.11.5\" }")?;
    tree.edit(
        "common/versions.hcl",
        "talos_version      = \"v1.11.5\"",
        "talos_version      = \"v1.12.0\"",
    )?;
    tree.all(STAGING, &["plan", "-no-color"])?.expect_ok();
    tree.edit(
        &format!("{STAGING}/cluster.hcl"),
        "talos_version = \"v1.11.5\"",
        "talos_version = \"v1.12.0\"",
    )?;
    let run = plan(&tree, "config")?;
    assert_ne!(run.code, 0, "{run}");
    run.expect_output("so the shared installer would install v1.11.5");
    Ok(())
}

#[test]
fn an_inconsistent_override_is_refused_with_an_explanation() -> Outcome {
    let file = format!("{STAGING}/cluster.hcl");
    let mut written = "artifact_overrides = {}".to_owned();
    let tree = overridden(&written)?;
    for (overrides, sentence) in [
        (
            "{ installer_image = \"example.test:5000/x:latest\" }",
            "does not start with a Talos version",
        ),
        ("{ talos_version = \"v1.12.0\" }", "so the shared installer would install v1.11.5"),
        ("{ iso_id = \"resources:iso/x.iso\" }", "has unknown keys: iso_id"),
    ] {
        let half = format!("artifact_overrides = {overrides}");
        tree.edit(&file, &written, &half)?;
        written = half;
        for unit in ["compute", "config"] {
            let run = plan(&tree, unit)?;
            assert_ne!(run.code, 0, "{unit}, {overrides}: {run}");
            run.expect_output(sentence);
        }
    }
    let apply =
        tree.terragrunt(&format!("{STAGING}/config"), &["apply", "-auto-approve", "-no-color"])?;
    assert_ne!(apply.code, 0, "{apply}");
    assert!(!tree.state(&format!("{STAGING}/config")).exists());
    Ok(())
}
