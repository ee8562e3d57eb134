//! Where the demo's provider comes from.

use std::path::PathBuf;

use crate::home::Home;
use crate::peers::provider::{self, Provider};
use crate::prerequisite;
use crate::progress;
use crate::release::published::{Published, Unusable};
use crate::repository;

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Debug)]
pub enum Source {
    /// The binary that the user has named.
    Named(PathBuf),
    /// The verified binary of the checkout's release.
    Published(PathBuf),
    /// A build of the checkout.
    Build,
}

impl Source {
    /// Downloads the published provider, or says why it cannot be used.
    pub fn choose(home: &Home) -> Self {
        if let Some(path) = Provider::prebuilt() {
            return Self::Named(path);
        }
        match published(home) {
            Ok(path) => Self::Published(path),
            // Nothing suggests that a release exists.
            Err(Unusable::NoKey | Unusable::NoTag) => Self::Build,
            Err(reason) => {
                progress::show(&format!(
                    "The published binary of {VERSION} is not used, because {reason}."
                ));
                Self::Build
            }
        }
    }

    /// Builds the provider if necessary, and installs it.
    pub fn provider(&self, home: &Home) -> Result<Provider, provider::Error> {
        match self {
            Self::Named(path) | Self::Published(path) => provider::install(home, path),
            Self::Build => Provider::ensure(home),
        }
    }

    pub(super) fn announcement(&self) -> String {
        match self {
            Self::Named(path) => format!("The provider is {}.", path.display()),
            Self::Published(_) => {
                format!(
                    "The provider is the published binary of {VERSION}, with a valid signature."
                )
            }
            Self::Build => {
                "Building the provider. A first run takes 5 to 15 minutes on 2 cores.".to_owned()
            }
        }
    }
}

fn published(home: &Home) -> Result<PathBuf, Unusable> {
    let release = Published::of(&repository::root())?;
    let url = Published::url().ok_or(Unusable::NoDownload)?;
    for tool in ["gpg", "unzip"] {
        // If one cannot be installed, the verification says that it is missing.
        let _ = prerequisite::for_tool(home, tool);
    }
    let _lock = home.lock("published").map_err(std::io::Error::other)?;
    release.provider(&url, &home.published())
}
