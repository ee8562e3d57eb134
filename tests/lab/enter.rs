//! Programs in a Debian root that is not booted and stays as it is.

use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::cgroup;
use crate::command::{NO_AWS_METADATA, command};

/// Debian's own directories of programs.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Roots that were entered. Two with one name would clear away each other's directories below /run.
static ENTERED: AtomicU32 = AtomicU32::new(0);

/// What a program sees of this machine beside the root. The network is this machine's.
#[derive(Debug, Default)]
pub(crate) struct View {
    /// Directories at their own places, which the program may change.
    pub(crate) shared: Vec<PathBuf>,
    /// The same, which it may only read.
    pub(crate) shown: Vec<PathBuf>,
    /// Empty directories in place of what would be there.
    pub(crate) hidden: Vec<PathBuf>,
    /// Its environment.
    pub(crate) variables: Vec<(String, String)>,
}

impl View {
    /// A command to which program and arguments are added. What it changes in `root` goes with its end, and it ends with
    /// this process.
    pub(crate) fn enter(&self, root: &Path, directory: &Path) -> Command {
        let mut nspawn = command(&[
            // A root whose keeper was killed ends with it.
            "setpriv",
            "--pdeathsig",
            "KILL",
            "systemd-nspawn",
            "--volatile=overlay",
            "--as-pid2",
            "--quiet",
            "--register=no",
            "--settings=no",
            "--console=pipe",
            "--link-journal=no",
            "--resolv-conf=off",
            "--timezone=off",
        ]);
        if !cgroup::machine_has_systemd() {
            nspawn.arg("--keep-unit");
        }
        let parts = [
            ("bind", &self.shared),
            ("bind-ro", &self.shown),
            ("tmpfs", &self.hidden),
        ];
        for (how, paths) in parts {
            nspawn.args(
                paths
                    .iter()
                    .map(|path| format!("--{how}={}", path.display())),
            );
        }
        for (name, value) in &self.variables {
            nspawn.arg(format!("--setenv={name}={value}"));
        }
        let (name, value) = NO_AWS_METADATA;
        nspawn.arg(format!("--setenv={name}={value}"));
        let number = ENTERED.fetch_add(1, Ordering::Relaxed);
        nspawn
            .arg(format!("--machine=lab-{}-{number}", process::id()))
            .arg(format!("--directory={}", root.display()))
            .arg(format!("--chdir={}", directory.display()));
        nspawn
    }
}
