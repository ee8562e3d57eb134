//! Configures a root directory for one host: its address, name, keys and logins.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use crate::command::{self, run};
use crate::containers::base::Release;
use crate::containers::bridge::{Family, Network};
use crate::containers::overlay;
use crate::containers::spec::{Access, HostSpec};
use crate::home::Home;

/// A file that identifies each test host. Acceptance tests refuse hosts without it.
pub const MARKER: &str = "/etc/etcd-lab-host";
const RANDOM_UUID: &str = "/proc/sys/kernel/random/uuid";

/// A host's root could not be created or removed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Overlay(#[from] overlay::Error),
    /// A command that modifies the root failed.
    #[error("{step}")]
    Run { step: &'static str, source: command::Error },
    #[error("failed to write {}", path.display())]
    Write { path: PathBuf, source: io::Error },
}

/// The settings of a host's root.
pub(crate) struct Options<'a> {
    pub(crate) spec: &'a HostSpec,
    pub(crate) directory: &'a Path,
    /// Content of [`MARKER`].
    pub(crate) marker: &'a str,
    pub(crate) host_name: &'a str,
    pub(crate) network: Network,
    pub(crate) number: u8,
    /// The authorized public key.
    pub(crate) public_key: &'a str,
    /// The user's password, if sudo requires one.
    pub(crate) password_file: &'a Path,
}

/// Creates the root and mounts it.
pub(crate) fn create(home: &Home, options: &Options<'_>) -> Result<(), Error> {
    overlay::mount(home, options.spec, options.directory)?;
    let root = overlay::root(options.directory);
    network(&root, options)?;
    identity(&root, options)?;
    login(&root, options)?;
    if root.join("etc/cloud/cloud.cfg.d").is_dir() {
        // cloud-init must never probe a metadata service, and runs only once a test has seeded and
        // enabled it.
        write(&root, "etc/cloud/cloud.cfg.d/99-lab.cfg", 0o644, "datasource_list: [NoCloud]\n")?;
        write(&root, "etc/cloud/cloud-init.disabled", 0o644, "")?;
    }
    for package in &options.spec.without_packages {
        inside(&root, "remove a package", &["dpkg", "--purge", "--force-depends", package])?;
    }
    Ok(())
}

fn network(root: &Path, options: &Options<'_>) -> Result<(), Error> {
    let address = options.network.host(options.spec.family, options.number);
    let length = Network::prefix_length(options.spec.family);
    // Duplicate address detection would delay an IPv6 address by a second or two, and the lab
    // assigns each only once.
    let (link_local, detection) = match options.spec.family {
        Family::V4 => ("no", ""),
        Family::V6 => ("ipv6", "DuplicateAddressDetection=none\n"),
    };
    write(
        root,
        "etc/systemd/network/10-lab.network",
        0o644,
        &format!(
            "[Match]\nName=host0\n\n[Network]\nLinkLocalAddressing={link_local}\nIPv6AcceptRA=no\n\
             LLMNR=no\n\n[Address]\nAddress={address}/{length}\n{detection}"
        ),
    )?;
    if options.spec.is_noexec && options.spec.release == Release::Trixie {
        // Debian 13 puts a tmpfs on /tmp, which would hide the noexec one.
        let unit = root.join("etc/systemd/system/tmp.mount");
        symlink("/dev/null", &unit).map_err(|source| Error::Write { path: unit, source })?;
    }
    Ok(())
}

fn identity(root: &Path, options: &Options<'_>) -> Result<(), Error> {
    // By default systemd derives it from the hardware, which all hosts share.
    let random = fs::read_to_string(RANDOM_UUID)
        .map_err(|source| Error::Write { path: PathBuf::from(RANDOM_UUID), source })?;
    write(root, "etc/machine-id", 0o444, &random.replace('-', ""))?;
    write(root, "etc/hostname", 0o644, &format!("{}\n", options.host_name))?;
    write(
        root,
        "etc/hosts",
        0o644,
        &format!(
            "127.0.0.1 localhost\n::1 localhost ip6-localhost\n{} {}\n",
            options.network.host(options.spec.family, options.number),
            options.host_name
        ),
    )?;
    write(root, MARKER.trim_start_matches('/'), 0o644, options.marker)?;
    let key = root.join("etc/ssh/ssh_host_ed25519_key").display().to_string();
    run(&["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", options.host_name, "-f", &key])
        .map_err(|source| Error::Run { step: "generate the host key", source })?;
    Ok(())
}

