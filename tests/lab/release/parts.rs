//! The binaries of a release. Each can be built on a different machine; they meet in
//! `target/parts`.

use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::{Error, VERSION, failed};
use crate::home::{self, Home};
use crate::platform::{Architecture, Platform};
use crate::prerequisite;
use crate::repository;
use crate::runner::workspace::{self, HELPER, PROVIDER};

/// Builds the helper for hosts of an architecture, and returns its path.
pub fn build_helper(home: &Home, architecture: Architecture) -> Result<PathBuf, Error> {
    install_toolchain(home, architecture)?;
    let built = workspace::released_helper(architecture)?;
    keep(&built, Parts::of_repository().helper(architecture))
}

/// Builds the provider for Linux with the helpers of all architectures, and returns its path.
pub fn build_provider(home: &Home, architecture: Architecture) -> Result<PathBuf, Error> {
    let parts = Parts::of_repository();
    let helpers = parts.helpers()?;
    install_toolchain(home, architecture)?;
    let built = workspace::released_provider(architecture, &helpers)?;
    keep(&built, parts.provider(Platform::Linux(architecture)))
}

fn install_toolchain(home: &Home, architecture: Architecture) -> Result<(), Error> {
    prerequisite::for_builds(home)?;
    if architecture != Architecture::NATIVE {
        prerequisite::for_cross_builds(home, architecture)?;
    }
    Ok(())
}

fn keep(built: &Path, part: PathBuf) -> Result<PathBuf, Error> {
    home::make_directory(part.parent().expect("a part is in a directory"))?;
    fs::copy(built, &part).map_err(failed(&part))?;
    Ok(part)
}

/// A directory of parts. Their names contain the version, so that those of an earlier release are
/// never packed.
pub(super) struct Parts(pub(super) PathBuf);

impl Parts {
    pub(super) fn of_repository() -> Self {
        Self(repository::root().join("target/parts"))
    }

    pub(super) fn helper(&self, architecture: Architecture) -> PathBuf {
        let platform = Platform::Linux(architecture);
        self.0.join(format!("{HELPER}_{VERSION}_{platform}"))
    }

    pub(super) fn provider(&self, platform: Platform) -> PathBuf {
        self.0.join(format!("{PROVIDER}_{VERSION}_{platform}"))
    }

    fn helpers(&self) -> Result<Vec<PathBuf>, Error> {
        let paths = Architecture::ALL.map(|architecture| self.helper(architecture));
        paths.into_iter().map(existing).collect()
    }

    /// The provider for a platform, after checking that it embeds every helper.
    pub(super) fn verified_provider(&self, platform: Platform) -> Result<PathBuf, Error> {
        let provider = existing(self.provider(platform))?;
        let bytes = fs::read(&provider).map_err(failed(&provider))?;
        let text = String::from_utf8_lossy(&bytes);
        for helper in self.helpers()? {
            // The provider's build script stores the SHA-256 of each helper as text.
            let sha256 = Sha256::digest(fs::read(&helper).map_err(failed(&helper))?);
            if !text.contains(&hex::encode(sha256)) {
                return Err(Error::HelperNotEmbedded { provider, helper });
            }
        }
        Ok(provider)
    }
}

fn existing(path: PathBuf) -> Result<PathBuf, Error> {
    if path.is_file() { Ok(path) } else { Err(Error::MissingPart(path)) }
}
