//! Dependency policy: licences, source, and a documented reason for each direct dependency.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value as Json;
use spdx::{Expression, ParseMode};

use crate::root;

/// All of them permit distributing a binary under Apache-2.0.
const LICENCES: [&str; 12] = [
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "CDLA-Permissive-2.0",
    "ISC",
    "MIT",
    "MIT-0",
    "OpenSSL",
    "Unicode-3.0",
    "Zlib",
];

/// rustls is the TLS stack, and aws-lc-rs its crypto library: there is no second one.
const BANNED: [&str; 4] = ["native-tls", "openssl", "openssl-sys", "ring"];

/// Where Cargo.lock takes crates from.
const SOURCE: &str = "registry+https://github.com/rust-lang/crates.io-index";

fn cargo(arguments: &[&str]) -> String {
    let output =
        Command::new("cargo").current_dir(root()).args(arguments).output().expect("cargo is there");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("cargo prints text")
}

/// The name and licence of each third-party crate in the build.
fn crates() -> BTreeMap<String, String> {
    // `cargo metadata` would also list crates that no feature enables.
    let tree = cargo(&[
        "tree",
        "--locked",
        "--workspace",
        "--prefix=none",
        "--target=x86_64-unknown-linux-gnu",
        "--format={p}|{l}",
    ]);
    let crates = tree.lines().filter_map(|line| {
        // A crate that is listed again has this mark.
        let (package, licence) = line.trim_suffix(" (*)").split_once('|')?;
        let name = package.split(' ').next()?;
        (!package.contains("(/")).then(|| (name.to_owned(), licence.to_owned()))
    });
    crates.collect()
}

#[test]
fn every_crate_has_an_allowed_license() {
    let crates = crates();
    assert!(crates.len() > 100, "{crates:?}");
    for (name, licence) in crates {
        let expression = Expression::parse_mode(&licence, ParseMode::LAX)
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        let is_allowed = expression.evaluate(|one| LICENCES.contains(&one.to_string().as_str()));
        assert!(is_allowed, "{name}: licence {licence}");
        assert!(!BANNED.contains(&name.as_str()), "{name}: a second TLS stack");
    }
}

#[test]
fn every_crate_comes_from_the_registry() {
    let lock = fs::read_to_string(root().join("Cargo.lock")).expect("it is committed");
    let sources = lock.lines().filter_map(|line| line.strip_prefix("source = "));
    let sources: BTreeSet<&str> = sources.map(|source| source.trim_matches('"')).collect();
    assert_eq!(sources, BTreeSet::from([SOURCE]));
}

#[test]
fn every_direct_dependency_is_documented() {
    let metadata = cargo(&["metadata", "--locked", "--no-deps", "--format-version=1"]);
    let metadata: Json = serde_json::from_str(&metadata).expect("JSON");
    let list = |value: &Json| value.as_array().expect("a list").clone();
    let text = fs::read_to_string(root().join("docs/architecture.md")).expect("the page");
    let (_, table) = text.split_once("## Dependencies").expect("the section");
    let missing: BTreeSet<String> = list(&metadata["packages"])
        .iter()
        .flat_map(|package| list(&package["dependencies"]))
        .filter(|dependency| !dependency["source"].is_null())
        .map(|dependency| dependency["name"].as_str().expect("a name").to_owned())
        .filter(|name| !table.contains(&format!("`{name}`")))
        .collect();
    assert!(missing.is_empty(), "not in docs/architecture.md: {missing:?}");
}

/// Source files below a directory that create a reqwest client, tests left out.
fn client_creators(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        if path.file_stem().is_some_and(|stem| stem == "tests" || stem == "target") {
            continue;
        }
        if path.is_dir() {
            found.extend(client_creators(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let code = fs::read_to_string(&path).expect("a source");
            let code = code.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
            let calls = [
                "Client::builder(",
                "ClientBuilder::new(",
                "reqwest::Client::new(",
                "reqwest::get(",
            ];
            if code.contains("reqwest") && calls.iter().any(|call| code.contains(call)) {
                found.push(path);
            }
        }
    }
    found
}

/// The resolver built into reqwest falls back to Google's name servers.
#[test]
fn no_http_client_uses_the_resolver_of_reqwest() {
    let sources = root().join("src");
    assert_eq!(client_creators(&sources), [sources.join("core/dns/lib.rs")]);
}

#[test]
fn crates_import_only_what_their_place_allows() {
    const PURE: [&str; 4] = ["core/derive", "core/model", "core/formats", "core/planning"];
    let metadata: Json =
        serde_json::from_str(&cargo(&["metadata", "--locked", "--no-deps", "--format-version=1"]))
            .expect("JSON");
    let sources = format!("{}/src/", metadata["workspace_root"].as_str().expect("a path"));
    let place = |path: &Json| {
        Some(path.as_str()?.strip_prefix(&sources)?.trim_suffix("/Cargo.toml").to_owned())
    };
    let mut checked = 0;
    for package in metadata["packages"].as_array().expect("a list") {
        let Some(from) = place(&package["manifest_path"]) else {
            continue;
        };
        let dependencies = package["dependencies"].as_array().expect("a list").iter();
        for to in dependencies
            .filter(|dependency| dependency["kind"] != "dev")
            .filter_map(|dependency| place(&dependency["path"]))
        {
            let is_allowed = match from.as_str() {
                "provider" => to != "node",
                "node" => {
                    to.starts_with("core/")
                        && !["core/planning", "core/runtime"].contains(&to.as_str())
                }
                from if from.ends_with("/planner") || PURE.contains(&from) => {
                    PURE.contains(&to.as_str())
                }
                from => to.starts_with("core/") || from.split('/').next() == to.split('/').next(),
            };
            assert!(is_allowed, "src/{from} must not depend on src/{to}");
            checked += 1;
        }
    }
    assert!(checked > 30, "{checked}");
}
