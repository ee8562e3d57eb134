//! The FRR extension and the machine configuration agree on the location of `frr.conf`.

use std::fs;

use tests::Outcome;

use crate::tree::Tree;

#[test]
fn frr_starts_from_the_file_that_the_machine_configuration_mounts() -> Outcome {
    let tree = Tree::new()?;
    let config = fs::read_to_string(tree.module("talos-config/bgp.tf"))?;
    let (_, rest) = config.split_once("mountPath = \"").ok_or("a mount path")?;
    let (path, _) = rest.split_once('"').ok_or("a closing quote")?;
    let start = fs::read_to_string(tree.module("talos-extension/context/start"))?;
    assert!(start.contains(&format!("\ncp {path} ")), "{path}: {start}");
    Ok(())
}
