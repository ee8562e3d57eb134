//! Specifications of labs and hosts.

use serde::{Deserialize, Serialize};

use crate::containers::base::Release;
use crate::containers::bridge::Family;

/// Name of the lab when none is given.
pub const DEFAULT_LAB: &str = "demo";

/// The specification of a lab.
#[derive(Debug, Clone)]
pub struct Spec {
    /// Its name: `[a-z0-9-]{1,32}`.
    pub name: String,
    /// Its hosts, named `1`, `2` … in this order.
    pub hosts: Vec<HostSpec>,
    /// Whether the lab is tied to the process that created it. If so, any later run removes it once
    /// that process has exited. Otherwise it stays until it is removed explicitly.
    pub is_ephemeral: bool,
}

impl Spec {
    /// A lab of `hosts` that is tied to this process.
    pub fn ephemeral(name: &str, hosts: Vec<HostSpec>) -> Self {
        Self { name: name.to_owned(), hosts, is_ephemeral: true }
    }
}

/// The login user of a host, and that user's sudo access.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "login", content = "user")]
pub enum Access {
    /// As root.
    Root,
    /// As this user, with passwordless sudo.
    Sudo(String),
    /// As this user, with a sudo password.
    SudoWithPassword(String),
    /// As this user, without sudo access.
    WithoutSudo(String),
}

impl Access {
    /// The login name.
    pub fn user(&self) -> &str {
        match self {
            Self::Root => "root",
            Self::Sudo(user) | Self::SudoWithPassword(user) | Self::WithoutSudo(user) => user,
        }
    }
}

/// The specification of a host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HostSpec {
    pub release: Release,
    pub family: Family,
    pub access: Access,
    /// The size of a dedicated disk for `/var` in bytes. `None` shares the machine's disk, which
    /// cannot be filled.
    pub disk_bytes: Option<u64>,
    /// `/tmp`, `/var/tmp` and `/home` are mounted noexec.
    pub is_noexec: bool,
    /// `/usr` is mounted read-only.
    pub has_read_only_usr: bool,
    /// Packages of the base that are removed, by Debian name.
    pub without_packages: Vec<String>,
    /// Additional packages, by Debian name.
    #[serde(default)]
    pub with_packages: Vec<String>,
    /// The lab's addresses sort after 127.0.0.1, which changes the order of etcd's listeners.
    #[serde(default)]
    pub sorts_after_loopback: bool,
}

impl HostSpec {
    /// A host of `release` with an IPv4 address, a shared disk and root's login.
    pub fn new(release: Release) -> Self {
        Self {
            release,
            family: Family::V4,
            access: Access::Root,
            disk_bytes: None,
            is_noexec: false,
            has_read_only_usr: false,
            without_packages: Vec::new(),
            with_packages: Vec::new(),
            sorts_after_loopback: false,
        }
    }

    /// The same host with an IPv6 address only.
    #[must_use]
    pub fn v6(self) -> Self {
        Self { family: Family::V6, ..self }
    }

    /// The same host with another login.
    #[must_use]
    pub fn access(self, access: Access) -> Self {
        Self { access, ..self }
    }

    /// The same host with more packages, by Debian name.
    #[must_use]
    pub fn with_packages(self, packages: &[&str]) -> Self {
        let with_packages = packages.iter().map(|name| (*name).to_owned()).collect();
        Self { with_packages, ..self }
    }

    /// The same host with a dedicated disk for `/var`.
    #[must_use]
    pub fn disk(self, bytes: u64) -> Self {
        Self { disk_bytes: Some(bytes), ..self }
    }
}
