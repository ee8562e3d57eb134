//! The observed state of an artifact. Anything not queried is absent, and anything unreachable is
//! [`Fact::Unknown`]. Neither is ever treated as a missing file or tag.

use std::collections::{BTreeMap, BTreeSet};

use planning::{
    fact::Fact,
    private_state::{self, TooNew},
};
use serde::{Deserialize, Serialize};

use super::{
    desired::{Desired, Source},
    file::{Bytes, VolumeKey},
    recorded::Recorded,
    reference::FactoryUrl,
    schematic::SchematicId,
};

/// The latest observation, together with the record of earlier applies. Stored in private state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Observed {
    /// Whether a factory has a schematic, keyed by [`schematic_key`].
    pub schematics: BTreeMap<String, Fact<bool>>,
    /// Identifies the Proxmox cluster by the fingerprint of its self-signed CA. `None` if the
    /// cluster did not report it.
    #[serde(default)]
    pub cluster: Option<String>,
    /// Keyed by storage ID, then by node name.
    pub storages: BTreeMap<String, BTreeMap<String, Fact<ObservedStorage>>>,
    /// Keyed by `REPOSITORY:TAG`. `None` if the tag does not exist.
    pub tags: BTreeMap<String, Fact<Option<ObservedTag>>>,
    /// Recorded manifests that still exist in their registry, as `REPOSITORY@DIGEST`.
    #[serde(rename = "kept")]
    pub existing_manifests: BTreeSet<String>,
    /// The digest of the factory's installer, if it was queried.
    pub source_installer: Option<Fact<String>>,
    /// Files on this machine by path; `None` if there is no such file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub local: BTreeMap<String, Fact<Option<ObservedLocalFile>>>,
    /// The SHA-256 of the image that this run has in the local cache.
    #[serde(skip)]
    pub cached_image: Option<String>,
    /// The content key of the installer that this run has in the local cache.
    #[serde(skip)]
    pub cached_installer: Option<String>,
    /// Files that an interrupted run on this machine started to write but never recorded.
    #[serde(default, rename = "begun")]
    pub unfinished_uploads: BTreeSet<VolumeKey>,
    /// Set if the Proxmox cluster is reachable but the login or its certificate was rejected.
    #[serde(skip)]
    pub refused: Option<Refused>,
    /// The privileges that are missing for writing the image, keyed by storage ID, then by node
    /// name.
    #[serde(skip)]
    pub missing_privileges: BTreeMap<String, BTreeMap<String, String>>,
    pub recorded: Recorded,
}

/// A permanent reason why a reachable Proxmox cluster cannot be observed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The cluster rejected the credentials.
    Login(String),
    /// The cluster's certificate is not trusted.
    Certificate(String),
}

/// An object that the Proxmox cluster reports as nonexistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Absent {
    Storage,
    Node,
    /// The storage exists, but it is disabled or restricted to other nodes.
    #[serde(rename = "Here")]
    StorageOnNode,
}

/// A storage as observed from one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedStorage {
    /// Set only on a definite answer from the cluster, never because of an outage.
    #[serde(default)]
    pub absent: Option<Absent>,
    /// All nodes see the same files.
    pub is_shared: bool,
    /// The storage type, such as `dir`, `nfs` or `rbd`. Empty in older private state.
    #[serde(default)]
    pub kind: String,
    /// The allowed content types, such as `iso`.
    pub content: Vec<String>,
    pub available_bytes: Option<u64>,
    /// The sizes in bytes of the queried files that exist, keyed by `iso/NAME`.
    pub files: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedTag {
    /// Digest of the manifest.
    pub digest: String,
    /// The content key from the provider's annotation in the manifest.
    pub content: Option<String>,
    /// The SHA-256 of the image, if the provider published the artifact.
    pub sha256: Option<String>,
    /// The size of the image, if the provider published the artifact.
    pub size_bytes: Option<u64>,
}

impl ObservedTag {
    /// The checksum and size of the image, if the provider published the artifact.
    fn bytes(&self) -> Option<Bytes> {
        Some(Bytes { sha256: self.sha256.clone()?, size_bytes: self.size_bytes? })
    }
}

/// A file on the machine that runs the provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedLocalFile {
    /// The path is a directory.
    #[serde(default)]
    pub is_directory: bool,
    pub size_bytes: u64,
    /// `None` for a directory, and in states of builds that compared only sizes during a refresh.
    pub sha256: Option<String>,
    /// The time of the inode's last change, in seconds and nanoseconds. The file is not hashed
    /// again while this time and its size are unchanged.
    #[serde(default)]
    pub changed_at: Option<(i64, i64)>,
}

impl ObservedLocalFile {
    /// Whether the file has these bytes, as far as it was observed.
    pub(super) fn matches(&self, bytes: &Bytes) -> bool {
        let sha256 = self.sha256.as_ref();
        !self.is_directory
            && self.size_bytes == bytes.size_bytes
            && sha256.is_none_or(|sha256| *sha256 == bytes.sha256)
    }
}

