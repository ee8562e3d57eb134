//! The examples set the version of every cluster, and what a newcomer copies first sets the latest
//! one. The lab installs the default version for the scenarios that set none.

use std::{fs, path::Path};

use lab::peers::program::Program;
use planner::release::version::latest_version;

use crate::root;

/// The `version` of each `etcd_cluster` in the files below `path`.
fn versions(path: &Path) -> Vec<Option<String>> {
    if let Ok(entries) = fs::read_dir(path) {
        let paths = entries.map(|entry| entry.expect("an entry").path());
        return paths.flat_map(|path| versions(&path)).collect();
    }
    let text = fs::read_to_string(path).unwrap_or_default();
    let clusters = text.split("resource \"etcd_cluster\"").skip(1);
    let version = |cluster: &str| {
        let mut lines = cluster.lines().take_while(|line| *line != "}");
        let (_, value) = lines.find(|line| line.starts_with("  version "))?.split_once(" = ")?;
        Some(value.trim_matches('"').to_owned())
    };
    clusters.map(version).collect()
}

#[test]
fn every_example_sets_a_version() {
    let found = versions(&root().join("examples"));
    assert!(found.len() > 10 && !found.contains(&None), "{found:?}");
}

#[test]
fn the_first_examples_set_the_latest_version() {
    for path in [
        "README.md",
        "docs/guides/getting-started.md",
        "examples/quickstart",
        "examples/resources/etcd_cluster/resource.tf",
    ] {
        let latest = Some(latest_version().to_string());
        assert_eq!(versions(&root().join(path)), [latest], "{path}");
    }
}

#[test]
fn the_lab_has_the_default_version_of_the_provider() {
    assert_eq!(Program::newest("etcd").expect("a module").version, latest_version().to_string());
}
