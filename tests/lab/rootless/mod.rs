//! Runs the lab as an ordinary user (ADR 44).
//!
//! Hosts need mounts, bridges and user IDs, which a user gets only in namespaces, and they outlive
//! the command that boots them. For example, `cargo lab demo` starts a *holder* in new user, mount
//! and network namespaces, and runs again in them. A later `cargo lab ssh 1` joins the same holder,
//! which exits after the last command and host.
//!
//! That network has no uplink. A command therefore keeps the machine's network for its builds and
//! downloads, and calls [`enter_network`] when it needs the hosts.

mod requirements;

use std::error::Error;
use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use rustix::io::{FdFlags, fcntl_setfd};

use crate::command::{self, command};
use crate::home::{HOME_VARIABLE, Home};
use crate::process::Process;
use crate::suite::note;

/// The PID of the holder, for the processes in its namespaces.
const HOLDER_VARIABLE: &str = "ETCD_LAB_HOLDER";

pub(crate) const USE_SUDO: &str =
    "prefix the command with `sudo --preserve-env env \"PATH=$PATH\" \"HOME=$HOME\"`";

static REFUSAL: OnceLock<String> = OnceLock::new();

/// For an ordinary user, runs this command again in the lab's namespaces. It returns for root, and
/// if that fails.
pub fn enter(home: &Home) {
    if cfg!(target_os = "linux") && !rustix::process::geteuid().is_root() {
        let Err(error) = join(home);
        REFUSAL.get_or_init(|| command::causes(&*error));
    }
}

/// Why [`enter`] has failed.
pub fn refusal() -> Option<&'static str> {
    REFUSAL.get().map(String::as_str)
}

/// Whether this process is in the holder's namespaces.
pub(crate) fn is_active() -> bool {
    std::env::var_os(HOLDER_VARIABLE).is_some()
}

/// Whether this process is in any user namespace, such as that of a rootless container.
pub(crate) fn is_in_user_namespace() -> bool {
    let map = fs::read_to_string("/proc/self/uid_map");
    map.is_ok_and(|map| map.split_whitespace().ne(["0", "0", "4294967295"]))
}

fn join(home: &Home) -> Result<!, Box<dyn Error>> {
    let delegation = requirements::check(home)?;
    let starting = home.lock("holder")?;
    let lock_file = home.path().join("locks/namespaces");
    let lock = File::create(&lock_file)?;
    lock.lock_shared()?;
    let holder = if let Some(holder) = holder(home) {
        holder
    } else {
        let mut unshare = delegation.command("unshare");
        unshare.args(["--map-auto", "--map-root-user", "--mount", "--propagation=slave", "--net"]);
        unshare.args(["sh", "-ec", include_str!("holder.sh"), "sh"]);
        unshare.args([&delegation.mount, &lock_file, &record(home)]);
        let pid = command::output(&mut unshare).map_err(|error| requirements::refused(&error))?;
        let holder = Process::of(pid.trim().parse()?).ok_or("the namespaces have ended")?;
        fs::write(record(home), serde_json::to_vec(&holder)?)?;
        holder
    };
    drop(starting);
    // The command and its hosts inherit the lock.
    fcntl_setfd(&lock, FdFlags::empty())?;
    let pid = holder.pid().to_string();
    let mut again = delegation.command("nsenter");
    again.args(["--target", &pid, "--user", "--mount", "env", "--chdir"]);
    again.args([std::env::current_dir()?, std::env::current_exe()?]);
    again.args(std::env::args_os().skip(1)).stdin(Stdio::inherit());
    // The hosts' services reject files that are writable for a group, or that they cannot read.
    rustix::process::umask(0o022.into());
    Err(again.env(HOLDER_VARIABLE, pid).env(HOME_VARIABLE, home.path()).exec().into())
}

/// The process that keeps the namespaces, if a command or a host is using them.
fn holder(home: &Home) -> Option<Process> {
    serde_json::from_slice(&fs::read(record(home)).ok()?).ok().filter(Process::is_alive)
}

fn record(home: &Home) -> PathBuf {
    home.path().join("holder.json")
}

/// The file of the holder's network namespace.
pub(crate) fn network() -> Option<String> {
    Some(format!("/proc/{}/ns/net", std::env::var(HOLDER_VARIABLE).ok()?))
}

/// Moves this thread, and what it starts from now on, to the network of the hosts. Other threads
/// can still download.
pub fn enter_network() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if let Some(path) = network() {
        use std::os::fd::AsFd as _;
        rustix::thread::move_into_link_name_space(File::open(path)?.as_fd(), None)?;
    }
    Ok(())
}

/// What only the machine's root can do. A test that fails with this is reported as not run.
#[derive(Debug, thiserror::Error)]
#[error("{0} needs root: {USE_SUDO}")]
pub struct NeedsRoot(&'static str);

/// Fails for an ordinary user, and in a user namespace.
pub fn require_root(what: &'static str) -> Result<(), NeedsRoot> {
    if rustix::process::geteuid().is_root() && !is_in_user_namespace() {
        return Ok(());
    }
    note::cannot_run(&NeedsRoot(what).to_string());
    Err(NeedsRoot(what))
}

/// Fails after [`enter_network`].
pub(crate) fn require_uplink() -> Result<(), NeedsRoot> {
    let own = fs::read_link("/proc/thread-self/ns/net").ok();
    if network().is_some_and(|path| fs::read_link(path).ok() == own) {
        require_root("a download during a test")?;
    }
    Ok(())
}

/// A user namespace may mount proc and sysfs only while it has a full mount of each, and
/// systemd-nspawn 257 drops the machine's before it mounts its own. These options keep them below
/// empty directories.
pub(crate) fn nspawn_options() -> Vec<String> {
    let keep =
        |name| [format!("--bind=/{name}:/run/lab/{name}"), format!("--tmpfs=/run/lab/{name}")];
    ["proc", "sys"].into_iter().filter(|_| is_in_user_namespace()).flat_map(keep).collect()
}

/// A command that installs packages in `root`. A user namespace cannot create device nodes, so the
/// command gets those of the machine.
pub(crate) fn installer(program: &str, root: &Path) -> Command {
    const BIND_DEVICES: &str = r#"mkdir -p "$0/dev"
for name in full null random urandom zero; do
    touch "$0/dev/$name"; mount --bind "/dev/$name" "$0/dev/$name"
done
exec "$@""#;
    if !is_in_user_namespace() {
        return command(&[program]);
    }
    let mut unshare = command(&["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec"]);
    // With this variable, debootstrap tolerates that mknod fails.
    unshare.arg(BIND_DEVICES).arg(root).arg(program).env("container", "lxc");
    unshare
}
