//! Runs cargo on this workspace. All builds use the same flags and features, so that nothing is
//! compiled twice.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use serde::Deserialize;

use crate::command::{self, command, run};
use crate::home::Home;
use crate::platform::Architecture;
use crate::repository;
use crate::runner::compilation::{
    self, CargoTarget, OUTPUT_OPTIONS, TestProgram, artifacts, compile, program, test_programs,
};
use crate::runner::dependencies::Dependencies;
use crate::runner::pristine::cargo_home;

/// Environment variable that lists the helpers to embed in the provider.
const EMBED_VARIABLE: &str = "ETCD_NODE_EMBED";
/// The helper binary.
pub(crate) const HELPER: &str = "etcd-node";
/// The binary of the provider.
pub(crate) const PROVIDER: &str = "terraform-provider-etcd";
/// The replacement for `protoc`.
const PROTOC: &str = "etcd-protoc";
/// Links statically, because the helper runs on hosts with an older glibc, and the provider in
/// images without one.
const FLAGS: &str = "-C target-feature=+crt-static";
/// The Cargo profile for everything except release builds.
pub(crate) const PROFILE: &str = "lab";
/// The Cargo profile of release builds.
const OPTIMISED_PROFILE: &str = "optimised";
/// The Cargo profile of `cargo install`.
const INSTALL_PROFILE: &str = "release";
/// The measured size of the optimised helper for amd64, which every release embeds.
const HELPER_BYTES: u64 = 23_050_000;
const HELPER_GROWTH_PERCENT: u64 = 15;

/// An example that is built with every binary. Cargo enables the features of dev-dependencies only
/// when it builds a test or an example, so without it a quarter of all crates would be compiled
/// twice.
const ONE_FEATURE_SET: [&str; 2] = ["--example", "sample_helper"];

/// Something does not compile, or cargo cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to query rustc for this machine's target")]
    CargoTarget { source: command::Error },
    /// rustc printed unexpected output.
    #[error("the output of rustc does not name the host target")]
    NoTarget,
    #[error("failed to list the workspace's test targets")]
    List { source: command::Error },
    /// Cargo's output does not match its documented format.
    #[error("failed to read the workspace's test targets")]
    Parse { source: serde_json::Error },
    #[error(transparent)]
    Compilation(#[from] compilation::Error),
    #[error(
        "the helper has {bytes} bytes, which is at least {HELPER_GROWTH_PERCENT}% more than the \
         recorded {HELPER_BYTES}, and it is uploaded to every host. Check that it is stripped. If \
         the growth is intended, change HELPER_BYTES in {}",
        file!()
    )]
    HelperTooLarge { bytes: u64 },
}

/// This machine's target.
fn host_target() -> Result<String, Error> {
    let about = run(&["rustc", "-vV"]).map_err(|source| Error::CargoTarget { source })?;
    let target = about.lines().find_map(|line| line.strip_prefix("host: "));
    Ok(target.ok_or(Error::NoTarget)?.to_owned())
}

pub(crate) fn target_directory() -> PathBuf {
    let named =
        std::env::var_os("CARGO_TARGET_DIR").and_then(|path| std::path::absolute(path).ok());
    named.unwrap_or_else(|| repository::root().join("target"))
}

/// Whether this checkout has built a binary of the workspace.
pub(crate) fn is_built(binary: &str) -> bool {
    host_target()
        .is_ok_and(|target| target_directory().join(target).join(PROFILE).join(binary).exists())
}

fn dependencies(home: &Home) -> Result<Dependencies<'_>, Error> {
    let profiles = [PROFILE.into(), Path::new(&host_target()?).join(PROFILE)];
    Ok(Dependencies { home, target: target_directory(), profiles })
}

/// Starts a fresh clone with the dependencies that another has compiled.
pub(crate) fn restore_dependencies(home: &Home) -> Result<(), Error> {
    dependencies(home)?.restore();
    Ok(())
}

