//! `cargo lab release`: the steps of a release, which `docs/releasing.md` describes.

mod dist;
mod earlier;
mod parts;
pub mod published;
mod version;

use std::io;
use std::path::{Path, PathBuf};

pub use dist::{Compression, pack, pack_native, pack_parts};
pub use earlier::Earlier;
pub use parts::{build_helper, build_provider};
pub use version::prepare;

use crate::command;
use crate::home;
use crate::prerequisite;
use crate::runner::workspace;

/// The version of these sources.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A step of a release failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// A required tool could not be installed.
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    /// The provider or its helper does not compile.
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    /// `zip`, `gpg`, `git` or another tool failed.
    #[error(transparent)]
    Run(#[from] command::Error),
    #[error("use {}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// A binary that an earlier step builds is missing.
    #[error("{} is missing: build it as docs/releasing.md describes", .0.display())]
    MissingPart(PathBuf),
    #[error("{0} is not an earlier release: add its commit to tests/lab/release/earlier.rs")]
    UnknownRelease(String),
    #[error(
        "TABLE_DATE in {file} is before {oldest}, so nothing was changed: compare the table with \
         the releases and advisories of etcd, step-ca and step, and set today's date"
    )]
    OutdatedTable { file: &'static str, oldest: String },
    /// A provider would not be able to manage hosts of one architecture.
    #[error("{} does not embed {}: rebuild the provider", provider.display(), helper.display())]
    HelperNotEmbedded { provider: PathBuf, helper: PathBuf },
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}
