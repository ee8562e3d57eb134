//! The modules, used from a clone and by a tag of a git repository.

use std::{error::Error, fs};

use lab::{Home, peers::cli::has_terraform_or_skip, peers::provider::Cli};
use tests::Outcome;

use super::example;
use crate::tree::Tree;

const PLACEHOLDER: &str = "https://git.example.com/terraform-provider-etcd.git";
/// The clone beside the root module.
const CLONE: &str = "terraform-provider-etcd";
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
    let (mut calls, mut pages) = (String::new(), Vec::new());
    for entry in fs::read_dir(tree.module(""))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        pages.push((name, fs::read_to_string(entry.path().join("README.md"))?));
    }
    let url = publish(&tree)?;
    for (name, page) in pages {
        let call = example(&page).ok_or_else(|| format!("the README of {name} has no call"))?;
        let source = format!("\"./{CLONE}/terragrunt-examples/modules/{name}\"");
        assert!(call.contains(&source), "{call}");
        let from_git = format!("\"git::{url}//terragrunt-examples/modules/{name}?ref={TAG}\"");
        calls += call;
        calls += &call.replace(&source, &from_git).replace("module \"", "module \"git_");
    }

    let mut clis = vec![Cli::Tofu];
    if has_terraform_or_skip() {
        clis.push(Cli::Terraform);
    }
    for cli in clis {
        let directory = tree.live(cli.name());
        fs::create_dir(&directory)?;
        fs::write(directory.join("main.tf"), &calls)?;
        let binary = cli.binary(&Home::open()?)?;
        let script = format!(
            "git clone -q --branch {TAG} {url} {CLONE} && '{0}' init && '{0}' validate",
            binary.display()
        );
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
    tree.edit(file, PLACEHOLDER, &publish(&tree)?)?;
    tree.edit(file, "ref        = \"\"", &format!("ref = \"{TAG}\""))?;

    // This downloads the module of every unit.
    tree.terragrunt("", &["hcl", "validate", "--inputs", "--strict"])?.expect_ok();
    // This module calls its siblings, and reads a template.
    tree.pretend_artifacts()?;
    let plan = tree.terragrunt("clusters/cluster-101/config", &["plan", "-no-color"])?;
    plan.expect_ok();
    plan.expect_output("talos_machine_secrets.this will be created");
    Ok(())
}
