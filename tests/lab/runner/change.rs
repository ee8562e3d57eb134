//! Which tests a change to the repository concerns. This orders the tests in CI, and decides which
//! verdicts still hold.
//!
//! tests/README.md states the rule as a table.

use std::collections::BTreeSet;

use crate::repository;

/// The build, dependencies, peers and protocols.
const FOUNDATIONS: [&str; 6] =
    [".cargo/", "Cargo.lock", "Cargo.toml", "proto/", "rust-toolchain.toml", "tests/lab/programs/"];

/// Suites that test only `src/talos`. The suite `terragrunt` tests both products.
const TALOS_SUITES: [&str; 3] = ["talos", "proxmox", "registr"];

/// How a change concerns a test, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Concern {
    None,
    /// The lab, or code that several suites share.
    Harness,
    /// The code under test.
    Product,
    /// The test's own module, or a file that the module reads.
    Test,
}

/// The files that differ between two states of the repository.
#[derive(Debug, Default)]
pub(crate) struct Change {
    files: Vec<String>,
    /// The changed modules, as prefixes of test names.
    modules: BTreeSet<String>,
}

impl Change {
    /// Reads the output of a Git command with `--name-only`. `None` if it fails. `tests` names
    /// every test.
    pub(crate) fn from_git(arguments: &[&str], tests: &[&str]) -> Option<Self> {
        let paths = repository::git(&[arguments, &["--name-only", "--no-renames"]].concat())?;
        let readers = |name: &str| {
            repository::git(&["grep", "-lF", "-e", name, "--", "tests/*.rs"]).unwrap_or_default()
        };
        Some(Self::parse(&paths, tests, &readers))
    }

    /// `readers` lists the sources of tests that mention a name, one on each line.
    pub(crate) fn parse(paths: &str, tests: &[&str], readers: &dyn Fn(&str) -> String) -> Self {
        let mut change = Self::default();
        for path in paths.lines().filter(|path| !path.is_empty()) {
            change.files.push(path.to_owned());
            let sources = match path.split('/').collect::<Vec<_>>()[..] {
                ["terragrunt-examples", ..] => "tests/terragrunt/main.rs".to_owned(),
                ["examples", name, ..] | ["docs", .., name] | [name @ "README.md"] => readers(name),
                ["tests", "support", "layouts", ..] => readers("layouts::"),
                // The integration tests of a crate, such as `node/real`.
                ["src", .., name, "tests", _]
                | ["src", .., name, "tests", _, _]
                | ["src", .., name, "tests", _, _, _] => {
                    change.modules.insert(format!("{name}/"));
                    continue;
                }
                _ => path.to_owned(),
            };
            change.modules.extend(sources.lines().filter_map(|source| module(source, tests)));
        }
        change
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    pub(crate) fn concern(&self, test: &str) -> Concern {
        if self.modules.iter().any(|module| test.starts_with(module)) {
            return Concern::Test;
        }
        let is_talos = TALOS_SUITES.iter().any(|suite| test.starts_with(suite));
        let is_both = test.starts_with("terragrunt::");
        let mut concern = Concern::None;
        for path in &self.files {
            let of_file = match path.split('/').collect::<Vec<_>>()[..] {
                _ if FOUNDATIONS.iter().any(|start| path.starts_with(start)) => Concern::Product,
                ["src", "talos", ..] if is_talos || is_both => Concern::Product,
                ["src", "talos", ..] => Concern::None,
                ["src", "etcd", ..] if is_talos => Concern::None,
                ["src", ..] => Concern::Product,
                [
                    "tests",
                    "cloud" | "fixtures" | "lab" | "proxmox" | "registries" | "support",
                    ..,
                ] => Concern::Harness,
                _ => Concern::None,
            };
            concern = concern.max(of_file);
        }
        concern
    }
}

/// The nearest module of a file below `tests` that has tests. The helpers of a module thereby
/// belong to all its tests.
fn module(path: &str, tests: &[&str]) -> Option<String> {
    let path = path.strip_prefix("tests/")?;
    let parts: Vec<&str> = path.split('.').next()?.split('/').collect();
    (1..=parts.len()).rev().find_map(|length| {
        let module = parts[..length].join("::") + "::";
        // The suite of `tests/lab/hosts` is `lab/hosts`.
        let modules = [module.replacen("::", "/", usize::from(length > 1)), module];
        modules.into_iter().find(|module| tests.iter().any(|test| test.starts_with(module)))
    })
}

#[cfg(test)]
mod tests {
    use super::Concern::{Harness, None, Product, Test};
    use super::*;

    const TESTS: [&str; 5] = [
        "acceptance::backups::restore::a",
        "acceptance::soak::guides::b",
        "talos::soak::killed::c",
        "terragrunt::etcd::d",
        "lab/hosts::e",
    ];

    #[test]
    fn the_integration_tests_of_a_crate_belong_to_its_suites() {
        let change = Change::parse("src/node/tests/real/deltas/mod.rs", &TESTS, &|_| String::new());
        assert_eq!(change.concern("node/real::deltas::soak::a"), Test);
    }

    #[test]
    fn a_change_concerns_the_tests_of_its_area() {
        let readers = |name: &str| {
            if name == "ssh.md" { "tests/acceptance/soak/guides.rs\n" } else { "" }.to_owned()
        };
        for (files, expected) in [
            ("CHANGELOG.md,docs/performance.md", [None; 5]),
            ("docs/guides/ssh.md", [None, Test, None, None, None]),
            ("terragrunt-examples/live/root.hcl", [None, None, None, Test, None]),
            ("tests/acceptance/backups.rs", [Test, None, None, None, None]),
            ("tests/acceptance/backups/keys.sh", [Test, None, None, None, None]),
            ("tests/talos/scene.rs", [None, None, Test, None, None]),
            ("tests/lab/hosts/main.rs", [Harness, Harness, Harness, Harness, Test]),
            ("src/talos/planner/plan.rs", [None, None, Product, Product, None]),
            ("src/etcd/planner/lib.rs", [Product, Product, None, Product, Product]),
            ("src/etcd/a.rs,src/node/b.rs", [Product; 5]),
            ("src/core/formats/backup.rs", [Product; 5]),
            ("Cargo.lock", [Product; 5]),
        ] {
            let change = Change::parse(&files.replace(',', "\n"), &TESTS, &readers);
            assert_eq!(TESTS.map(|test| change.concern(test)), expected, "{files}");
        }
    }
}
