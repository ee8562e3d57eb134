//! A digest of the helper's sources, for the build scripts of the helper and the provider.
//!
//! An outdated helper would leave new fields empty, and checks that need them would silently pass.
//! The provider's build therefore rejects a helper that was built from other sources.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use sha2::{Digest, Sha256};

/// Precedes the digest in the helper's binary.
pub(crate) const MARK: &str = "sources ";

/// The crates under `src/` that the helper is built from.
const CRATES: [&str; 10] = [
    "core/dns",
    "core/formats",
    "core/input",
    "core/messages",
    "node",
    "core/provisioner",
    "core/secret",
    "core/store",
    "core/talos",
    "core/trust",
];

/// SHA-256 (hex) of those crates' sources. Also tells Cargo to rerun when they change.
pub(crate) fn digest(src: &Path) -> io::Result<String> {
    let mut files = Vec::new();
    for name in CRATES {
        let directory = src.join(name);
        println!("cargo::rerun-if-changed={}", directory.display());
        collect(&directory, &mut files)?;
    }
    files.sort();
    let mut hasher = Sha256::new();
    for path in files {
        hasher.update(path.trim_prefix(src).to_string_lossy().as_bytes());
        hasher.update(fs::read(&path)?);
    }
    Ok(hex::encode(hasher.finalize()))
}

/// Collects the Rust files, except tests.
fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let is_test = path.file_stem().is_some_and(|stem| stem == "tests");
        if is_test {
            continue;
        }
        if path.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    Ok(())
}
