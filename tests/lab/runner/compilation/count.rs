//! How far the builds of one command have come: "compiled 212 of about 490 crates".
//!
//! The demo runs cargo three times: for the replacement of `protoc`, the helper and the provider.
//! Cargo reports a crate of an earlier run only when it reaches it, so a count for each run would
//! fall when the next one starts. Runs that share their crates therefore share their count.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;

use serde::Deserialize;

use super::{Artifact, CargoTarget};
use crate::command::{self, command};
use crate::mutex::lock_ignoring_poison;

/// The output files of each crate that cargo has reported to this process.
static COMPILED: Mutex<BTreeMap<Configuration, BTreeSet<Vec<PathBuf>>>> =
    Mutex::new(BTreeMap::new());

/// What builds have in common if they share their crates.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    profile: Option<OsString>,
    platform: Option<OsString>,
    directory: Option<OsString>,
}

impl Configuration {
    fn of(build: &Command) -> Self {
        let variable = |name: &str| {
            let (_, value) = build.get_envs().find(|(key, _)| *key == name)?;
            value.map(OsString::from)
        };
        let profile = build.get_args().skip_while(|argument| *argument != "--profile").nth(1);
        Self {
            profile: profile.map(OsString::from),
            platform: variable("CARGO_BUILD_TARGET"),
            directory: variable("CARGO_TARGET_DIR"),
        }
    }
}

pub(super) struct CrateCount<'a> {
    build: &'a Command,
    configuration: Configuration,
    compiled: usize,
    total: Total,
}

enum Total {
    /// A build with nothing to do should not wait for the count.
    NotCounted,
    About(usize),
    Unknown,
}

impl<'a> CrateCount<'a> {
    pub(super) fn of(build: &'a Command) -> Self {
        let configuration = Configuration::of(build);
        Self { build, configuration, compiled: 0, total: Total::NotCounted }
    }

    pub(super) fn add(&mut self, artifact: &Artifact) {
        if !artifact.fresh && matches!(self.total, Total::NotCounted) {
            self.total = count_crates(self.build).map_or(Total::Unknown, Total::About);
        }
        let mut all = lock_ignoring_poison(&COMPILED);
        let crates = all.entry(self.configuration.clone()).or_default();
        if !artifact.target.is_build_script() {
            crates.insert(artifact.filenames.clone());
        }
        self.compiled = crates.len();
    }
}

impl fmt::Display for CrateCount<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let compiled = self.compiled;
        match self.total {
            Total::About(total) if total >= compiled => {
                write!(formatter, "compiled {compiled} of about {total} crates")
            }
            _ => write!(formatter, "compiled {compiled} crates"),
        }
    }
}

/// The relevant part of the output of `--unit-graph`.
#[derive(Deserialize)]
struct Graph {
    units: Vec<Unit>,
}

#[derive(Deserialize)]
struct Unit {
    target: CargoTarget,
}

/// The number of crates of a build. One binary is only a step towards the provider, so all
/// binaries count.
fn count_crates(build: &Command) -> Option<usize> {
    let mut cargo = command(&[build.get_program()]);
    let mut arguments = build.get_args();
    while let Some(argument) = arguments.next() {
        if argument == "--bin" {
            arguments.next();
            cargo.arg("--bins");
        } else {
            cargo.arg(argument);
        }
    }
    command::copy_environment(build, &mut cargo);
    // Cargo prints the graph only with this variable. `rust-toolchain.toml` pins the format.
    cargo.args(["--unit-graph", "-Zunstable-options"]).env("RUSTC_BOOTSTRAP", "1");
    let text = command::output(cargo.current_dir(build.get_current_dir()?)).ok()?;
    let graph: Graph = serde_json::from_str(&text).ok()?;
    Some(graph.units.iter().filter(|unit| !unit.target.is_build_script()).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The status after a run of cargo has reported these crates.
    fn after(profile: &str, crates: &[&str]) -> String {
        let mut build = Command::new("cargo");
        build.args(["build", "--profile", profile]);
        let mut count = CrateCount::of(&build);
        for name in crates {
            let message = serde_json::json!({
                "manifest_path": "Cargo.toml",
                "target": { "name": name, "kind": ["lib"], "test": true },
                "profile": { "test": false },
                "filenames": [format!("lib{name}.rlib")],
                "fresh": true,
            });
            count.add(&serde_json::from_value(message).expect("an artifact"));
        }
        count.to_string()
    }

    #[test]
    fn a_later_run_continues_the_count_of_its_profile() {
        assert_eq!(after("first", &["a", "b", "c"]), "compiled 3 crates");
        assert_eq!(after("first", &["a"]), "compiled 3 crates");
        assert_eq!(after("first", &["a", "d"]), "compiled 4 crates");
        assert_eq!(after("second", &["a", "b"]), "compiled 2 crates");
    }
}