/// A cargo command of this workspace with the flags that all builds share.
pub(crate) fn cargo() -> Result<Command, Error> {
    let mut cargo = command(&["cargo"]);
    cargo.current_dir(repository::root());
    cargo
        .env("RUSTFLAGS", FLAGS)
        .env("CARGO_BUILD_TARGET", host_target()?)
        .env("CARGO_TARGET_DIR", target_directory())
        // Otherwise, an optimised provider would build a helper of its own.
        .env(EMBED_VARIABLE, "");
    Ok(cargo)
}

/// Builds the replacement for `protoc`, once in each process. `.cargo/protoc.sh` would compile its
/// dependencies a second time.
fn protoc() -> Result<&'static Path, Error> {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    if let Some(path) = BUILT.get() {
        return Ok(path);
    }
    let mut cargo = in_profile(PROFILE, &["build", "--bin", PROTOC])?;
    cargo.args(ONE_FEATURE_SET);
    let path = build_binary(PROTOC, cargo)?;
    Ok(BUILT.get_or_init(|| path))
}

fn build_binary(binary: &'static str, cargo: Command) -> Result<PathBuf, Error> {
    Ok(program(binary, &artifacts(binary, cargo)?)?)
}

/// A binary of the workspace, built with the helper that the provider embeds.
pub(crate) fn binary(binary: &'static str, helper: Option<&Path>) -> Result<PathBuf, Error> {
    let mut cargo = build(PROFILE, &["build", "--bin", binary], helper)?;
    cargo.args(ONE_FEATURE_SET);
    build_binary(binary, cargo)
}

/// The helper for another architecture, built in the target directory `directory`.
pub(crate) fn cross_helper(architecture: Architecture, directory: &Path) -> Result<PathBuf, Error> {
    let mut cargo = build(PROFILE, &["build", "--bin", HELPER], None)?;
    for_architecture(&mut cargo, architecture).env("CARGO_TARGET_DIR", directory);
    build_binary(HELPER, cargo)
}

/// The provider for this machine, with `helpers` embedded.
pub(crate) fn provider_with(helpers: &[PathBuf]) -> Result<PathBuf, Error> {
    binary(PROVIDER, Some(Path::new(&listed(helpers))))
}

/// The helper as users get it.
pub(crate) fn released_helper(architecture: Architecture) -> Result<PathBuf, Error> {
    let helper = build_binary(HELPER, released(OPTIMISED_PROFILE, HELPER, architecture)?)?;
    if architecture == Architecture::Amd64 {
        check_helper_size(&helper)?;
    }
    Ok(helper)
}

fn check_helper_size(helper: &Path) -> Result<(), Error> {
    let missing = |_| compilation::Error::NoBinary { binary: HELPER };
    let bytes = helper.metadata().map_err(missing)?.len();
    if bytes * 100 >= HELPER_BYTES * (100 + HELPER_GROWTH_PERCENT) {
        return Err(Error::HelperTooLarge { bytes });
    }
    Ok(())
}

/// The provider for Linux as users get it, with `helpers` embedded.
pub(crate) fn released_provider(
    architecture: Architecture,
    helpers: &[PathBuf],
) -> Result<PathBuf, Error> {
    let mut cargo = released(OPTIMISED_PROFILE, PROVIDER, architecture)?;
    cargo.env(EMBED_VARIABLE, listed(helpers));
    build_binary(PROVIDER, cargo)
}

/// The provider for this machine in the profile of `cargo install`, with a helper for each of
/// these architectures.
pub(crate) fn provider_to_install(architectures: &[Architecture]) -> Result<PathBuf, Error> {
    let helper = |architecture: &Architecture| {
        build_binary(HELPER, released(INSTALL_PROFILE, HELPER, *architecture)?)
    };
    let helpers = architectures.iter().map(helper).collect::<Result<Vec<_>, _>>()?;
    let mut cargo = released(INSTALL_PROFILE, PROVIDER, Architecture::NATIVE)?;
    cargo.env(EMBED_VARIABLE, listed(&helpers));
    build_binary(PROVIDER, cargo)
}

/// The value of [`EMBED_VARIABLE`].
fn listed(helpers: &[PathBuf]) -> OsString {
    let list: Vec<&OsStr> = helpers.iter().map(|path| path.as_os_str()).collect();
    list.join(OsStr::new(":"))
}

