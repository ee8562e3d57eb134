//! The modules, used by a tag of a git repository.

use std::{error::Error, fs};

use lab::{Home, cli::has_terraform_or_skip, provider::Cli};
use tests::Outcome;

use super::example;
use crate::tree::Tree;

const PUBLIC: &str = "https://github.com/etcd-fleet/terraform-provider-etcd.git";
const TAG: &str = "v1.2.3";

/// Moves the tree's modules into a new repository, in which only the tag has them. Returns its URL.
fn publish(tree: &Tree) -> Result<String, Box<dyn Error>> {
    let script = format!(
        "set -e
         mkdir -p published/terragrunt-examples
         mv modules published/terragrunt-examples
         cd published
         git init -q
         git config user.name test
         git config user.email test@example.org
         git add .
         git commit -qm release
         git tag {TAG}
         git rm -qr .
         git commit -qm later"
    );
    tree.shell("..", &script)?.expect_ok();
    let repository = tree.live("../published").canonicalize()?;
    Ok(format!("file://{}", repository.display()))
}

#[test]
fn the_call_in_every_readme_is_valid() -> Outcome {
    let tree = Tree::new()?;
    let mut calls = String::new();
    for entry in fs::read_dir(tree.module(""))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let page = fs::read_to_string(entry.path().join("README.md"))?;
        let call = example(&page).ok_or_else(|| format!("the README of {name} has no call"))?;
        let source = format!("\"git::{PUBLIC}//terragrunt-examples/modules/{name}?ref=vX.Y.Z\"");
        assert!(call.contains(&source), "{call}");
        calls += call;
    }
    let calls = calls
        .replace(PUBLIC, &publish(&tree)?)
        .replace("vX.Y.Z", TAG);

    let mut clis = vec![Cli::Tofu];
    if has_terraform_or_skip() {
        clis.push(Cli::Terraform);
    }
    for cli in clis {
        let directory = tree.live(cli.name());
        fs::create_dir(&directory)?;
        fs::write(directory.join("main.tf"), &calls)?;
        let binary = cli.binary(&Home::open()?)?;
        let script = format!("'{0}' init && '{0}' validate", binary.display());
        let run = tree.shell(cli.name(), &script)?;
        run.expect_ok();
        run.expect_output("The configuration is valid");
    }
    Ok(())
}

#[test]
fn one_file_points_every_unit_at_a_tag() -> Outcome {
    let tree = Tree::new()?;
    let file = "common/modules.hcl";
    tree.edit(file, PUBLIC, &publish(&tree)?)?;
    tree.edit(file, "ref        = \"\"", &format!("ref = \"{TAG}\""))?;

    // This downloads the module of every unit.
    tree.terragrunt("", &["hcl", "validate", "--inputs", "--strict"])?
        .expect_ok();
    // This module calls its siblings, and reads a template.
    tree.pretend_artifacts()?;
    let plan = tree.terragrunt("clusters/cluster-101/config", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("talos_machine_secrets.this will be created");
    Ok(())
}
