//! Files and file systems.

use formats::backup::SecretInventory;
use serde::{Deserialize, Serialize};

/// The file system that a path is on, or will be on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpaceFact {
    /// Bytes available to an unprivileged service.
    pub free_bytes: u64,
    pub total_bytes: u64,
    pub noexec: bool,
    pub read_only: bool,
    /// Its device number; 0 if unknown.
    pub device: u64,
    /// Empty if unknown.
    pub mount_point: String,
}

impl SpaceFact {
    /// `None` if the helper could not determine it.
    pub fn mount(&self) -> Option<Mount> {
        (self.device != 0).then(|| Mount { device: self.device, point: self.mount_point.clone() })
    }

    /// Whether a directory can be renamed from here to `other`, if that is known.
    pub(crate) fn is_same_mount(&self, other: &Self) -> Option<bool> {
        Some(self.mount()? == other.mount()?)
    }
}

/// A mounted file system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    pub device: u64,
    pub point: String,
}

/// A file, directory or link that exists.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FileFact {
    /// `file`, `directory`, `link` or `other`.
    pub kind: FileKind,
    /// Hex digest of a regular file.
    pub sha256: String,
    /// Permission bits.
    pub mode: u32,
    pub user: String,
    /// Empty if the stored facts lack it.
    #[serde(default)]
    pub group: String,
    pub modified_ms: i64,
    /// The content, if it was requested.
    pub content: Option<String>,
    /// The hash that the ledger recorded at the provider's last write. Empty for an unmanaged file.
    pub recorded_sha256: String,
    /// Owner in the ledger.
    pub owner: String,
    /// Whether it is a directory with entries.
    pub populated: bool,
    /// Whether the provider created it. `false` if the stored facts lack it.
    #[serde(default, rename = "made")]
    pub is_created: bool,
    /// The first path in a data directory that has a different owner than the directory. Empty if
    /// there is none, or if the stored facts lack it.
    #[serde(default, rename = "stranger")]
    pub misowned_path: String,
    /// The size of the database in a data directory, which a stopped member cannot report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_bytes: Option<u64>,
    /// Target of a link.
    pub link_target: String,
    /// What the secrets file of a backup schedule holds. Empty if the stored facts lack it.
    #[serde(default, skip_serializing_if = "SecretInventory::is_empty")]
    pub secrets: SecretInventory,
}

impl FileFact {
    /// Whether the file was changed since the provider last wrote it.
    pub fn is_edited(&self) -> bool {
        self.sha256 != self.recorded_sha256
    }
}

/// The type of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileKind {
    #[default]
    File,
    Directory,
    Link,
    /// A device, socket or pipe.
    Other,
}
