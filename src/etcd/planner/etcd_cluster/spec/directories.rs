//! Where a cluster has its commands, configuration files and certificates on its hosts.

use std::path::Path;

use model::{AttributeName, Diagnostics};

use super::{Spec, config::Config};
use crate::{
    etcd_cluster::names,
    host::{
        paths,
        permissions::{ABOVE_BINARIES, PUBLIC},
    },
    name::NodeKey,
};

/// Directories that a member's sandbox hides, that do not survive a reboot, or that the provider
/// uses for other files.
const UNUSABLE: [&str; 13] = [
    "/boot",
    "/dev",
    "/etc/ssl/private",
    "/home",
    "/opt/etcd-node",
    "/proc",
    "/root",
    "/run",
    "/sys",
    "/tmp",
    "/var/tmp",
    names::CONVENTIONAL_HOME,
    names::HOME,
];

/// `bin_dir`, `config_dir` and `certificate_dir`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directories {
    pub bin: String,
    pub config: String,
    pub certificates: String,
}

impl Default for Directories {
    fn default() -> Self {
        Self {
            bin: "/opt/bin".to_owned(),
            config: "/etc/etcd".to_owned(),
            certificates: names::TLS.to_owned(),
        }
    }
}

impl Directories {
    /// The attributes whose values differ from those of `other`, with their values.
    pub(crate) fn differences_from(&self, other: &Self) -> Vec<(AttributeName, &str)> {
        let all = [
            (Config::BIN_DIR, &self.bin, &other.bin),
            (Config::CONFIG_DIR, &self.config, &other.config),
            (Config::CERTIFICATE_DIR, &self.certificates, &other.certificates),
        ];
        all.into_iter()
            .filter(|(_, own, other)| own != other)
            .map(|(attribute, own, _)| (attribute, own.as_str()))
            .collect()
    }

    /// The configured directories, or their defaults.
    pub(super) fn read(config: &Config, diagnostics: &mut Diagnostics) -> Self {
        let default = Self::default();
        let read = Self {
            bin: config.bin_dir.cloned().unwrap_or(default.bin),
            config: config.config_dir.cloned().unwrap_or(default.config),
            certificates: config.certificate_dir.cloned().unwrap_or(default.certificates),
        };
        for (attribute, path) in read.differences_from(&Self::default()) {
            let detail = if config.take_over.is_true() {
                format!(
                    "A takeover moves the members to the default directories. Remove {attribute}."
                )
            } else if !paths::is_plain(path) {
                format!(
                    "{path:?} must be an absolute path of letters, digits, '-', '_' and '.', \
                     without a trailing slash.{}",
                    paths::spelling(path)
                )
            } else if let Some(top) = UNUSABLE.iter().find(|top| Path::new(path).starts_with(top)) {
                format!("A member cannot keep these files under {top}. Choose another directory.")
            } else {
                continue;
            };
            diagnostics.error(attribute, "Invalid directory", detail);
        }
        read
    }
}

impl Spec {
    /// The directories above the custom ones, each with its attribute. They are checked, and never
    /// changed. Those that the provider secures anyway are left out.
    pub fn ancestors_of_directories(&self) -> Vec<(AttributeName, &str)> {
        let custom = self.directories.differences_from(&Directories::default());
        let above = custom
            .iter()
            .flat_map(|(attribute, path)| paths::parents(path).map(|parent| (*attribute, parent)));
        let is_secured = |path: &str| {
            ABOVE_BINARIES.contains(&path)
                || names::DIRECTORIES.iter().any(|(own, _)| *own == path)
                || custom.iter().any(|(_, own)| *own == path)
        };
        above.filter(|(_, path)| !is_secured(path)).collect()
    }

    /// The directories that a host needs, with their modes. Other resources may use them too.
    pub fn shared_directories(&self) -> Vec<(&str, u32)> {
        let mut all = vec![(self.disks.home(), names::HOME_MODE)];
        if self.disks.attribute_in_conventional_home() == Some(Config::WAL_DIR) {
            all.push((names::CONVENTIONAL_HOME, names::HOME_MODE));
        }
        all.extend(names::DIRECTORIES);
        for path in [&self.directories.config, &self.directories.certificates] {
            if all.iter().all(|(other, _)| other != path) {
                all.push((path, PUBLIC));
            }
        }
        all
    }

    /// The path of a member's configuration file.
    pub fn configuration_path(&self, key: &NodeKey) -> String {
        let member = names::member(&self.name, key);
        format!(
            "{}/{member}{}",
            self.directories.config,
            formats::etcd::member::CONFIGURATION_SUFFIX
        )
    }

    /// The path of a member's certificate and key, without the extension.
    pub fn certificate_stem(&self, key: &NodeKey, role: &str) -> String {
        format!("{}/{}-{role}", self.directories.certificates, names::member(&self.name, key))
    }

    /// The path of the key that signs a member's tokens.
    pub fn token_key_path(&self, key: &NodeKey) -> String {
        format!(
            "{}/{}{}",
            self.directories.certificates,
            names::member(&self.name, key),
            formats::etcd::member::TOKEN_KEY_SUFFIX
        )
    }

    /// The path that a unit starts, up to the version.
    pub(crate) fn binary_prefix(&self) -> String {
        format!("{}/etcd-", self.directories.bin)
    }

    /// The link that a unit starts, and its target.
    pub fn binary_link(&self) -> (String, String) {
        let version = &self.version;
        (format!("{}{version}", self.binary_prefix()), format!("{}/etcd", names::binaries(version)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_directories_that_a_member_cannot_use() {
        for (path, takes_over, is_refused) in [
            ("/srv/etcd", false, false),
            ("/srv/etcd", true, true),
            ("/home/etcd", false, true),
            ("/a b", false, true),
            ("etcd", false, true),
        ] {
            let mut diagnostics = Diagnostics::default();
            let config = Config {
                config_dir: path.into(),
                take_over: takes_over.into(),
                ..Config::default()
            };
            Directories::read(&config, &mut diagnostics);
            assert_eq!(diagnostics.has_errors(), is_refused, "{path}");
        }
    }
}
