//! Builds static helpers from the sources of this workspace, with a second cargo.

#![expect(clippy::disallowed_methods, reason = "a build script has no async runtime")]

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Hosts may have an older glibc than this machine.
const STATIC: &str = "-Ctarget-feature=+crt-static";

/// Rust's targets for the hosts that the helpers are built for.
///
/// `architectures` is a list such as `amd64,arm64`. Without it, the only target is that of the
/// provider.
pub(crate) fn targets(architectures: Option<&str>) -> Result<Vec<String>, Box<dyn Error>> {
    let own = env::var("TARGET")?;
    let is_linux = env::var("CARGO_CFG_TARGET_OS")? == "linux";
    let Some(architectures) = architectures else {
        let hint = "the helper for hosts is a Linux binary, and this is not a build for Linux. \
                    Set ETCD_NODE_EMBED to helpers that were built on Linux, as \
                    docs/guides/install.md describes";
        return if is_linux { Ok(vec![own]) } else { Err(hint.into()) };
    };
    let target = |name: &str| {
        let processor = match name.trim() {
            "amd64" => "x86_64",
            "arm64" => "aarch64",
            other => {
                return Err(format!(
                    "ETCD_NODE_ARCHITECTURES lists {other:?}: use amd64, arm64 or amd64,arm64"
                ));
            }
        };
        let is_own = is_linux && own.starts_with(processor);
        Ok(if is_own { own.clone() } else { format!("{processor}-unknown-linux-gnu") })
    };
    let mut targets = architectures.split(',').map(target).collect::<Result<Vec<_>, _>>()?;
    targets.sort();
    targets.dedup();
    Ok(targets)
}

/// Builds a helper for each target below `out`, and returns their paths.
pub(crate) fn build(
    workspace: &Path,
    targets: &[String],
    out: &Path,
) -> Result<Vec<PathBuf>, Box<dyn Error>> {
    for target in targets {
        check_toolchain(target, out)?;
    }
    let directory = out.join("helper");
    let host = env::var("HOST")?;
    let mut helpers = Vec::new();
    for target in targets {
        let mut cargo = Command::new(env::var("CARGO")?);
        cargo.args(["build", "--locked", "--release", "--package", "node", "--target", target]);
        cargo.current_dir(workspace).env("PROTOC", workspace.join(".cargo/protoc.sh"));
        // The outer cargo holds the locks of its own directories.
        cargo.env("CARGO_TARGET_DIR", &directory).env("CARGO_BUILD_BUILD_DIR", &directory);
        // Flags such as `-C target-cpu=native` suit this machine, not the hosts.
        cargo.env("CARGO_ENCODED_RUSTFLAGS", STATIC);
        cargo.env_remove("CFLAGS").env_remove("RUSTC_WORKSPACE_WRAPPER");
        if let Some(linker) = linker(target)? {
            cargo.env(linker_variable(target), linker);
        }
        if *target != host {
            // `CC` names this machine's compiler. Without it, the cross compiler is found by its
            // usual name.
            cargo.env_remove("CC");
        }
        run(&mut cargo)?;
        helpers.push(directory.join(target).join("release/etcd-node"));
    }
    Ok(helpers)
}

fn linker_variable(target: &str) -> String {
    format!("CARGO_TARGET_{}_LINKER", target.to_uppercase().replace('-', "_"))
}

/// The linker that the user has set, or else the usual name of the cross compiler. `None` for the
/// default linker.
fn linker(target: &str) -> Result<Option<String>, env::VarError> {
    let is_cross = target != env::var("HOST")?;
    let cross = is_cross.then(|| format!("{}-gcc", target.replace("-unknown", "")));
    Ok(env::var(linker_variable(target)).ok().or(cross))
}

/// Links an empty static binary, so that a missing tool is reported now and not after the build.
fn check_toolchain(target: &str, out: &Path) -> Result<(), Box<dyn Error>> {
    let source = out.join("probe.rs");
    fs::write(&source, "fn main() {}")?;
    let mut rustc = Command::new(env::var("RUSTC")?);
    rustc.args([STATIC, "--target", target, "--out-dir"]).arg(out).arg(source);
    let linker = linker(target)?;
    rustc.args(linker.iter().map(|linker| format!("-Clinker={linker}")));
    run(&mut rustc).map_err(|_| {
        format!(
            "cannot link a static binary for {target}. The helper for hosts needs the Rust target \
             (`rustup target add {target}`), the C compiler `{}`, and a static C library for that \
             target. docs/guides/install.md lists the packages",
            linker.as_deref().unwrap_or("cc")
        )
        .into()
    })
}

/// Cargo reads a build script's standard output as instructions, and shows its standard error if it
/// fails.
fn run(command: &mut Command) -> Result<(), Box<dyn Error>> {
    let status = command.stdout(std::io::stderr()).status();
    let program = command.get_program().display();
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => {
            Err(format!("building the helper for hosts failed: {program} ended with {status}")
                .into())
        }
        Err(error) => {
            Err(format!("building the helper for hosts failed: cannot start {program}: {error}")
                .into())
        }
    }
}
