//! The lab's prerequisites. Missing packages are installed with apt.

use crate::command::{self, command};
use crate::home::{self, Home};
use crate::platform::Architecture;
use crate::progress;
use crate::repository;
use crate::rootless;
use crate::suite::note;

/// Pairs of a file (a binary name or a full path) and the package that provides it.
type Prerequisite = (&'static str, &'static str);

/// Packages for running hosts.
const HOSTS: [Prerequisite; 9] = [
    ("bridge", "iproute2"),
    ("curl", "curl"),
    ("debootstrap", "debootstrap"),
    ("mkfs.ext4", "e2fsprogs"),
    ("mount", "mount"),
    ("nsenter", "util-linux"),
    ("ssh", "openssh-client"),
    ("ssh-keygen", "openssh-client"),
    ("systemd-nspawn", "systemd-container"),
];
/// For virtual machines and their images.
const VMS: [Prerequisite; 7] = [
    ("cpio", "cpio"),
    ("depmod", "kmod"),
    ("sfdisk", "fdisk"),
    ("/usr/lib/grub/i386-pc/boot.img", "grub-pc-bin"),
    ("qemu-img", "qemu-utils"),
    ("qemu-system-aarch64", "qemu-system-arm"),
    ("qemu-system-x86_64", "qemu-system-x86"),
];
/// A linker, and a C compiler for the crypto library.
const BUILDS: [Prerequisite; 1] = [("cc", "build-essential")];
/// For the files of a release, and to unpack them as a user does.
const RELEASES: [Prerequisite; 3] = [("gpg", "gnupg"), ("unzip", "unzip"), ("zip", "zip")];
/// For the commands in the examples and their guides.
const EXAMPLES: [Prerequisite; 2] = [("jq", "jq"), ("zstd", "zstd")];
/// For the root file system of a Talos node.
const TALOS: [Prerequisite; 3] = [("busybox", "busybox"), ("jq", "jq"), ("runc", "runc")];
const SCRIPTS: [Prerequisite; 1] = [("shellcheck", "shellcheck")];
/// Packages for the tests that need no host, some of which start their own SSH server. The base
/// root has them, so they are not installed on this machine.
const TESTS: [Prerequisite; 4] = [
    ("curl", "curl"),
    ("ssh", "openssh-client"),
    ("ssh-keygen", "openssh-client"),
    ("sshd", "openssh-server"),
];

/// The machine does not meet the lab's prerequisites, or installing them failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    #[error("packages are missing: run `sudo apt-get install {packages}`")]
    NotRoot { packages: String },
    /// A binary that apt does not provide is missing.
    #[error("{program} is missing: {hint}")]
    Missing { program: String, hint: String },
    #[error("this machine has no apt-get: install {packages} with its package manager")]
    NoApt { packages: String },
    #[error("failed to install {packages}")]
    Install { packages: String, source: command::Error },
}

/// Checks that hosts can be created.
pub fn for_hosts(home: &Home) -> Result<(), Error> {
    install(home, &HOSTS)
}

/// Checks that an ordinary user can create hosts.
pub(crate) fn for_rootless_hosts(home: &Home) -> Result<(), Error> {
    install(home, &[&HOSTS[..], &[("newuidmap", "uidmap")]].concat())
}

/// Checks that virtual machines can be created.
pub(crate) fn for_vms(home: &Home) -> Result<(), Error> {
    install(home, &VMS)
}

/// Checks that the workspace can be built.
pub fn for_builds(home: &Home) -> Result<(), Error> {
    install(home, &BUILDS)
}

/// Installs the C toolchain and Rust's standard library for Linux on another architecture.
pub fn for_cross_builds(home: &Home, architecture: Architecture) -> Result<(), Error> {
    let (compiler, libc) = match architecture {
        Architecture::Amd64 => {
            ("gcc-x86-64-linux-gnu", ("/usr/x86_64-linux-gnu/lib/libc.a", "libc6-dev-amd64-cross"))
        }
        Architecture::Arm64 => (
            "gcc-aarch64-linux-gnu",
            ("/usr/aarch64-linux-gnu/lib/libc.a", "libc6-dev-arm64-cross"),
        ),
    };
    install(home, &[(architecture.compiler(), compiler), libc])?;
    let target = architecture.target();
    let mut rustup = command(&["rustup", "target", "add", target]);
    command::long("rustup", rustup.current_dir(repository::root()))
        .map(drop)
        .map_err(|source| Error::Install { packages: format!("the Rust target {target}"), source })
}

