//! The examples in a team's repository: modules from git, shared state, the provider cache and CI.

mod changes;
mod git_source;
mod provider_cache;
mod state;
mod workflows;

use std::{error::Error, fs, path::Path};

use crate::tree::Tree;

/// A unit that needs no provider. Its plan shows the content of `text.txt`.
const UNIT: &str = "plain/unit";

fn add_unit(tree: &Tree, text: &str) -> Result<(), Box<dyn Error>> {
    let unit = tree.live(UNIT);
    fs::create_dir_all(&unit)?;
    fs::write(
        unit.join("terragrunt.hcl"),
        "include \"root\" {\n  path = find_in_parent_folders(\"root.hcl\")\n}\n",
    )?;
    fs::write(
        unit.join("main.tf"),
        "resource \"terraform_data\" \"text\" {\n  input = file(\"text.txt\")\n}\n",
    )?;
    fs::write(unit.join("text.txt"), text)?;
    Ok(())
}

/// Reads a file of the checkout.
fn read(path: &str) -> Result<String, Box<dyn Error>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    Ok(fs::read_to_string(root.join(path))?)
}

/// The first HCL code block of a page.
fn example(page: &str) -> Option<&str> {
    Some(page.split_once("```hcl\n")?.1.split_once("```")?.0)
}