/// The key of a schematic in [`Observed::schematics`].
pub fn schematic_key(url: &FactoryUrl, id: &SchematicId) -> String {
    format!("{id} at {}", url.as_str())
}

impl Observed {
    /// Whether the factory has the schematic. `None` if it was not queried.
    pub(super) fn schematic(&self, url: &FactoryUrl, id: &SchematicId) -> Option<&Fact<bool>> {
        self.schematics.get(&schematic_key(url, id))
    }

    /// Serializes the observation for private state.
    pub fn store(&self) -> Vec<u8> {
        private_state::store(self)
    }

    /// Parses private state. Returns `None` if it is empty or unreadable.
    ///
    /// # Errors
    ///
    /// [`TooNew`] if a newer provider wrote it.
    pub fn load(bytes: &[u8]) -> Result<Option<Self>, TooNew> {
        private_state::load(bytes)
    }

    /// Whether the endpoint now belongs to a different Proxmox cluster than the recorded one. That
    /// cluster may use the same node and storage names.
    pub fn is_different_cluster(&self) -> bool {
        let is_different =
            |recorded| self.cluster.as_ref().is_some_and(|actual| actual != recorded);
        self.recorded.cluster.as_ref().is_some_and(is_different)
    }

    /// `None` if the storage was not queried on this node.
    pub fn storage(&self, storage: &str, node: &str) -> Option<&Fact<ObservedStorage>> {
        self.storages.get(storage)?.get(node)
    }

    /// The privileges that are missing for writing to a storage through a node, if they were
    /// checked.
    pub(super) fn missing_privileges(&self, storage: &str, node: &str) -> Option<&str> {
        Some(self.missing_privileges.get(storage)?.get(node)?)
    }

    /// The build that every destination should have, if it is known from the copy's source, the
    /// registry or the record.
    pub fn bytes(&self, desired: &Desired) -> Option<Bytes> {
        if let Source::Copy(handle) = &desired.source
            && let (Some(sha256), Some(size_bytes)) =
                (handle.sha256.known(), handle.size_bytes.known())
            && let Ok(size_bytes) = u64::try_from(*size_bytes)
        {
            return Some(Bytes { sha256: sha256.clone(), size_bytes });
        }
        let registered = self.registry_bytes(desired);
        let published = || self.artifact(desired)?.bytes();
        let recorded = self.recorded.bytes(&desired.content());
        // If two runs build concurrently, the first build to reach the registry wins.
        if matches!(desired.source, Source::Imager(_)) && !self.recorded.has_artifact(desired) {
            return published().or(recorded);
        }
        registered.or(recorded).or_else(published)
    }

    /// The registry's build, if it is the recorded one, or if the recorded one was deleted and
    /// another run has rebuilt it. All users of the registry get that build.
    fn registry_bytes(&self, desired: &Desired) -> Option<Bytes> {
        let place = desired.artifact.as_ref()?;
        let recorded = self.recorded.tag(place)?;
        let actual = self.artifact(desired)?;
        let is_kept = || {
            let reference = format!("{}@{}", place.repository, recorded.digest);
            self.existing_manifests.contains(&reference)
        };
        let is_current = actual.digest == recorded.digest || !is_kept();
        if recorded.content == desired.content() && is_current { actual.bytes() } else { None }
    }

    /// The OCI artifact with the desired content, if the registry has it.
    pub(super) fn artifact(&self, desired: &Desired) -> Option<&ObservedTag> {
        let tag = self.tags.get(&desired.artifact.as_ref()?.to_string())?;
        let actual = tag.known()?.as_ref()?;
        (actual.content.as_deref() == Some(&desired.content())).then_some(actual)
    }
}

impl Recorded {
    /// Drops obsolete files that are missing or were overwritten. Records the Proxmox cluster, and
    /// the nodes that see each shared file.
    pub fn reconcile(&mut self, desired: &Desired, actual: &Observed) {
        self.files.retain(|file| {
            let fact = actual.storage(&file.storage, &file.node);
            let is_missing_or_modified = matches!(fact, Some(Fact::Known(storage))
                if storage.files.get(&file.volume) != Some(&file.bytes.size_bytes));
            desired.includes(file) || !is_missing_or_modified
        });
        self.local.retain(|local| {
            let is_missing = matches!(actual.local.get(&local.path), Some(Fact::Known(None)));
            desired.local_file.as_ref() == Some(&local.path) || (local.is_owned && !is_missing)
        });
        if self.files.is_empty() {
            self.cluster = None;
        } else if self.cluster.is_none() {
            self.cluster.clone_from(&actual.cluster);
        }
        for file in self.files.iter_mut().filter(|file| file.is_shared) {
            let nodes = actual.storages.get(&file.storage).into_iter().flatten();
            let viewers = nodes.filter(|(_, fact)| {
                let actual = fact.known().filter(|actual| actual.is_shared);
                actual.is_some_and(|actual| actual.files.contains_key(&file.volume))
            });
            file.seen_from.extend(viewers.map(|(node, _)| node.clone()));
        }
    }
}
