//! The unvalidated configuration of an artifact. Fields are named after the schema's attributes.

use std::collections::BTreeMap;

use super::schematic::Value;

/// The configuration of a `talos_artifact`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Config {
    pub talos_version: String,
    pub kubernetes_version: Option<String>,
    pub platform: Option<String>,
    pub architecture: Option<String>,
    pub mode: Option<String>,
    pub schematic: Option<String>,
    pub extensions: Vec<String>,
    pub kernel_args: Vec<String>,
    pub meta: BTreeMap<String, String>,
    pub bootloader: Option<String>,
    pub secure_boot: bool,
    pub overlay: Option<OverlayConfig>,
    pub factory_url: Option<String>,
    /// The factory URL from the provider block.
    pub default_factory_url: Option<String>,
    /// The schematic ID that the factory returned. A factory with accounts assigns a different ID
    /// than the one computed locally.
    pub server_id: Option<String>,
    pub extension_images: Vec<String>,
    pub builder: Option<BuilderConfig>,
    pub image_format: Option<String>,
    pub file_name: Option<String>,
    pub local_file: Option<String>,
    pub artifact_repository: Option<String>,
    pub overwrite: bool,
    pub keep_previous: bool,
    pub proxmox: Vec<ProxmoxConfig>,
    pub installer: Option<InstallerConfig>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct OverlayConfig {
    pub image: String,
    pub name: String,
    pub options: BTreeMap<String, Value>,
}

/// The attributes of the `builder` block that affect the build's output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BuilderConfig {
    pub host: String,
    pub imager: Option<String>,
    pub base_installer: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProxmoxConfig {
    pub storage: String,
    pub nodes: Vec<String>,
    pub transfer: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstallerConfig {
    pub repository: String,
    pub tag: Option<String>,
    pub platform: Option<String>,
    pub overwrite_tag: bool,
}

/// The `image` attribute of an artifact, which is the `source` of a copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Handle {
    /// The schematic ID, or the hash of the imager's inputs.
    pub artifact_id: String,
    pub talos_version: String,
    pub kubernetes_version: Option<String>,
    pub platform: String,
    pub architecture: String,
    pub format: String,
    /// `None` if the artifact has no boot image.
    pub file_name: Option<String>,
    /// The download URL at the factory.
    pub url: Option<String>,
    /// The OCI artifact as `REPOSITORY@DIGEST`, or as `REPOSITORY:TAG` until the digest is known.
    pub oci: Option<String>,
    /// The artifact's `local_file`, on the machine that applied it.
    pub path: Option<String>,
    pub sha256: Option<String>,
    pub size_bytes: Option<u64>,
    /// The installer reference by tag.
    pub installer_image: Option<String>,
    /// The installer reference by digest.
    pub installer_image_digest: Option<String>,
}

impl Handle {
    /// Placeholder for a location that is unknown until apply. Nothing is fetched from it.
    pub const UNKNOWN: &str = "(known after apply)";
}

/// The configuration of a `talos_artifact_copy`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyConfig {
    pub source: Handle,
    pub local_file: Option<String>,
    pub file_name: Option<String>,
    pub overwrite: bool,
    pub keep_previous: bool,
    pub proxmox: Vec<ProxmoxConfig>,
}