/// Checks that a release can be packed, signed and unpacked.
pub fn for_releases(home: &Home) -> Result<(), Error> {
    install_noted(home, &RELEASES)
}

/// Checks that the examples can be tried.
pub fn for_examples(home: &Home) -> Result<(), Error> {
    install_noted(home, &EXAMPLES)
}

/// Checks that Talos nodes can be created.
pub(crate) fn for_talos(home: &Home) -> Result<(), Error> {
    install_noted(home, &TALOS)
}

/// Installs what a test run with hosts needs on this machine, in one run of apt.
pub(crate) fn for_tests(home: &Home) -> Result<(), Error> {
    // An ordinary user lacks only the tests that need one of the tools.
    let tools: &[Prerequisite] = if may_install() { &EXAMPLES } else { &[] };
    install(home, &[&HOSTS, tools].concat())
}

/// Checks that a binary is there. An SSH server is never installed on this machine, where its
/// package would start it.
pub(crate) fn for_tool(home: &Home, name: &str) -> Result<(), Error> {
    let mut tools = [&RELEASES[..], &EXAMPLES, &SCRIPTS, &TALOS].into_iter().flatten();
    match tools.find(|(file, _)| *file == name) {
        Some(tool) => install(home, &[*tool]),
        None if is_there(name) => Ok(()),
        None => {
            let package = TESTS.iter().find(|(file, _)| *file == name);
            Err(Error::Missing {
                program: name.to_owned(),
                hint: format!("install {}", package.map_or(name, |(_, package)| package)),
            })
        }
    }
}

/// Whether the root for the tests without hosts has this binary.
pub(crate) fn is_in_test_root(name: &str) -> bool {
    TESTS.iter().any(|(file, _)| *file == name)
}

fn install_noted(home: &Home, tools: &[Prerequisite]) -> Result<(), Error> {
    for (file, _) in tools {
        note::needs(file);
    }
    install(home, tools)
}

/// Checks that the upstream binaries can be built.
pub fn for_programs() -> Result<(), Error> {
    // From 1.21 on, Go downloads the version that a module requires.
    let version = command::run(&["go", "env", "GOVERSION"]).unwrap_or_default();
    let minor = version.strip_prefix("go1.").and_then(|rest| {
        rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse::<u32>().ok()
    });
    if minor.is_some_and(|minor| minor >= 21) {
        return Ok(());
    }
    Err(Error::Missing {
        program: "Go".to_owned(),
        hint: "install Go 1.27 or newer, which builds the binaries that cannot be downloaded"
            .to_owned(),
    })
}

fn may_install() -> bool {
    rustix::process::geteuid().is_root() && !rootless::is_active()
}

fn install(home: &Home, prerequisites: &[Prerequisite]) -> Result<(), Error> {
    let missing = || {
        let mut packages: Vec<&str> = prerequisites
            .iter()
            .filter(|(file, _)| !is_there(file))
            .map(|(_, package)| *package)
            .collect();
        packages.dedup();
        packages
    };
    if missing().is_empty() {
        return Ok(());
    }
    let _lock = home.lock("apt")?;
    let packages = missing();
    if packages.is_empty() {
        return Ok(());
    }
    let shown = packages.join(" ");
    if !is_there("apt-get") {
        return Err(Error::NoApt { packages: shown });
    }
    if !may_install() {
        return Err(Error::NotRoot { packages: shown });
    }
    progress::log(&format!("installing {shown}"));
    let apt = |arguments: &[&str]| {
        let mut apt = command(&["apt-get", "-qq", "-o", "DPkg::Lock::Timeout=300"]);
        apt.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
        command::long("apt-get", &mut apt).map(drop)
    };
    let mut install = vec!["install", "--yes", "--no-install-recommends"];
    install.extend(packages);
    // A machine's package lists are often current, and updating them takes longer than the rest.
    apt(&install)
        .or_else(|_| apt(&["update"]).and_then(|()| apt(&install)))
        .map_err(|source| Error::Install { packages: shown, source })
}

/// Whether a binary is on `PATH`, or a file exists at its path.
pub(crate) fn is_there(file: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    // Root's shells often lack the directories where Debian puts some of these.
    std::env::split_paths(&path)
        .chain(["/usr/sbin", "/sbin"].map(Into::into))
        .any(|directory| directory.join(file).is_file())
}
