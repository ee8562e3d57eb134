//! `cargo lab release`: the steps of a release, which `docs/releasing.md` describes.

mod dist;
mod parts;
mod version;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

pub use dist::{pack, pack_native, pack_parts};
pub use parts::{build_helper, build_provider};
pub use version::prepare;

use crate::command::{self, command};
use crate::home::{self, Home};
use crate::prerequisite;
use crate::repository;
use crate::workspace::{self, PROVIDER};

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
    /// A provider would not be able to manage hosts of one architecture.
    #[error("{} does not embed {}: rebuild the provider", provider.display(), helper.display())]
    HelperNotEmbedded { provider: PathBuf, helper: PathBuf },
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

/// Version and provider of each release before the version of these sources, built from its commit `Release VERSION`.
/// Each takes ten minutes or more at first.
pub fn earlier(home: &Home) -> Result<Vec<(String, PathBuf)>, Error> {
    prerequisite::for_builds(home)?;
    let _lock = home.lock("releases")?;
    let git = |arguments: &[&str]| {
        command::output(
            command(&["git"])
                .args(arguments)
                .current_dir(repository::root()),
        )
    };
    let log = git(&["log", "--format=%H %s"])?;
    let commits = log.lines().filter_map(|line| {
        let (commit, subject) = line.split_once(' ')?;
        Some((commit, subject.strip_prefix("Release ")?))
    });
    let build = |(commit, version): (&str, &str)| {
        let directory = home.releases().join(version);
        let kept = directory.join(PROVIDER);
        if kept.exists() {
            return Ok((version.to_owned(), kept));
        }
        home::make_directory(&directory)?;
        let sources = directory.join("sources.tar").display().to_string();
        git(&["archive", "--output", &sources, commit])?;
        command::output(command(&["tar", "-xf", &sources]).current_dir(&directory))?;
        let helper = workspace::earlier(&directory, workspace::HELPER, None)?;
        let built = workspace::earlier(&directory, PROVIDER, Some(&helper))?;
        fs::rename(built, &kept).map_err(failed(&kept))?;
        Ok((version.to_owned(), kept))
    };
    commits
        .filter(|(_, version)| *version != VERSION)
        .map(build)
        .collect()
}
