//! The etcd modules of the Terragrunt examples accept every argument of their resources.

use std::fs;

use tf_plugin::Mode;

use crate::{resources, root};

/// Module and resource.
const MODULES: [(&str, &str); 2] = [
    ("etcd-ca", "etcd_step_ca"),
    ("etcd-cluster", "etcd_cluster"),
];

#[test]
fn a_module_passes_on_every_attribute() {
    for (module, name) in MODULES {
        let directory = root().join("terragrunt-examples/modules").join(module);
        let read = |file: &str| fs::read_to_string(directory.join(file)).expect("a file");
        let (variables, main) = (read("variables.tf"), read("main.tf"));
        let aliases = read("deprecated.tf");
        let mut found = resources().into_iter();
        let resource = found.find(|resource| resource.type_name() == name);
        let attributes = resource.expect("a resource").schema().block.attributes;
        let given = attributes
            .iter()
            .filter(|attribute| attribute.mode != Mode::Computed);
        for attribute in given {
            let variable = match attribute.name {
                // No variable may have this name.
                "version" => "etcd_version",
                name => name,
            };
            assert!(
                variables.contains(&format!("variable \"{variable}\" {{")),
                "{module} lacks {variable}"
            );
            // A variable with a deprecated alias reaches the resource through a local value of its name.
            let is_merged = main.contains(&format!(" = local.{variable}\n"))
                && aliases.lines().any(|line| {
                    line.starts_with(&format!("  {variable} "))
                        && line.contains(&format!("var.{variable}"))
                });
            assert!(
                main.contains(&format!(" = var.{variable}\n")) || is_merged,
                "{module} drops {variable}"
            );
        }
    }
}

#[test]
fn the_module_for_many_clusters_passes_on_every_variable() {
    let read = |file: &str| {
        fs::read_to_string(root().join("terragrunt-examples/modules").join(file)).expect("a file")
    };
    let (one, wave) = (
        read("etcd-cluster/variables.tf"),
        read("etcd-clusters/wave/main.tf"),
    );
    let allowed = read("etcd-clusters/variables.tf");
    let names = one
        .lines()
        .filter_map(|line| line.strip_prefix("variable ")?.split('"').nth(1));
    for name in names.filter(|name| *name != "name") {
        assert!(wave.contains(&format!("\n  {name} ")), "{name} is dropped");
        assert!(
            allowed.contains(&format!("\"{name}\"")),
            "{name} is refused"
        );
    }
}
