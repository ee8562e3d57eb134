//! Where members keep their database and their write-ahead log.

use std::{fmt, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    etcd_cluster::names,
    name::{Name, NodeKey},
    observation::facts::HostFacts,
    problem::Problems,
};

/// Directories that a member's unit cannot write, or that do not survive a reboot.
const UNUSABLE: [&str; 12] = [
    "/boot", "/dev", "/efi", "/etc", "/home", "/proc", "/root", "/run", "/sys", "/tmp", "/usr",
    "/var/tmp",
];

/// The directories below which each member has its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disks {
    /// `data_dir`: for the database, and for the log unless that lies apart.
    pub data: String,
    /// `wal_dir`: for the log alone.
    pub wal: Option<String>,
}

impl Default for Disks {
    fn default() -> Self {
        Self {
            data: names::HOME.to_owned(),
            wal: None,
        }
    }
}

impl Disks {
    /// Reads `data_dir` and `wal_dir`.
    pub(crate) fn read(data: Option<&str>, wal: Option<&str>, problems: &mut Problems) -> Self {
        let disks = Self {
            data: data.unwrap_or(names::HOME).to_owned(),
            wal: wal.map(str::to_owned),
        };
        for (attribute, path) in disks.by_attribute() {
            let is_plain = |part: &str| {
                let is_allowed =
                    |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
                !matches!(part, "" | "." | "..") && part.chars().all(is_allowed)
            };
            let why = if !path
                .strip_prefix('/')
                .is_some_and(|rest| rest.split('/').all(is_plain))
            {
                "must be an absolute path of letters, digits, '-', '_' and '.', without a \
                 trailing slash"
                    .to_owned()
            } else if let Some(top) = UNUSABLE.iter().find(|top| Path::new(path).starts_with(top)) {
                format!(
                    "is under {top}, where a member's systemd sandbox cannot store persistent data"
                )
            } else {
                continue;
            };
            problems.error(
                &[attribute],
                "Invalid directory",
                format!("{path:?} {why}. Use a path such as \"/srv/etcd\"."),
            );
        }
        disks
    }

    /// Whether neither is chosen.
    pub fn is_default(&self) -> bool {
        self.data == names::HOME && self.wal.is_none()
    }

    /// Each with the attribute that gives it.
    pub fn by_attribute(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let wal = self.wal.as_deref().map(|wal| ("wal_dir", wal));
        std::iter::once(("data_dir", self.data.as_str())).chain(wal)
    }

    /// The chosen directories and all above them, without `/`, each with its attribute.
    pub fn ancestors(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.by_attribute().flat_map(|(attribute, path)| {
            let above = Path::new(path).ancestors().filter_map(Path::to_str);
            // The default one is made root's, whatever it was.
            let above = above.take_while(|path| !["/", names::HOME].contains(path));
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
    /// Its `data-dir`.
    pub data: String,
    /// etcd makes a log beside `wal-dir` and renames it, so the member must own the directory above.
    wal_parent: Option<String>,
}

impl Paths {
    /// Those that are made for it, and belong to its user.
    pub fn directories(&self) -> Vec<String> {
        std::iter::once(&self.data)
            .chain(&self.wal_parent)
            .cloned()
            .collect()
    }

    /// Its `wal-dir`, if its log lies apart.
    pub fn separate_wal(&self) -> Option<String> {
        self.wal_parent
            .as_ref()
            .map(|parent| format!("{parent}/wal"))
    }

    /// Its log.
    pub fn wal(&self) -> String {
        self.separate_wal()
            .unwrap_or_else(|| format!("{}/member/wal", self.data))
    }

    /// What exists from its first start on: one directory on each of its disks.
    pub fn contents(&self) -> Vec<String> {
        let database = self
            .wal_parent
            .as_ref()
            .map(|_| format!("{}/member/snap", self.data));
        std::iter::once(self.wal()).chain(database).collect()
    }

    /// The first of those that a host lacks.
    pub fn missing(&self, host: &HostFacts) -> Option<String> {
        self.contents()
            .into_iter()
            .find(|path| !host.files.contains_key(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_must_be_plain_and_outlast_a_reboot() {
        let is_taken = |path| {
            let mut problems = Problems::default();
            Disks::read(None, Some(path), &mut problems);
            !problems.has_errors()
        };
        for path in [
            "/srv/etcd",
            "/mnt/nvme0.1/wal_a-b",
            "/etcd",
            "/var/lib/etcd",
        ] {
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
