//! The validated configuration of an artifact.

use std::collections::BTreeMap;

use model::Attr;
use serde::{Deserialize, Serialize};

use super::{
    config::Handle,
    file::{ContentKind, Format, volid},
    imager::{ImagerInputs, ImagerOutput},
    reference::{FactoryUrl, Variant, factory_installer},
    release::KubernetesVersion,
    schematic::{Schematic, SchematicId},
};

/// The desired state of an artifact or a copy.
#[derive(Clone, Debug, PartialEq)]
pub struct Desired {
    pub variant: Variant,
    /// Passed through to the outputs. It does not affect the image.
    pub kubernetes: Option<KubernetesVersion>,
    pub source: Source,
    pub format: Format,
    /// Empty if there is no boot image.
    pub file_name: String,
    /// Path of a copy of the image on the machine that runs the provider.
    pub local_file: Option<String>,
    /// Where the image is published as an OCI artifact.
    pub artifact: Option<Tagged>,
    /// Where the installer is pushed.
    pub installer: Option<Installer>,
    /// The Proxmox storages. Each node appears in at most one target.
    pub targets: Vec<StorageTarget>,
    /// Whether to replace a file that has the same name and different content.
    pub overwrite: bool,
    /// Whether to keep a node's previous image after it receives a new one.
    pub keep_previous: bool,
}

/// Where the image comes from.
#[derive(Clone, Debug, PartialEq)]
pub enum Source {
    Factory {
        url: FactoryUrl,
        schematic: Schematic,
        id: SchematicId,
    },
    /// The imager on a build host.
    Imager(ImagerInputs),
    /// Another artifact.
    Copy(Handle),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tagged {
    pub repository: String,
    pub tag: String,
}

impl std::fmt::Display for Tagged {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}:{}", self.repository, self.tag)
    }
}

/// The destination of the installer image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Installer {
    pub place: Tagged,
    /// The platform that the installer sets on the node.
    pub platform: String,
    /// Whether to overwrite a tag that points to a different image.
    pub overwrite_tag: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StorageTarget {
    pub storage: String,
    /// In configuration order.
    pub nodes: Vec<String>,
    pub transfer: Transfer,
}

/// How a file is transferred to a storage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transfer {
    /// The provider uploads it.
    #[default]
    Upload,
    /// The node downloads it from the factory and verifies the checksum.
    Download,
}

impl Source {
    /// See [`Desired::artifact_id`].
    pub(super) fn id(&self) -> String {
        match self {
            Self::Factory { id, .. } => id.to_string(),
            Self::Imager(inputs) => inputs.id(),
            Self::Copy(handle) => handle.artifact_id.or_default(),
        }
    }
}

impl Desired {
    /// Whether there is a boot image, as opposed to only an installer.
    pub fn has_image(&self) -> bool {
        self.format != Format::None
    }

    /// The schematic ID, or the hash of the imager's inputs.
    pub fn artifact_id(&self) -> String {
        self.source.id()
    }

    /// `None` unless the source is a factory.
    pub fn schematic_id(&self) -> Option<&SchematicId> {
        match &self.source {
            Source::Factory { id, .. } => Some(id),
            _ => None,
        }
    }

    /// A key that identifies the image's content, regardless of its source and destination. Records
    /// are compared by this key. It does not include the factory's host.
    pub fn content(&self) -> String {
        let Variant { version, .. } = &self.variant;
        let name = match &self.source {
            // A handle has no Secure Boot flag, but the file name in its URL shows it.
            Source::Copy(Handle { url: Attr::Known(url), .. }) => {
                url.rsplit('/').next().unwrap_or_default().to_owned()
            }
            _ => self.variant.fetched_name(self.format),
        };
        format!("{}/{version}/{name}", self.artifact_id())
    }

    /// The equivalent of [`Self::content`] for the installer.
    pub fn installer_content(&self) -> Option<String> {
        let installer = self.installer.as_ref()?;
        let secure = if self.variant.secure_boot { "-secureboot" } else { "" };
        Some(format!(
            "{}/{}/{}-installer{secure}",
            self.artifact_id(),
            self.variant.version,
            installer.platform
        ))
    }

    pub fn content_kind(&self) -> ContentKind {
        ContentKind::of(&self.file_name)
    }

    /// The Proxmox volume name without the storage: `iso/NAME`.
    pub fn volume(&self) -> String {
        format!("{}/{}", self.content_kind(), self.file_name)
    }

    /// The volume ID of the image on each node. Known at plan time.
    pub fn file_ids(&self) -> BTreeMap<String, String> {
        self.targets
            .iter()
            .flat_map(|target| {
                let id = volid(&target.storage, &self.file_name);
                target.nodes.iter().map(move |node| (node.clone(), id.clone()))
            })
            .collect()
    }

    /// The image's download URL, if it comes from a factory.
    pub fn image_url(&self) -> Option<String> {
        match &self.source {
            _ if !self.has_image() => None,
            Source::Factory { url, id, .. } => {
                let path = self.variant.image_path(id, self.format);
                Some(format!("{}{path}", url.as_str()))
            }
            Source::Imager(_) => None,
            Source::Copy(handle) => handle.url.cloned(),
        }
    }

    /// The tag reference of the factory's installer, if the source is a factory. The platform is
    /// that of the `installer` block, or else that of the image.
    pub fn factory_installer(&self) -> Option<String> {
        let Source::Factory { url, id, .. } = &self.source else {
            return None;
        };
        let platform =
            self.installer.as_ref().map_or(&self.variant.platform, |installer| &installer.platform);
        let Variant { version, secure_boot, .. } = &self.variant;
        Some(factory_installer(url, id, version, platform, *secure_boot))
    }

    /// The tag reference of the installer that nodes should use. Known at plan time.
    pub fn installer_image(&self) -> Option<String> {
        match (&self.installer, &self.source) {
            (Some(installer), _) => Some(installer.place.to_string()),
            (None, Source::Copy(handle)) => handle.installer_image.cloned(),
            (None, _) => self.factory_installer(),
        }
    }

    /// The imager output for the configured format, if the imager supports it.
    pub fn imager_output(&self) -> Option<ImagerOutput> {
        match self.format {
            Format::Iso => Some(ImagerOutput::Iso),
            Format::Raw => Some(ImagerOutput::Disk),
            Format::Qcow2 | Format::None => None,
        }
    }

    /// The local file that a copy depends on because its source has no URL and no registry.
    pub fn only_source_path(&self) -> Option<&String> {
        match &self.source {
            Source::Copy(Handle {
                url: Attr::Null | Attr::Unknown(_),
                oci: Attr::Null,
                path,
                ..
            }) => path.known(),
            _ => None,
        }
    }

    /// Whether any destination needs the image to pass through this machine.
    pub(super) fn keeps_bytes(&self) -> bool {
        let uploads = |target: &StorageTarget| target.transfer == Transfer::Upload;
        self.local_file.is_some() || self.artifact.is_some() || self.targets.iter().any(uploads)
    }
}
