//! The record of what earlier applies wrote. Drift is measured against it, and only files in it may
//! be removed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    desired::{Desired, Source, Tagged},
    file::{Bytes, VolumeKey},
    imported_file::ImportedFile,
    step::{Step, StepOutcome},
};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Recorded {
    /// The ID of the registered schematic.
    pub schematic: Option<String>,
    /// The URL of the factory that has the schematic. `None` in older records.
    #[serde(default)]
    pub schematic_factory: Option<String>,
    /// The most recently fetched or built image.
    pub image: Option<RecordedImage>,
    /// The Proxmox cluster that has the files. See [`crate::Observed::cluster`].
    #[serde(default)]
    pub cluster: Option<String>,
    pub files: Vec<RecordedFile>,
    /// Imported files, until an apply moves them to `files` as owned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub imported: Vec<ImportedFile>,
    pub tags: Vec<RecordedTag>,
    /// Files on the machine that ran the apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub local: Vec<RecordedLocal>,
    /// The factory's installer, if nodes use it directly.
    #[serde(default)]
    pub factory_installer: Option<RecordedInstaller>,
    /// Descriptions of the steps that the last apply took. `None` before the first apply.
    #[serde(default, rename = "done")]
    pub completed_steps: Option<Vec<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedInstaller {
    /// The reference by tag.
    pub reference: String,
    /// `None` if the factory did not report the digest.
    pub digest: Option<String>,
}

/// An image that was fetched or built.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedImage {
    /// The image's [`Desired::content`].
    pub content: String,
    pub bytes: Bytes,
}

/// A file on a storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedFile {
    pub storage: String,
    /// The node through which the file was written.
    pub node: String,
    /// Whether the storage is shared between nodes.
    pub is_shared: bool,
    /// `iso/NAME`.
    pub volume: String,
    /// The image's [`Desired::content`].
    pub content: String,
    pub bytes: Bytes,
    /// Whether this resource wrote or imported it. An adopted file is never removed.
    #[serde(rename = "is_ours")]
    pub is_owned: bool,
    /// The nodes that have seen the file on a shared storage.
    #[serde(default)]
    pub seen_from: BTreeSet<String>,
}

/// A file on the machine that ran the apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedLocal {
    /// As configured in `local_file`.
    pub path: String,
    /// The image's [`Desired::content`].
    pub content: String,
    /// Its checksum and size.
    pub bytes: Bytes,
    /// Whether this resource wrote it. An adopted file is never removed.
    #[serde(default, rename = "is_ours")]
    pub is_owned: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedTag {
    pub place: Tagged,
    /// The content key of the image or the installer.
    pub content: String,
    /// Digest of the manifest.
    pub digest: String,
    /// Whether this resource pushed it.
    #[serde(rename = "is_ours")]
    pub is_owned: bool,
}

impl RecordedFile {
    pub fn key(&self) -> VolumeKey {
        let node = if self.is_shared { "" } else { &*self.node };
        VolumeKey {
            storage: self.storage.clone(),
            node: node.to_owned(),
            volume: self.volume.clone(),
        }
    }

    /// Whether this is the file that `node` sees as `volume` on `storage`.
    pub(super) fn is_at(&self, storage: &str, node: &str, volume: &str) -> bool {
        self.storage == storage && self.volume == volume && (self.is_shared || self.node == node)
    }
}

impl Recorded {
    /// The file that `node` sees as `volume` on `storage`.
    pub fn file(&self, storage: &str, node: &str, volume: &str) -> Option<&RecordedFile> {
        self.files.iter().find(|file| file.is_at(storage, node, volume))
    }

    /// Whether the file that `node` has at `place` was imported.
    pub(super) fn is_imported(&self, place: &super::step::FilePlace, node: &str) -> bool {
        self.imported.iter().any(|file| file.is_at(place, node))
    }

    pub fn tag(&self, place: &Tagged) -> Option<&RecordedTag> {
        self.tags.iter().find(|tag| tag.place == *place)
    }

