//! A user's machine with only Debian, OpenTofu and the tools that the docs list, so that an
//! undocumented prerequisite fails the test.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::containers::base::{self, Release};
use crate::containers::enter::{PATH, View};
use crate::home::Home;
use crate::prerequisite;
use crate::suite::note;
use crate::tier::WORKSTATION;

/// The packages that the docs name for a user with a zip.
const PACKAGES: [&str; 2] = ["openssh-client", "unzip"];
/// The packages that the README names for a build from source.
const SOURCE_PACKAGES: [&str; 3] = ["gcc", "libc6-dev", "openssh-client"];
/// The ID of Debian's user `nobody`.
pub const UNPRIVILEGED_ID: u32 = 65534;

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
    /// The user and group that run the commands.
    id: u32,
}

impl Workstation {
    /// Creates the machine if necessary.
    pub fn ensure(home: &Home) -> Result<Self, Error> {
        note::needs(WORKSTATION);
        prerequisite::for_hosts(home)?;
        let root = base::with_packages(home, Release::Bookworm, &PACKAGES)?;
        Ok(Self { root, id: 0 })
    }

    /// The machine of a user who builds from source, and has no root.
    pub fn for_sources(home: &Home) -> Result<Self, Error> {
        prerequisite::for_hosts(home)?;
        let root = base::with_packages(home, Release::Bookworm, &SOURCE_PACKAGES)?;
        Ok(Self { root, id: UNPRIVILEGED_ID })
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
            (
                "PATH",
                format!(
                    "{0}/.cargo/bin:{0}/.local/bin:{1}:{PATH}",
                    home.display(),
                    programs.display()
                ),
            ),
        ];
        let variables = own.iter().chain(variables);
        let view = View {
            shared: vec![home.to_owned()],
            shown: shown.map(Path::to_owned).collect(),
            hidden: Vec::new(),
            variables: variables.map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
        };
        let mut shell = view.enter(&self.root, home);
        let id = self.id.to_string();
        shell.args([
            "setpriv",
            "--reuid",
            &id,
            "--regid",
            &id,
            "--clear-groups",
            "sh",
            "-ec",
            commands,
        ]);
        shell
    }
}
