//! Disk images for virtual machines, built once from the roots of container hosts.

use std::fs;
use std::path::PathBuf;

use sha2::{Digest, Sha256};

use super::{Error, file_error};
use crate::command::{self, command};
use crate::containers::base::Release;
use crate::containers::package;
use crate::home::{self, Home};
use crate::platform::Architecture;
use crate::progress;

/// Names a cloud image to boot instead of the one that the lab builds.
pub const CLOUD_IMAGE_VARIABLE: &str = "ETCD_LAB_CLOUD_IMAGE";

const SCRIPT: &str = include_str!("image.sh");

/// What a virtual machine boots. The lab's own images are Debian 12.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Image {
    /// The packages of a container host, and a kernel.
    Plain(Architecture),
    /// The same for amd64, with Debian's `SELinux` policy in enforcing mode.
    Selinux,
    /// The plain amd64 image with fapolicyd, whose service is masked.
    Fapolicyd,
    /// An amd64 image that boots from the BIOS and runs cloud-init: the one in
    /// [`CLOUD_IMAGE_VARIABLE`], if that is set.
    Cloud,
}

impl Image {
    pub(super) fn architecture(self) -> Architecture {
        match self {
            Self::Plain(architecture) => architecture,
            Self::Selinux | Self::Fapolicyd | Self::Cloud => Architecture::Amd64,
        }
    }

    /// The disk, which is never written. Beside one that the lab built are `kernel` and
    /// `initramfs`.
    pub(super) fn ensure(self, home: &Home) -> Result<PathBuf, Error> {
        let (kind, packages): (&str, &[&str]) = match self {
            Self::Plain(_) => ("plain", &[]),
            Self::Selinux => ("selinux", &["policycoreutils", "selinux-policy-default"]),
            Self::Fapolicyd => ("plain", &["fapolicyd"]),
            Self::Cloud => match std::env::var_os(CLOUD_IMAGE_VARIABLE) {
                Some(path) => return fs::canonicalize(&path).map_err(file_error(path)),
                None => ("cloud", &["cloud-init", "udev"]),
            },
        };
        let packages: Vec<String> = packages.iter().map(|name| (*name).to_owned()).collect();
        let mut layers = package::ensure(home, Release::Bookworm, &packages)?;
        if self == Self::Fapolicyd {
            // Debian's only rule denies every execution, so the machine would not boot.
            layers.insert(0, masking_layer(home, "fapolicyd.service")?);
        }
        let layers = layers.iter().map(|layer| layer.display().to_string());
        let layers = layers.collect::<Vec<_>>().join(":");
        let architecture = self.architecture().to_string();
        let hash = hex::encode(Sha256::digest(format!("{SCRIPT}{layers}")));
        let name = format!("vm-{kind}-{architecture}-{}", &hash[..8]);
        let directory = home.bases().join(&name);
        let _lock = home.lock(&name)?;
        if !directory.is_dir() {
            progress::log(&format!("building the image {name} (once)"));
            let unfinished = directory.with_extension("unfinished");
            if unfinished.exists() {
                fs::remove_dir_all(&unfinished).map_err(file_error(&unfinished))?;
            }
            home::make_directory(&unfinished)?;
            let script = unfinished.join("image.sh");
            fs::write(&script, SCRIPT).map_err(file_error(&script))?;
            let mut build = command(&["unshare", "--mount", "sh", "-eu", "image.sh"]);
            build.args([&layers, &architecture, kind]);
            command::long(&name, build.current_dir(&unfinished))?;
            fs::rename(&unfinished, &directory).map_err(file_error(&directory))?;
        }
        Ok(directory.join("disk.raw"))
    }
}

/// A layer that only masks `unit`.
fn masking_layer(home: &Home, unit: &str) -> Result<PathBuf, Error> {
    let layer = home.bases().join(format!("without-{unit}"));
    let units = layer.join("etc/systemd/system");
    home::make_directory(&units)?;
    let link = units.join(unit);
    if !link.is_symlink() {
        std::os::unix::fs::symlink("/dev/null", &link).map_err(file_error(&link))?;
    }
    Ok(layer)
}