    pub fn local(&self, path: &str) -> Option<&RecordedLocal> {
        self.local.iter().find(|local| local.path == path)
    }

    /// Whether an earlier apply recorded the desired image in the registry.
    pub(super) fn has_artifact(&self, desired: &Desired) -> bool {
        let tag = desired.artifact.as_ref().and_then(|place| self.tag(place));
        tag.is_some_and(|tag| tag.content == desired.content())
    }

    /// The checksum and size of `content`, from the last fetch or from a file that still has it.
    /// The latter matters when a configuration is reverted.
    pub(super) fn bytes(&self, content: &str) -> Option<Bytes> {
        let image = self.image.iter().map(|image| (&image.content, &image.bytes));
        let files = self.files.iter().map(|file| (&file.content, &file.bytes));
        let local = self.local.iter().map(|local| (&local.content, &local.bytes));
        let mut known = image.chain(files).chain(local);
        let (_, bytes) = known.find(|(known, _)| *known == content)?;
        Some(bytes.clone())
    }

    /// Records the current build of the image. The next apply replaces files of other builds.
    pub fn record_bytes(&mut self, desired: &Desired, bytes: Bytes) {
        let content = desired.content();
        // A tag from an earlier configuration holds an earlier build, and must not be restored over
        // this one.
        if desired.artifact.is_none() && self.bytes(&content).as_ref() != Some(&bytes) {
            self.tags.retain(|tag| tag.content != content);
        }
        self.image = Some(RecordedImage { content, bytes });
    }

    /// The desired installer as `REPOSITORY@DIGEST`, once its digest is recorded.
    pub fn installer_digest(&self, desired: &Desired) -> Option<String> {
        if let Some(installer) = &desired.installer {
            let tag = self.tag(&installer.place)?;
            let is_expected = Some(&tag.content) == desired.installer_content().as_ref();
            return is_expected.then(|| format!("{}@{}", installer.place.repository, tag.digest));
        }
        let reference = desired.factory_installer()?;
        let known = self.factory_installer.as_ref();
        let known = known.filter(|known| known.reference == reference)?;
        let (repository, _) = reference.rsplit_once(':')?;
        Some(format!("{repository}@{}", known.digest.as_ref()?))
    }

    /// Records the effect of a step.
    pub fn record(&mut self, desired: &Desired, step: &Step, outcome: &StepOutcome) {
        match step {
            Step::EnsureSchematic { .. } => {
                if let Source::Factory { url, id, .. } = &desired.source {
                    self.schematic = Some(id.to_string());
                    self.schematic_factory = Some(url.as_str().to_owned());
                }
            }
            Step::FetchImage { .. } | Step::Build { .. } => {
                if let Some(bytes) = &outcome.bytes {
                    self.record_bytes(desired, bytes.clone());
                }
            }
            // A file from an interrupted run counts as owned.
            Step::AdoptFile(place) => self.record_file(desired, place, outcome.is_changed, outcome),
            Step::Upload { place, .. } => self.record_file(desired, place, true, outcome),
            // The node writes nothing if a file with the right checksum exists.
            Step::DownloadByNode { place, .. } => {
                self.record_file(desired, place, outcome.is_changed, outcome);
            }
            Step::PushInstaller { place, .. } | Step::CopyInstaller { place, .. } => {
                let content = desired.installer_content().unwrap_or_default();
                self.record_tag(place, content, outcome);
            }
            Step::ResolveInstallerDigest { from } => {
                self.factory_installer = Some(RecordedInstaller {
                    reference: from.clone(),
                    digest: outcome.digest.clone(),
                });
            }
            Step::PublishArtifact { place, .. } => {
                let content = desired.content();
                self.record_tag(place, content, outcome);
            }
            Step::AdoptTag { place, digest } | Step::RestoreTag { place, digest } => {
                let is_installer =
                    desired.installer.as_ref().is_some_and(|installer| installer.place == *place);
                let content = if is_installer {
                    desired.installer_content().unwrap_or_default()
                } else {
                    desired.content()
                };
                // For an adopted artifact, the checksum comes from the registry.
                if !is_installer && let Some(bytes) = &outcome.bytes {
                    self.record_bytes(desired, bytes.clone());
                }
                let outcome = StepOutcome {
                    digest: Some(digest.clone()),
                    is_changed: matches!(step, Step::RestoreTag { .. }),
                    ..outcome.clone()
                };
                self.record_tag(place, content, &outcome);
            }
            Step::WriteLocal { path } | Step::AdoptLocal { path } => {
                if let Some(bytes) = self.outcome_bytes(desired, outcome) {
                    self.local.retain(|local| local.path != *path);
                    self.local.push(RecordedLocal {
                        path: path.clone(),
                        content: desired.content(),
                        bytes,
                        is_owned: matches!(step, Step::WriteLocal { .. }),
                    });
                }
            }
            Step::RemoveLocal { path } => self.local.retain(|local| local.path != *path),
            Step::RemoveFile { storage, node, volume, .. } => {
                self.files.retain(|file| !file.is_at(storage, node, volume));
            }
        }
    }

