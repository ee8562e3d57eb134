//! Embeds the helpers that run on hosts into the provider, compressed.
//!
//! `ETCD_NODE_EMBED` lists static `etcd-node` binaries, separated like `PATH`, at most one per architecture. Without it
//! the build embeds none, and reads the binary that `ETCD_NODE_PATH` names at run time.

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

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-env-changed=ETCD_NODE_EMBED");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let list = env::var_os("ETCD_NODE_EMBED").unwrap_or_default();
    let mut entries = BTreeMap::new();
    for path in env::split_paths(&list).filter(|path| !path.as_os_str().is_empty()) {
        println!("cargo::rerun-if-changed={}", path.display());
        let binary = read(&path)?;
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
fn read(path: &Path) -> Result<Vec<u8>, Box<dyn Error>> {
    let binary = fs::read(path).map_err(|error| format!("reading {}: {error}", path.display()))?;
    let directory = env::var("CARGO_MANIFEST_DIR")?;
    let src = Path::new(&directory)
        .parent()
        .ok_or("no parent directory")?;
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

/// Compresses a helper into `out`, and returns its table entry as code: architecture, compressed bytes and SHA-256.
fn embed(binary: &[u8], architecture: &str, out: &Path) -> Result<String, Box<dyn Error>> {
    let gzip = out.join(format!("etcd-node-{architecture}.gz"));
    // The best compression takes seconds, which an unoptimised build would add to every edit of the helper.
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