/// A build for users. A published one omits this machine's paths, which panic messages and errors
/// of the crypto library would contain.
fn released(profile: &str, binary: &str, architecture: Architecture) -> Result<Command, Error> {
    let mut cargo = cargo()?;
    if profile == OPTIMISED_PROFILE {
        cargo = without_paths(cargo);
    }
    cargo.args(["build", "--locked", "--profile", profile]).args(OUTPUT_OPTIONS);
    // With both packages selected, both binaries use one build of each dependency.
    cargo.args(["--package", "node", "--package", PROVIDER, "--bin", binary]);
    for_architecture(&mut cargo, architecture);
    Ok(cargo)
}

fn for_architecture(cargo: &mut Command, architecture: Architecture) -> &mut Command {
    let target = architecture.target();
    cargo.env("CARGO_BUILD_TARGET", target);
    if architecture != Architecture::NATIVE {
        let target = target.to_uppercase().replace('-', "_");
        cargo.env(format!("CARGO_TARGET_{target}_LINKER"), architecture.compiler());
    }
    cargo
}

/// The binary of a CPU-bound test target, optimised like a release.
///
/// It shares the output of the provider's build script with [`released_provider`]. Unless both
/// embed the same helper, each build invalidates the other.
pub(crate) fn optimised_tests(target: &str) -> Result<Vec<TestProgram>, Error> {
    let helper = released_helper(Architecture::NATIVE)?;
    let cargo = build(OPTIMISED_PROFILE, &["test", "--no-run", "--test", target], Some(&helper))?;
    Ok(test_programs(artifacts(target, without_paths(cargo))?))
}

/// A binary of an earlier release, built from `sources` in the target directory `target`.
///
/// The profile and the environment are the same for all releases, so that they share the builds of
/// their dependencies. Only hashing and compression are optimised, because every binary and archive
/// goes through them.
pub(crate) fn earlier(
    sources: &Path,
    target: &Path,
    binary: &'static str,
    helper: Option<&Path>,
) -> Result<PathBuf, Error> {
    const SETTINGS: [&str; 8] = [
        "debug=false",
        "debug-assertions=false",
        "incremental=false",
        "strip=true",
        "package.flate2.opt-level=3",
        "package.miniz_oxide.opt-level=3",
        "package.sha2.opt-level=3",
        "package.zlib-rs.opt-level=3",
    ];
    let mut cargo = build("dev", &["build", "--locked", "--bin", binary], helper)?;
    for setting in SETTINGS {
        cargo.arg("--config").arg(format!("profile.dev.{setting}"));
    }
    cargo
        .current_dir(sources)
        .env("CARGO_TARGET_DIR", target)
        .env("AWS_LC_SYS_NO_JITTER_ENTROPY", "1");
    build_binary(binary, cargo)
}

fn without_paths(mut cargo: Command) -> Command {
    let paths = [(cargo_home(), "/cargo"), (repository::root(), "/build")];
    let renamed = |flag| {
        paths.each_ref().map(|(path, name)| format!("{flag}={}={name}", path.display())).join(" ")
    };

    cargo
        .env("RUSTFLAGS", format!("{FLAGS} {}", renamed("--remap-path-prefix")))
        .env("CFLAGS", renamed("-ffile-prefix-map"));
    cargo
}

/// The binaries that a test run needs.
#[derive(Debug)]
pub(crate) struct Built {
    pub(crate) helper: PathBuf,
    pub(crate) provider: PathBuf,
    /// Test binaries that a plain `cargo test` runs.
    pub(crate) standalone: Vec<TestProgram>,
    /// Those with `test = false`, which need upstream binaries or hosts.
    pub(crate) with_peers: Vec<TestProgram>,
    /// The number of distinct warnings, which have been printed.
    pub(crate) warnings: usize,
}

