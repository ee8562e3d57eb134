//! What makes a virtual machine a host of its lab: its address, name and keys.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{Error, file_error};
use crate::command::{self, command};
use crate::home;

/// The user that cloud-init creates, with sudo.
pub(super) const CLOUD_USER: &str = "lab";

pub(super) struct Seed<'a> {
    pub(super) host_name: &'a str,
    /// With its prefix length.
    pub(super) address: &'a str,
    pub(super) mac_address: &'a str,
    pub(super) private_host_key: &'a str,
    pub(super) public_host_key: &'a str,
    pub(super) authorized_key: &'a str,
}

impl Seed<'_> {
    /// Writes `directory/initramfs`: the image's, followed by the files that its `init` copies to
    /// the disk.
    pub(super) fn write_initramfs(&self, image: &Path, directory: &Path) -> Result<(), Error> {
        const UUID: &str = "/proc/sys/kernel/random/uuid";
        const APPEND: &str = r#"{ cat "$1"; find . | cpio --quiet -o -H newc; } >../initramfs"#;
        let uuid = fs::read_to_string(UUID).map_err(file_error(UUID))?;
        let hosts = format!("127.0.0.1 localhost {}\n", self.host_name);
        let files = [
            ("address", self.address),
            ("seed/etc/hostname", self.host_name),
            ("seed/etc/hosts", &hosts),
            ("seed/etc/machine-id", &uuid.replace('-', "")),
            ("seed/etc/ssh/ssh_host_ed25519_key", self.private_host_key),
            ("seed/root/.ssh/authorized_keys", self.authorized_key),
        ];
        let seed = directory.join("seed");
        write(&seed, &files)?;
        let mut append = command(&["sh", "-ceu", APPEND, "sh"]);
        command::output(append.arg(image).current_dir(seed))?;
        Ok(())
    }

    /// Writes `directory/seed`, for cloud-init's `NoCloud` data source. The network has no default
    /// route.
    pub(super) fn write_no_cloud(&self, directory: &Path) -> Result<(), Error> {
        let meta_data = json!({"instance-id": self.host_name, "local-hostname": self.host_name});
        let user_data = json!({
            "users": [{
                "name": CLOUD_USER,
                "shell": "/bin/bash",
                "sudo": "ALL=(ALL) NOPASSWD:ALL",
                "ssh_authorized_keys": [self.authorized_key.trim_end()],
            }],
            "ssh_keys": {
                "ed25519_private": self.private_host_key,
                "ed25519_public": self.public_host_key,
            },
        });
        let network = json!({
            "version": 2,
            "ethernets": {"eth0": {
                "match": {"macaddress": self.mac_address},
                "set-name": "eth0",
                "addresses": [self.address],
            }},
        });
        let files = [
            ("meta-data", &*meta_data.to_string()),
            ("user-data", &format!("#cloud-config\n{user_data}\n")),
            ("network-config", &network.to_string()),
        ];
        write(&directory.join("seed"), &files)
    }
}

fn write(directory: &Path, files: &[(&str, &str)]) -> Result<(), Error> {
    for (name, text) in files {
        let path = directory.join(name);
        home::make_directory(path.parent().unwrap_or(directory))?;
        fs::write(&path, text).map_err(file_error(&path))?;
    }
    Ok(())
}
