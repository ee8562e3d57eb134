//! Embeds the helpers that run on hosts into the provider, compressed.
//!
//! An optimised build, such as that of `cargo install`, builds the helper for its own architecture,
//! or for those in `ETCD_NODE_ARCHITECTURES`. Other builds embed none, and read the binary that
//! `ETCD_NODE_PATH` names at run time.
//!
//! `ETCD_NODE_EMBED` overrides both. It lists static `etcd-node` binaries, separated like `PATH`,
//! at most one per architecture.

#[path = "build/helper.rs"]
mod helper;
#[path = "../node/sources.rs"]
mod sources;

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};
use sha2::{Digest, Sha256};

fn main() {
    if let Err(error) = write_table() {
        println!("cargo::warning={error}");
        // Not `cargo::error`, with which cargo would hide the output of the helper's build.
        panic!("{error}");
    }
}

/// The helpers to embed, which are built first if necessary.
fn helpers(src: &Path, out: &Path) -> Result<Vec<PathBuf>, Box<dyn Error>> {
    println!("cargo::rerun-if-env-changed=ETCD_NODE_EMBED");
    println!("cargo::rerun-if-env-changed=ETCD_NODE_ARCHITECTURES");
    if let Some(list) = env::var_os("ETCD_NODE_EMBED") {
        let paths = env::split_paths(&list).filter(|path| !path.as_os_str().is_empty());
        let watch = |path: &PathBuf| println!("cargo::rerun-if-changed={}", path.display());
        return Ok(paths.inspect(watch).collect());
    }
    let architectures = env::var("ETCD_NODE_ARCHITECTURES").ok().filter(|list| !list.is_empty());
    let is_optimised = env::var("PROFILE")? == "release" && env::var("OPT_LEVEL")? != "0";
    if !is_optimised && architectures.is_none() {
        return Ok(Vec::new());
    }
    let workspace = src.parent().ok_or("no parent directory")?;
    for file in ["Cargo.toml", "Cargo.lock"] {
        println!("cargo::rerun-if-changed={}", workspace.join(file).display());
    }
    helper::build(workspace, &helper::targets(architectures.as_deref())?, out)
}

fn write_table() -> Result<(), Box<dyn Error>> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let package = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?);
    let src = package.parent().ok_or("no parent directory")?;
    let mut entries = BTreeMap::new();
    for path in helpers(src, &out)? {
        let binary = read(&path, src)?;
        let architecture = architecture(&binary)
            .ok_or_else(|| format!("{} is not a binary for amd64 or arm64", path.display()))?;
        let entry = embed(&binary, architecture, &out)?;
        if entries.insert(architecture, entry).is_some() {
            return Err(format!("ETCD_NODE_EMBED lists two helpers for {architecture}").into());
        }
    }
    let entries: Vec<String> = entries.into_values().collect();
    fs::write(out.join("helpers.rs"), format!("&[{}]", entries.join(", ")))?;
    Ok(())
}

/// Reads a helper, and checks that it was built from these sources.
fn read(path: &Path, src: &Path) -> Result<Vec<u8>, Box<dyn Error>> {
    let binary = fs::read(path).map_err(|error| format!("reading {}: {error}", path.display()))?;
    let expected = format!("{}{}", sources::MARK, sources::digest(src)?);
    if String::from_utf8_lossy(&binary).contains(&expected) {
        Ok(binary)
    } else {
        let path = path.display();
        Err(format!("{path} was built from different sources; rebuild etcd-node").into())
    }
}

/// The variant of `host::Architecture` for the ELF header's `e_machine`.
fn architecture(binary: &[u8]) -> Option<&'static str> {
    match binary.get(18..20)? {
        [0x3e, 0] => Some("Amd64"),
        [0xb7, 0] => Some("Arm64"),
        _ => None,
    }
}

/// Compresses a helper into `out`, and returns its table entry as code: architecture, compressed
/// bytes and SHA-256.
fn embed(binary: &[u8], architecture: &str, out: &Path) -> Result<String, Box<dyn Error>> {
    let gzip = out.join(format!("etcd-node-{architecture}.gz"));
    // The best compression takes seconds, which an unoptimised build would add to every edit of the
    // helper.
    let level = match env::var("OPT_LEVEL")?.as_str() {
        "0" => Compression::fast(),
        _ => Compression::best(),
    };
    let mut encoder = GzEncoder::new(fs::File::create(&gzip)?, level);
    encoder.write_all(binary)?;
    encoder.finish()?;
    let sha256 = hex::encode(Sha256::digest(binary));
    Ok(format!(
        "(::host::Architecture::{architecture}, include_bytes!({:?}).as_slice(), {sha256:?})",
        gzip.display().to_string()
    ))
}
