//! The lab's prerequisites. Missing packages are installed with apt.

use crate::command::{self, command};
use crate::home::{self, Home};
use crate::platform::Architecture;
use crate::progress;
use crate::repository;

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
/// Packages for building the provider and the helper: a linker and C compiler for the crypto
/// library, and protoc with its well-known types for etcd-client's build script. Debian's
/// protobuf-compiler only recommends those types.
const BUILDS: [Prerequisite; 3] = [
    ("cc", "build-essential"),
    ("protoc", "protobuf-compiler"),
    (
        "/usr/include/google/protobuf/descriptor.proto",
        "libprotobuf-dev",
    ),
];
/// For the files of a release, and to unpack them as a user does.
const RELEASES: [Prerequisite; 3] = [("gpg", "gnupg"), ("unzip", "unzip"), ("zip", "zip")];
/// For the commands in the examples and their guides.
const EXAMPLES: [Prerequisite; 2] = [("jq", "jq"), ("zstd", "zstd")];
/// Packages for the tests that need no host, some of which start their own SSH server. They are
/// installed in the test root, not on this machine.
const TESTS: [Prerequisite; 3] = [
    ("curl", "curl"),
    ("ssh-keygen", "openssh-client"),
    ("sshd", "openssh-server"),
];

/// The machine does not meet the lab's prerequisites, or installing them failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Home(#[from] home::Error),
    /// Containers, bridges and mounts need root.
    #[error("the lab needs root: it boots containers on a bridge (`sudo -E cargo lab …`)")]
    NotRoot,
    /// A binary that apt does not provide is missing.
    #[error("{program} is missing: {hint}")]
    Missing {
        program: &'static str,
        hint: &'static str,
    },
    #[error("this machine has no apt-get: install {packages} with its package manager")]
    NoApt { packages: String },
    #[error("failed to install {packages}")]
    Install {
        packages: String,
        source: command::Error,
    },
}

/// Checks that hosts can be created.
pub fn for_hosts(home: &Home) -> Result<(), Error> {
    install(home, &HOSTS)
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
        Architecture::Amd64 => (
            "gcc-x86-64-linux-gnu",
            ("/usr/x86_64-linux-gnu/lib/libc.a", "libc6-dev-amd64-cross"),
        ),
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
        .map_err(|source| Error::Install {
            packages: format!("the Rust target {target}"),
            source,
        })
}

/// Checks that a release can be packed, signed and unpacked.
pub fn for_releases(home: &Home) -> Result<(), Error> {
    install(home, &RELEASES)
}

/// Checks that the shell scripts can be linted.
pub(crate) fn for_scripts(home: &Home) -> Result<(), Error> {
    install(home, &[("shellcheck", "shellcheck")])
}

/// Checks that the examples can be tried.
pub fn for_examples(home: &Home) -> Result<(), Error> {
    install(home, &EXAMPLES)
}

/// Packages with which the workspace can be built and its tests run.
pub(crate) fn of_tests() -> Vec<&'static str> {
    let packages = BUILDS.iter().chain(&TESTS).map(|(_, package)| *package);
    packages.collect()
}

/// Checks that the upstream binaries can be built.
pub fn for_programs() -> Result<(), Error> {
    if is_there("go") {
        return Ok(());
    }
    Err(Error::Missing {
        program: "go",
        hint: "install Go 1.26 or newer, which builds the binaries that cannot be downloaded",
    })
}

/// Fails unless this process runs as root.
pub fn root() -> Result<(), Error> {
    if rustix::process::geteuid().is_root() {
        Ok(())
    } else {
        Err(Error::NotRoot)
    }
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
        .map_err(|source| Error::Install {
            packages: shown,
            source,
        })
}

/// Whether a binary is on `PATH`, or a file exists at its path.
pub(crate) fn is_there(file: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    // Root's shells often lack the directories where Debian puts some of these.
    std::env::split_paths(&path)
        .chain(["/usr/sbin", "/sbin"].map(Into::into))
        .any(|directory| directory.join(file).is_file())
}