fn login(root: &Path, options: &Options<'_>) -> Result<(), Error> {
    let access = &options.spec.access;
    let user = access.user();
    if *access != Access::Root {
        inside(root, "add the user", &["useradd", "--create-home", "--shell", "/bin/bash", user])?;
    }
    let home = if *access == Access::Root { "root".to_owned() } else { format!("home/{user}") };
    let ssh = root.join(&home).join(".ssh");
    fs::create_dir_all(&ssh).map_err(|source| Error::Write { path: ssh.clone(), source })?;
    fs::set_permissions(&ssh, Permissions::from_mode(0o700))
        .map_err(|source| Error::Write { path: ssh, source })?;
    write(root, &format!("{home}/.ssh/authorized_keys"), 0o600, options.public_key)?;
    let owner = format!("{user}:{user}");
    inside(root, "authorize the user's key", &["chown", "-R", &owner, &format!("/{home}/.ssh")])?;
    match access {
        Access::Root | Access::WithoutSudo(_) => {}
        Access::Sudo(_) => {
            write(
                root,
                "etc/sudoers.d/lab",
                0o440,
                &format!("{user} ALL=(ALL:ALL) NOPASSWD: ALL\n"),
            )?;
        }
        Access::SudoWithPassword(_) => {
            write(root, "etc/sudoers.d/lab", 0o440, &format!("{user} ALL=(ALL:ALL) ALL\n"))?;
            set_password(root, user, options)?;
        }
    }
    Ok(())
}

/// The password is passed to chpasswd on standard input, because argument lists are world-readable.
fn set_password(root: &Path, user: &str, options: &Options<'_>) -> Result<(), Error> {
    let line = options.directory.join("chpasswd");
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| Error::Write { path, source }
    };
    let password =
        fs::read_to_string(options.password_file).map_err(failed(options.password_file))?;
    write_file(&line, 0o600, &format!("{user}:{}\n", password.trim_end()))?;
    let input = fs::File::open(&line).map_err(failed(&line))?;
    fs::remove_file(&line).map_err(failed(&line))?;
    let mut chpasswd = command::command(&["chroot", &root.display().to_string(), "chpasswd"]);
    command::output(chpasswd.stdin(input))
        .map_err(|source| Error::Run { step: "set the password", source })?;
    Ok(())
}

fn inside(root: &Path, step: &'static str, argv: &[&str]) -> Result<(), Error> {
    let root = root.display().to_string();
    let mut whole = vec!["chroot", &root];
    whole.extend(argv);
    run(&whole).map(drop).map_err(|source| Error::Run { step, source })
}

fn write(root: &Path, path: &str, mode: u32, text: &str) -> Result<(), Error> {
    let file = root.join(path);
    let parent = file.parent().expect("a file in the root has a directory");
    fs::create_dir_all(parent)
        .map_err(|source| Error::Write { path: parent.to_owned(), source })?;
    write_file(&file, mode, text)
}

/// Writes a file that is never readable by other users.
pub(crate) fn write_file(path: &Path, mode: u32, text: &str) -> Result<(), Error> {
    let failed = |source| Error::Write { path: path.to_owned(), source };
    let mut file = OpenOptions::new()
        .create(true)
        .write(true)
        .truncate(true)
        .mode(mode)
        .open(path)
        .map_err(failed)?;
    file.set_permissions(Permissions::from_mode(mode)).map_err(failed)?;
    file.write_all(text.as_bytes()).map_err(failed)
}
