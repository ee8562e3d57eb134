//! Where members keep their database and their write-ahead log.

use std::{fmt, path::Path};

use formats::etcd::member::home_of;
use model::{AttributeName, Diagnostics};
use serde::{Deserialize, Serialize};

use super::config::Config;
use crate::{
    etcd_cluster::names,
    host::paths,
    name::{Name, NodeKey},
    observation::facts::HostFacts,
};

/// Directories that a member's unit cannot write, or that do not survive a reboot.
const UNUSABLE: [&str; 12] = [
    "/boot", "/dev", "/efi", "/etc", "/home", "/proc", "/root", "/run", "/sys", "/tmp", "/usr",
    "/var/tmp",
];

/// The parent directories of the members' own directories.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disks {
    /// `data_dir`: holds the database, and the write-ahead log unless `wal` is set.
    pub data: String,
    /// `wal_dir`: holds only the write-ahead log.
    pub wal: Option<String>,
}

/// The directories of a state or a manifest that names none.
impl Default for Disks {
    fn default() -> Self {
        Self { data: names::CONVENTIONAL_HOME.to_owned(), wal: None }
    }
}

impl Disks {
    /// Reads `data_dir` and `wal_dir`.
    pub(crate) fn read(
        data: Option<&str>,
        wal: Option<&str>,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let disks = Self {
            data: data.unwrap_or(names::CONVENTIONAL_HOME).to_owned(),
            wal: wal.map(str::to_owned),
        };
        for (attribute, path) in disks.by_attribute() {
            let why = if !paths::is_plain(path) {
                "must be an absolute path of letters, digits, '-', '_' and '.', without a trailing \
                 slash"
                    .to_owned()
            } else if let Some(top) = UNUSABLE.iter().find(|top| Path::new(path).starts_with(top)) {
                format!(
                    "is under {top}, where a member's systemd sandbox cannot store persistent data"
                )
            } else {
                continue;
            };
            let advice = Some(paths::spelling(path)).filter(|advice| !advice.is_empty());
            let advice = advice.as_deref().unwrap_or(" Use a path such as \"/srv/etcd\".");
            diagnostics.error(attribute, "Invalid directory", format!("{path:?} {why}.{advice}"));
        }
        disks
    }

    /// Whether these are the [`Default`] directories.
    pub fn is_conventional(&self) -> bool {
        self.data == names::CONVENTIONAL_HOME && self.wal.is_none()
    }

    /// Whether a cluster can have these directories without setting any.
    pub fn is_default(&self) -> bool {
        self.in_other_home().is_some() && self.wal.is_none()
    }

    /// The directory for the cluster's other files of value.
    pub fn home(&self) -> &'static str {
        home_of(&self.data)
    }

    /// These directories with the other default `data_dir`, if they have one of the two. Between
    /// those, data moves by a rename.
    pub(crate) fn in_other_home(&self) -> Option<Self> {
        let data = match self.data.as_str() {
            names::HOME => names::CONVENTIONAL_HOME,
            names::CONVENTIONAL_HOME => names::HOME,
            _ => return None,
        };
        Some(Self { data: data.to_owned(), wal: self.wal.clone() })
    }

    /// The paths that must be on one mount for that rename: both parents, and the member's
    /// directory in each.
    pub fn paths_of_rename(&self, cluster: &Name, key: &NodeKey) -> Vec<String> {
        let Some(other) = self.in_other_home() else { return Vec::new() };
        let paths = |disks: &Self| [disks.data.clone(), disks.paths(cluster, key).data];
        [paths(self), paths(&other)].concat()
    }

    /// Whether a host is known to have all [`Self::paths_of_rename`] on one mount.
    pub(crate) fn allows_rename(&self, cluster: &Name, key: &NodeKey, host: &HostFacts) -> bool {
        let paths = self.paths_of_rename(cluster, key);
        let first = paths.first().and_then(|path| host.mounts.get(path));
        first.is_some() && paths.iter().all(|path| host.mounts.get(path) == first)
    }

    /// The first of `data_dir` and `wal_dir` that is in the conventional directory.
    pub(crate) fn attribute_in_conventional_home(&self) -> Option<AttributeName> {
        let found = self.by_attribute().find(|(_, path)| home_of(path) == names::CONVENTIONAL_HOME);
        found.map(|(attribute, _)| attribute)
    }

    /// The directories, each with the attribute that sets it.
    pub fn by_attribute(&self) -> impl Iterator<Item = (AttributeName, &str)> {
        let wal = self.wal.as_deref().map(|wal| (Config::WAL_DIR, wal));
        std::iter::once((Config::DATA_DIR, self.data.as_str())).chain(wal)
    }

    /// The configured directories and their ancestors except `/`, each with its attribute.
    pub fn ancestors(&self) -> impl Iterator<Item = (AttributeName, &str)> {
        self.by_attribute().flat_map(|(attribute, path)| {
            let above = Path::new(path).ancestors().filter_map(Path::to_str);
            // The provider always makes root the owner of the home.
            let home = home_of(path);
            let above = above.take_while(move |path| !["/", home].contains(path));
            above.map(move |path| (attribute, path))
        })
    }

    /// The directories of one member.
    pub fn paths(&self, cluster: &Name, key: &NodeKey) -> Paths {
        let member = names::member(cluster, key);
        Paths {
            data: format!("{}/{member}", self.data),
            wal_parent: self.wal.as_ref().map(|wal| format!("{wal}/{member}.wal")),
        }
    }
}