/// Compiles helper, provider and tests. If all of `suites` name integration test targets, no
/// other tests are compiled.
pub(crate) fn tests(home: &Home, suites: Option<Vec<&str>>) -> Result<Built, Error> {
    restore_dependencies(home)?;
    let mut warnings = BTreeSet::new();
    let mut compile = |arguments: &[&str], helper: Option<&Path>| {
        let cargo = build(PROFILE, arguments, helper.filter(|_| cfg!(target_os = "linux")))?;
        Ok::<_, Error>(compile(&arguments.join(" "), cargo, &mut warnings)?)
    };
    let [example, sample] = ONE_FEATURE_SET;
    let helper = compile(&["build", "--bin", HELPER, example, sample], None)?;
    let helper = program(HELPER, &helper)?;
    let packages = packages()?;
    let targets = integration_tests(&packages);
    let target_of =
        |suite| targets.iter().find(|(known, _)| known == suite).map(|(_, target)| &target.name);
    let chosen: Option<Vec<&String>> =
        suites.and_then(|suites| suites.into_iter().map(target_of).collect());
    // One invocation, so that cargo keeps all cores busy.
    let mut arguments = vec!["build", "--bins", "--examples"];
    match &chosen {
        Some(names) => arguments.extend(names.iter().flat_map(|name| ["--test", name])),
        None => arguments.extend(["--tests"]),
    }
    let mut built = compile(&arguments, Some(&helper))?;
    let provider = program(PROVIDER, &built)?;
    if chosen.is_none() {
        // `--tests` leaves out targets with `test = false`, and overrides `--test`.
        let by_name = targets.iter().filter(|(_, target)| !target.test);
        let by_name = by_name.flat_map(|(_, target)| ["--test", &target.name]);
        let arguments: Vec<&str> = ["build"].into_iter().chain(by_name).collect();
        built.extend(compile(&arguments, Some(&helper))?);
        let own: Vec<String> = packages.iter().map(|package| package.name.clone()).collect();
        dependencies(home)?.keep(&own);
    }
    let (standalone, with_peers) = built.into_iter().partition(|artifact| artifact.target.test);
    Ok(Built {
        helper,
        provider,
        standalone: test_programs(standalone),
        with_peers: test_programs(with_peers),
        warnings: warnings.len(),
    })
}

/// The packages of the workspace.
fn packages() -> Result<Vec<Package>, Error> {
    let mut metadata = cargo()?;
    metadata.args(["metadata", "--no-deps", "--format-version=1"]);
    let text = command::output(&mut metadata).map_err(|source| Error::List { source })?;
    let metadata: Metadata =
        serde_json::from_str(&text).map_err(|source| Error::Parse { source })?;
    Ok(metadata.packages)
}

/// All integration test targets, each with the name of its suite.
fn integration_tests(packages: &[Package]) -> Vec<(String, &CargoTarget)> {
    let mut found = Vec::new();
    for package in packages {
        let targets = package.targets.iter().filter(|target| target.kind == ["test"]);
        found.extend(targets.map(|target| (target.suite(&package.manifest_path), target)));
    }
    found
}

/// The relevant parts of the output of `cargo metadata`.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    targets: Vec<CargoTarget>,
}

fn build(profile: &str, arguments: &[&str], helper: Option<&Path>) -> Result<Command, Error> {
    let mut cargo = in_profile(profile, arguments)?;
    cargo.env("PROTOC", protoc()?).envs(helper.map(|helper| (EMBED_VARIABLE, helper)));
    Ok(cargo)
}

fn in_profile(profile: &str, arguments: &[&str]) -> Result<Command, Error> {
    let mut cargo = cargo()?;
    cargo.args(arguments).args(["--profile", profile, "--workspace"]).args(OUTPUT_OPTIONS);
    if profile == PROFILE {
        // Clippy compiles and lints in one pass. `cargo clippy` would check every dependency a
        // second time.
        cargo.env("RUSTC_WORKSPACE_WRAPPER", repository::root().join(".cargo/clippy.sh"));
    }
    Ok(cargo)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_release_refuses_a_helper_that_has_grown_by_15_percent() {
        let helper = tempfile::NamedTempFile::new().expect("a file");
        let check = |percent: u64| {
            helper.as_file().set_len(HELPER_BYTES * percent / 100).expect("a sparse file");
            check_helper_size(helper.path())
        };
        check(114).expect("a tolerated size");
        assert_matches!(check(115), Err(Error::HelperTooLarge { .. }));
    }
}
