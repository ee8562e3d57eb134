//! A user's machine with only Debian, OpenTofu and the tools that the docs list, so that an
//! undocumented prerequisite fails the test.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::base::{self, Release};
use crate::enter::{PATH, View};
use crate::home::Home;
use crate::prerequisite;

/// The packages that the README asks users to install.
const PACKAGES: [&str; 2] = ["openssh-client", "unzip"];

/// The machine could not be created.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Base(#[from] base::Error),
    #[error(transparent)]
    Prerequisite(#[from] prerequisite::Error),
}

/// The machine. Only its home directory persists between commands.
#[derive(Debug)]
pub struct Workstation {
    root: PathBuf,
}

impl Workstation {
    /// Creates the machine if necessary.
    pub fn ensure(home: &Home) -> Result<Self, Error> {
        prerequisite::for_hosts(home)?;
        let root = base::with_packages(home, Release::Bookworm, &PACKAGES)?;
        Ok(Self { root })
    }

    /// Returns a shell that stops at the first failing command. `programs` is an additional
    /// directory of binaries, and `shown` lists further readable paths.
    pub fn shell(
        &self,
        commands: &str,
        home: &Path,
        programs: &Path,
        shown: &[&Path],
        variables: &[(&str, String)],
    ) -> Command {
        let shown = shown.iter().copied().chain([programs]);
        let own = [
            ("HOME", home.display().to_string()),
            ("PATH", format!("{}:{PATH}", programs.display())),
        ];
        let variables = own.iter().chain(variables);
        let view = View {
            shared: vec![home.to_owned()],
            shown: shown.map(Path::to_owned).collect(),
            hidden: Vec::new(),
            variables: variables
                .map(|(name, value)| ((*name).to_owned(), value.clone()))
                .collect(),
        };
        let mut shell = view.enter(&self.root, home);
        shell.args(["sh", "-ec", commands]);
        shell
    }
}
