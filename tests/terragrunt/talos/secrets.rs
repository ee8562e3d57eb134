//! A cluster's secrets stay in its states and in the working directories of its units.

use std::{error::Error, fs, path::Path};

use lab::peers::cli::Cli;
use tests::Outcome;

use super::{APPLY, BOOTSTRAP, COMPUTE, CONFIG, FILE};
use crate::tree::Tree;

const BACKUP: &str = "clusters/cluster-102/backup";
const TOKEN: &str = "planted-registry-token";

/// The files below `directory` that contain one of the `secrets`, except for states and working
/// directories.
fn leaks(directory: &Path, secrets: &[&str]) -> Result<Vec<String>, Box<dyn Error>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == ".terragrunt-cache" || name.contains(".tfstate") || name == "registry-token" {
            continue;
        }
        if entry.file_type()?.is_dir() {
            found.extend(leaks(&entry.path(), secrets)?);
        } else if entry.file_type()?.is_file() {
            let text = String::from_utf8_lossy_owned(fs::read(entry.path())?);
            if secrets.iter().any(|secret| text.contains(secret)) {
                found.push(entry.path().display().to_string());
            }
        }
    }
    Ok(found)
}

/// Plans, applies and destroys a cluster with a secret in a patch, and searches the user's home.
fn check(terragrunt: Cli) -> Outcome {
    let mut tree = Tree::new()?;
    tree.terragrunt = terragrunt;
    let home = tree.live("..");
    tree.set("XDG_CACHE_HOME", &tree.live("../.cache").display().to_string());
    tree.set("TALOS_PROTECTED", "false");
    tree.pretend_artifacts()?;
    fs::write(home.join("registry-token"), TOKEN)?;
    let settings = r#"locals {
  health_checks = false
  config_patches = [yamlencode({
    machine = { registries = { config = { "ghcr.io" = {
      auth = { username = "acme", password = file("~/registry-token") }
    } } } }
  })]
"#;
    tree.edit(FILE, "locals {\n", settings)?;
    tree.terragrunt(CONFIG, APPLY)?.expect_ok();
    let outputs = tree.json(CONFIG, &["output", "-json"])?;
    let key = outputs["client_configuration"]["value"]["client_key"].as_str().ok_or("a key")?;
    let configuration = outputs["machine_configurations"]["value"]["lunacp01"].as_str();
    let configuration = configuration.ok_or("a configuration")?;
    assert!(configuration.contains(TOKEN));
    let ca_key = configuration.lines().find_map(|line| line.trim().strip_prefix("key: "));
    let secrets = [TOKEN, key, ca_key.ok_or("the CA's key")?];

    for unit in [BOOTSTRAP, BACKUP] {
        tree.terragrunt(unit, &["plan"])?.expect_ok();
    }
    tree.terragrunt(COMPUTE, &["validate"])?.expect_ok();
    tree.terragrunt(BACKUP, APPLY)?.expect_ok();
    for unit in [BACKUP, BOOTSTRAP, CONFIG] {
        tree.terragrunt(unit, &["destroy", "-auto-approve"])?.expect_ok();
    }
    assert_eq!(leaks(&home, &secrets)?, [""; 0]);
    Ok(())
}

#[test]
fn no_secret_remains_in_the_home_directory() -> Outcome {
    check(Cli::Terragrunt)
}

#[test]
fn the_oldest_supported_terragrunt_runs_the_same_units() -> Outcome {
    check(Cli::OldestTerragrunt)
}
