//! Builds of earlier releases, each from its own commit and lock file.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{Error, failed};
use crate::command::{self, command};
use crate::home::{self, Home};
use crate::prerequisite;
use crate::repository;
use crate::runner::workspace::{self, HELPER, PROVIDER};

/// Each release and its commit. `v0` is the build from before 0.1.0, as in `tests/fixtures`.
const COMMITS: [(&str, &str); 11] = [
    ("v0", "d753d05b1afd59a8b7357b9c9e6ec386515d46a0"),
    ("0.1.0", "0c6e457305850a953e4f539c87720ce914c264f4"),
    ("0.2.0", "784f41ec382d28c1b2100df75b98f9a82ca6161c"),
    ("0.2.1", "13337cdef9090fe02eca8b56c3056c9e4ca374dc"),
    ("0.2.2", "83c8c378ccb7015bdaf9bd65a1ac7d8baaa77c06"),
    ("0.3.0", "13d6134f9b98fb72f9d64a7d48dd13af151f93b8"),
    ("0.4.0", "c2033bfb82dda818dbae48e395690327453255c9"),
    ("0.5.0", "57fa25430c57c90543e13378b09ed0b9ec5b72a2"),
    ("0.6.0", "e2a7a7a124981573fb75c9ac3193496f867f22a0"),
    ("0.7.0", "66b58d909588c4c6be137f433b84f28e4f002252"),
    ("0.8.0", "6f86b4387afaae9485337f82fde4ed703e11ab8c"),
];

/// An earlier release.
#[derive(Debug)]
pub struct Earlier {
    /// The files of its commit.
    pub sources: PathBuf,
    /// Its provider, which embeds its helper.
    pub provider: PathBuf,
}

impl Earlier {
    /// Builds a release unless it is cached. This needs a clone with its history.
    ///
    /// The releases share one target directory, which is removed when all of them are built.
    pub fn ensure(home: &Home, name: &str) -> Result<Self, Error> {
        let release = Self::at(home, commit(name)?);
        // A built release does not wait for the build of another.
        if release.provider.exists() {
            return Ok(release);
        }
        prerequisite::for_builds(home)?;
        let _lock = home.lock("releases")?;
        let target = home.releases().join("target");
        if !release.provider.exists() {
            Self::check_out(name, &release.sources)?;
            release.build(&target)?;
        }
        let mut all = COMMITS.into_iter().map(|(_, commit)| Self::at(home, commit));
        if all.all(|release| release.provider.exists()) {
            remove(&target)?;
        }
        Ok(release)
    }

    fn at(home: &Home, commit: &str) -> Self {
        let directory = home.releases().join(commit);
        Self { sources: directory.join("sources"), provider: directory.join("provider") }
    }

    /// Replaces the directory `sources` with the files of a release.
    ///
    /// Cargo identifies a crate by its version and its path in the workspace, and compares
    /// modification times. With the times of the commit, it would take the crates of another
    /// release for these. So the files get the current time.
    pub fn check_out(name: &str, sources: &Path) -> Result<(), Error> {
        remove(sources)?;
        home::make_directory(sources)?;
        let archive = sources.with_extension("tar");
        let mut git = command(&["git", "archive", "--output"]);
        git.arg(&archive).arg(commit(name)?);
        command::output(git.current_dir(repository::root()))?;
        let mut tar = command(&["tar", "--extract", "--touch", "--file"]);
        command::output(tar.arg(&archive).current_dir(sources))?;
        fs::remove_file(&archive).map_err(failed(&archive))
    }

    fn build(&self, target: &Path) -> Result<(), Error> {
        let helper = workspace::earlier(&self.sources, target, HELPER, None)?;
        let built = workspace::earlier(&self.sources, target, PROVIDER, Some(&helper))?;
        let unfinished = self.provider.with_extension("new");
        fs::copy(built, &unfinished)
            .and_then(|_| fs::rename(&unfinished, &self.provider))
            .map_err(failed(&self.provider))
    }
}

fn commit(name: &str) -> Result<&'static str, Error> {
    let found = COMMITS.into_iter().find(|(known, _)| *known == name);
    let (_, commit) = found.ok_or_else(|| Error::UnknownRelease(name.to_owned()))?;
    Ok(commit)
}

fn remove(directory: &Path) -> Result<(), Error> {
    match fs::remove_dir_all(directory) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(failed(directory)(source)),
        _ => Ok(()),
    }
}