impl fmt::Display for Disks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.wal {
            None => formatter.write_str(&self.data),
            Some(wal) => write!(formatter, "{} (write-ahead log in {wal})", self.data),
        }
    }
}

/// The directories of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    /// The member's `data-dir`.
    pub data: String,
    /// etcd creates the log next to `wal-dir` and renames it, so the member must own the parent
    /// directory.
    wal_parent: Option<String>,
}

impl Paths {
    /// The directories that are created for the member and owned by its user.
    pub fn directories(&self) -> Vec<String> {
        std::iter::once(&self.data).chain(&self.wal_parent).cloned().collect()
    }

    /// The shell command with which an operator moves the data of a stopped member aside. The
    /// directories stay, because they may be mount points.
    pub fn move_aside_command(&self) -> String {
        let directories = self.directories().into_iter();
        let moves = directories.map(|path| format!("mv {path}/* $(mktemp -d {path}.before.XXXX)"));
        moves.collect::<Vec<_>>().join(" && ")
    }

    /// The member's `wal-dir`, if the write-ahead log is separate.
    pub fn separate_wal(&self) -> Option<String> {
        self.wal_parent.as_ref().map(|parent| format!("{parent}/wal"))
    }

    /// The write-ahead log directory.
    pub fn wal(&self) -> String {
        self.separate_wal().unwrap_or_else(|| format!("{}/member/wal", self.data))
    }

    /// The directories that exist once the member has started, one on each of its disks.
    pub fn contents(&self) -> Vec<String> {
        let database = self.wal_parent.is_some().then(|| format!("{}/member/snap", self.data));
        std::iter::once(self.wal()).chain(database).collect()
    }

    /// The first of [`Self::contents`] that is missing on a host.
    pub fn missing(&self, host: &HostFacts) -> Option<String> {
        self.contents().into_iter().find(|path| !host.files.contains_key(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_must_be_a_simple_persistent_path() {
        let is_taken = |path| {
            let mut diagnostics = Diagnostics::default();
            Disks::read(None, Some(path), &mut diagnostics);
            !diagnostics.has_errors()
        };
        for path in ["/srv/etcd", "/mnt/nvme0.1/wal_a-b", "/etcd", "/var/lib/etcd"] {
            assert!(is_taken(path), "{path}");
        }
        for path in [
            "",
            "/",
            "srv",
            "/srv/",
            "/srv//a",
            "/srv/../etc",
            "/a b",
            "/a\nUser=root",
            "/a%i",
            "/tmp",
            "/home/a",
        ] {
            assert!(!is_taken(path), "{path}");
        }
    }
}
