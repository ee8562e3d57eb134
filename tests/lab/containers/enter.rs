//! Runs commands in a Debian root without booting or modifying it.

use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::command::{NO_AWS_METADATA, command};
use crate::containers::cgroup;
use crate::rootless;

/// Debian's default `PATH`.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Counts the containers, to name them uniquely. Two with the same name would delete each other's
/// directories in /run.
static ENTERED: AtomicU32 = AtomicU32::new(0);

/// The parts of this machine that a command sees besides the root. The network is shared.
#[derive(Debug, Default)]
pub(crate) struct View {
    /// Writable directories, mounted at their original paths.
    pub(crate) shared: Vec<PathBuf>,
    /// Read-only directories, mounted at their original paths.
    pub(crate) shown: Vec<PathBuf>,
    /// Paths that are masked with empty directories.
    pub(crate) hidden: Vec<PathBuf>,
    /// Its environment.
    pub(crate) variables: Vec<(String, String)>,
}

impl View {
    /// Returns a command to append a binary and arguments to. Its changes to `root` are discarded
    /// when it exits, and it exits with this process.
    pub(crate) fn enter(&self, root: &Path, directory: &Path) -> Command {
        // The root is shut down if its supervising process is killed.
        let mut nspawn = command(&["setpriv", "--pdeathsig", "KILL"]);
        if let Some(network) = rootless::network() {
            // A user namespace can mount sysfs only for a network that it owns.
            nspawn.arg("nsenter").arg(format!("--net={network}"));
        }
        nspawn.args([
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
        nspawn.args(rootless::nspawn_options());
        // Nothing writes to the root, and systemd-nspawn fails at once if its lock is contended.
        nspawn.env("SYSTEMD_NSPAWN_LOCK", "0");
        if !cgroup::machine_has_systemd() {
            nspawn.arg("--keep-unit");
        }
        let parts = [("bind", &self.shared), ("bind-ro", &self.shown), ("tmpfs", &self.hidden)];
        for (how, paths) in parts {
            nspawn.args(paths.iter().map(|path| format!("--{how}={}", path.display())));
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
