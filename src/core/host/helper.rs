//! The helper binaries that the provider ships, one per architecture.

use std::{
    fmt,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use aws_lc_rs::digest;
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};

/// An architecture of hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Architecture {
    /// `x86_64`
    Amd64,
    /// `aarch64`
    Arm64,
}

impl Architecture {
    /// All architectures, in the order in which the launch script takes their hashes.
    pub const ALL: [Self; 2] = [Self::Amd64, Self::Arm64];

    /// Its name in the output of `uname -m`.
    pub fn machine(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64",
            Self::Arm64 => "aarch64",
        }
    }

    /// Parses the output of `uname -m`.
    pub fn from_machine(machine: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|architecture| architecture.machine() == machine)
    }

    /// Reads an ELF header (`e_machine`, elf(5)). Both architectures are little-endian and 64-bit.
    fn from_elf(binary: &[u8]) -> Option<Self> {
        if binary.get(..6)? != b"\x7fELF\x02\x01" {
            return None;
        }
        match binary.get(18..20)? {
            [0x3e, 0] => Some(Self::Amd64),
            [0xb7, 0] => Some(Self::Arm64),
            _ => None,
        }
    }
}

impl fmt::Display for Architecture {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.machine())
    }
}

/// Why there is no helper to send.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The file could not be read.
    #[error("reading the helper {} failed", .path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: Arc<io::Error>,
    },
    /// The file is not a binary for a supported architecture.
    #[error("{} is not a 64-bit binary for x86_64 or aarch64", .0.display())]
    NotAnExecutable(PathBuf),
}

/// One helper binary.
#[derive(Clone)]
pub struct Helper {
    /// The target architecture.
    architecture: Architecture,
    /// Hex digest of the uncompressed binary.
    sha256: String,
    content: Content,
}

#[derive(Clone)]
enum Content {
    Compressed(Bytes),
    /// Compressed on demand, because most runs find the helper already on the host.
    Binary(Arc<[u8]>, Arc<OnceLock<Bytes>>),
}

impl Helper {
    /// A helper that is embedded in the provider. `gzip` is the compressed binary, and `sha256` the
    /// hex digest of the uncompressed one.
    pub fn embedded(architecture: Architecture, gzip: &'static [u8], sha256: &str) -> Self {
        let content = Content::Compressed(Bytes::from_static(gzip));
        Self { architecture, sha256: sha256.to_owned(), content }
    }

    /// Reads a helper from a file, as a development build does.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let binary = std::fs::read(path)
            .map_err(|source| Error::Read { path: path.to_owned(), source: Arc::new(source) })?;
        let architecture = Architecture::from_elf(&binary)
            .ok_or_else(|| Error::NotAnExecutable(path.to_owned()))?;
        Ok(Self::binary(architecture, binary))
    }

    fn binary(architecture: Architecture, binary: Vec<u8>) -> Self {
        let sha256 = hex::encode(digest::digest(&digest::SHA256, &binary));
        Self { architecture, sha256, content: Content::Binary(binary.into(), Arc::default()) }
    }

    /// SHA-256 of the binary, hex.
    pub fn sha256(&self) -> &str {
        &self.sha256
    }

    /// The size of the uncompressed binary, from the last four bytes of the gzip stream (RFC 1952,
    /// 2.3.1).
    pub(crate) fn size_bytes(&self) -> u32 {
        let trailer = self.gzip().last_chunk().copied();
        trailer.map_or(0, u32::from_le_bytes)
    }

    /// The gzip-compressed binary.
    pub(crate) fn gzip(&self) -> Bytes {
        match &self.content {
            Content::Compressed(bytes) => bytes.clone(),
            Content::Binary(binary, compressed) => compressed
                .get_or_init(|| {
                    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
                    encoder.write_all(binary).expect("writing to memory cannot fail");
                    encoder.finish().expect("writing to memory cannot fail").into()
                })
                .clone(),
        }
    }
}

impl fmt::Debug for Helper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Helper({}, {})", self.architecture, self.sha256)
    }
}

/// All helpers that the provider ships. An empty set is an error only when a helper is needed.
#[derive(Clone, Debug, Default)]
pub struct HelperSource {
    helpers: Vec<Helper>,
}

impl HelperSource {
    /// If several have the same architecture, the first is used.
    pub fn new(helpers: Vec<Helper>) -> Self {
        Self { helpers }
    }

    /// The helper for an architecture.
    pub fn get(&self, architecture: Architecture) -> Option<&Helper> {
        self.helpers.iter().find(|helper| helper.architecture == architecture)
    }

    #[cfg(test)]
    pub(crate) fn script_for_this_machine(script: &str) -> Self {
        let architecture = Architecture::from_machine(std::env::consts::ARCH)
            .expect("the tests run on a known architecture");
        Self::new(vec![Helper::binary(architecture, script.as_bytes().to_vec())])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_architecture_from_the_binary() {
        let this = std::fs::read("/proc/self/exe").expect("this binary can be read");
        let expected = Architecture::from_machine(std::env::consts::ARCH);
        assert_eq!(Architecture::from_elf(&this), expected);
        assert_eq!(Architecture::from_elf(b"#!/bin/sh\n"), None);
    }

    #[test]
    fn knows_the_uncompressed_size() {
        let helper = Helper::binary(Architecture::Amd64, vec![0; 70_000]);
        assert_eq!(helper.size_bytes(), 70_000);
    }
}