    fn outcome_bytes(&self, desired: &Desired, outcome: &StepOutcome) -> Option<Bytes> {
        let recorded = self.image.as_ref();
        let recorded = recorded.filter(|image| image.content == desired.content());
        outcome.bytes.clone().or_else(|| recorded.map(|image| image.bytes.clone()))
    }

    fn record_file(
        &mut self,
        desired: &Desired,
        place: &super::step::FilePlace,
        is_owned: bool,
        outcome: &StepOutcome,
    ) {
        let known = place.bytes.clone();
        let Some(bytes) = known.or_else(|| self.outcome_bytes(desired, outcome)) else {
            return;
        };
        let nodes = if place.is_shared {
            &place.nodes[..place.nodes.len().min(1)]
        } else {
            &place.nodes[..]
        };
        if place.is_shared {
            let is_here =
                |file: &RecordedFile| file.storage == place.storage && file.volume == place.volume;
            self.files.retain(|file| !is_here(file));
        } else {
            self.split_shared_file(place);
        }
        for node in nodes {
            let is_owned = is_owned || self.is_imported(place, node);
            self.imported.retain(|file| !file.is_at(place, node));
            self.files.retain(|file| !file.is_at(&place.storage, node, &place.volume));
            self.files.push(RecordedFile {
                storage: place.storage.clone(),
                node: node.clone(),
                is_shared: place.is_shared,
                volume: place.volume.clone(),
                content: desired.content(),
                bytes: bytes.clone(),
                is_owned,
                seen_from: BTreeSet::new(),
            });
        }
        self.files.sort_by(|left, right| {
            (&left.storage, &left.node, &left.volume).cmp(&(
                &right.storage,
                &right.node,
                &right.volume,
            ))
        });
    }

    /// Converts the record of a formerly shared file into one record for each node that has seen
    /// it.
    fn split_shared_file(&mut self, place: &super::step::FilePlace) {
        let (shared, mut files): (Vec<_>, Vec<_>) = self.files.drain(..).partition(|file| {
            file.is_shared && file.storage == place.storage && file.volume == place.volume
        });
        for file in shared {
            let nodes: BTreeSet<&String> = file.seen_from.iter().chain([&file.node]).collect();
            files.extend(nodes.into_iter().map(|node| RecordedFile {
                node: node.clone(),
                is_shared: false,
                seen_from: BTreeSet::new(),
                ..file.clone()
            }));
        }
        self.files = files;
    }

    fn record_tag(&mut self, place: &Tagged, content: String, outcome: &StepOutcome) {
        let Some(digest) = &outcome.digest else { return };
        self.tags.retain(|tag| tag.place != *place);
        self.tags.push(RecordedTag {
            place: place.clone(),
            content,
            digest: digest.clone(),
            is_owned: outcome.is_changed,
        });
        self.tags.sort_by(|left, right| left.place.cmp(&right.place));
    }
}
