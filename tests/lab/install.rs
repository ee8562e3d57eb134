//! `cargo lab install`: builds the provider from source, and installs it for this user.
//!
//! `cargo install` builds the helper with a second cargo, which compiles the dependencies of both
//! binaries again. Here, they share one build.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use clap::ValueEnum as _;

use crate::home::Home;
use crate::platform::Architecture;
use crate::prerequisite;
use crate::progress;
use crate::runner::pristine::cargo_home;
use crate::runner::workspace::{self, PROVIDER};

const ARCHITECTURES_VARIABLE: &str = "ETCD_NODE_ARCHITECTURES";

/// The provider could not be built or copied.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("this command needs Linux. docs/guides/install.md describes the build on macOS")]
    NotLinux,
    #[error("{ARCHITECTURES_VARIABLE} lists {0:?}: use amd64, arm64 or amd64,arm64")]
    Architecture(String),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
    #[error(transparent)]
    Compile(#[from] workspace::Error),
    #[error(
        "failed to copy the provider to {}. CARGO_INSTALL_ROOT selects another directory",
        path.display()
    )]
    Copy { path: PathBuf, source: io::Error },
}

/// Builds the provider, copies it to where `cargo install` would, and returns that path.
pub fn command_line_tool(home: &Home) -> Result<PathBuf, Error> {
    if !cfg!(target_os = "linux") {
        return Err(Error::NotLinux);
    }
    let architectures = architectures(&env::var(ARCHITECTURES_VARIABLE).unwrap_or_default())?;
    prerequisite::for_builds(home)?;
    for &architecture in architectures.iter().filter(|one| **one != Architecture::NATIVE) {
        prerequisite::for_cross_builds(home, architecture)?;
    }
    let root = env::var_os("CARGO_INSTALL_ROOT").map_or_else(cargo_home, PathBuf::from);
    let directory = root.join("bin");
    let path = directory.join(PROVIDER);
    let failed = |source| Error::Copy { path: path.clone(), source };
    // Before the build, so that a directory that cannot be written fails at once.
    fs::create_dir_all(&directory).map_err(failed)?;
    tempfile::tempfile_in(&directory).map_err(failed)?;

    replace(&path, &workspace::provider_to_install(&architectures)?).map_err(failed)?;
    progress::show(&format!("The command-line tool is {}.", path.display()));
    if !env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|one| one == directory) {
        progress::show(&format!("To run it by its name, add {} to PATH.", directory.display()));
    }
    Ok(path)
}

/// Parses a list such as `amd64,arm64`. The default is this machine's architecture.
fn architectures(list: &str) -> Result<Vec<Architecture>, Error> {
    if list.is_empty() {
        return Ok(vec![Architecture::NATIVE]);
    }
    let parse = |name: &str| {
        Architecture::from_str(name.trim(), false).map_err(|_| Error::Architecture(name.to_owned()))
    };
    let listed = list.split(',').map(parse).collect::<Result<Vec<_>, _>>()?;
    Ok(Architecture::ALL.into_iter().filter(|one| listed.contains(one)).collect())
}

/// Also works while the old binary runs.
fn replace(path: &Path, built: &Path) -> io::Result<()> {
    let unfinished = path.with_extension("new");
    fs::copy(built, &unfinished)?;
    fs::rename(unfinished, path)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn reads_the_architectures_as_the_build_script_does() {
        assert_eq!(architectures("").expect("the default"), [Architecture::NATIVE]);
        assert_eq!(architectures("arm64").expect("one"), [Architecture::Arm64]);
        assert_eq!(architectures("arm64, amd64,arm64").expect("both"), Architecture::ALL);
        let unknown = architectures("amd64,x86");
        assert_matches!(unknown, Err(Error::Architecture(name)) if name == "x86");
    }
}
