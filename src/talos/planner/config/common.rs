//! What `talos_artifact` and `talos_artifact_copy` share: destinations and outputs.

use model::{Attr, AttributeName, List, Map, Model, Path};
use planning::config::{reports::Reports, timeouts::Timeouts};

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Common {
    /// Unique identifier of the resource, generated on creation.
    #[tf(computed)]
    pub id: Attr<String>,
    /// File name of the image on Proxmox storages. Default:
    /// `talos-VERSION-PLATFORM-ARCHITECTURE-ID.FORMAT`, where `ID` is the first 8 characters of
    /// `talos_image_id`, so that different content gets a different name.
    #[tf(optional)]
    pub file_name: Attr<String>,
    /// Absolute path for a copy of the image on the machine that runs the apply, for example to
    /// boot bare metal. Missing directories are created. The file is replaced when the image
    /// changes and removed on destroy; a file that this resource did not write is adopted if it is
    /// the image, and never removed. A missing file is written again only if it is the sole
    /// destination and needs no build. Otherwise a plan warns, so that machines that share a state
    /// do not each download or build the image.
    #[tf(optional)]
    pub local_file: Attr<String>,
    /// Whether to replace an existing file that has the same name but different content. If
    /// `false`, such a file is an error. Default: `false`.
    #[tf(optional)]
    pub overwrite: Attr<bool>,
    /// Whether to keep a node's previous image when it receives a new one. VMs boot from the
    /// previous file until the resources that use `talos_image_file_ids` are updated, which happens
    /// after this resource. If `false`, all previous images are removed as soon as the new one is
    /// in place. Files on nodes that are no longer listed, and all files of a destroyed resource,
    /// are removed regardless. Default: `true`.
    #[tf(optional)]
    pub keep_previous: Attr<bool>,
    /// Whether to stop tracking a file that must be removed but whose storage is unreachable. This
    /// lets a destroy succeed, and leaves the file on the storage. Default: `false`.
    #[tf(optional)]
    pub forget_unreachable: Attr<bool>,
    #[tf(block)]
    pub proxmox: List<ProxmoxConfig>,
    /// Immutable reference to the installer image by digest. If the factory's installer is used
    /// directly, the digest is resolved during apply, and is null if the factory does not report
    /// it.
    #[tf(computed)]
    pub installer_image_digest: Attr<String>,
    /// SHA-256 checksum of the image, in hexadecimal. The factory does not report checksums, so the
    /// provider downloads the image to compute it even if no destination is configured.
    #[tf(computed)]
    pub sha256: Attr<String>,
    /// Size of the image, in bytes.
    #[tf(computed)]
    pub size_bytes: Attr<i64>,
    /// Map from Proxmox node name to the volume ID of the image, such as `local:iso/talos….iso`.
    /// Use it for a VM's `cdrom`. Each node may appear in only one `proxmox` block.
    #[tf(computed)]
    pub talos_image_file_ids: Map<String>,
    /// File name of the image on Proxmox storages.
    #[tf(computed)]
    pub talos_image_file_name: Attr<String>,
    /// ID of the image's content: the schematic ID in mode `factory`, or a hash of all build inputs
    /// in mode `imager`.
    #[tf(computed)]
    pub talos_image_id: Attr<String>,
    /// Reference to the installer image by tag, for `machine.install.image` in the Talos machine
    /// configuration.
    #[tf(computed)]
    pub installer_image: Attr<String>,
    #[tf(flatten)]
    pub reports: Reports,
    #[tf(flatten)]
    pub timeouts: Timeouts,
}

/// Stores the image on a storage of the Proxmox VE cluster. Repeat the block for more storages.
/// Proxmox reports only the size of a file, so the provider cannot detect that a file was replaced
/// by one of the same size.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct ProxmoxConfig {
    /// ID of the storage, such as `local`. It must allow the content type `iso` for `.iso` and
    /// `.img` files, and `import` for other disk images, which requires `libpve-storage-perl` 8.3.6
    /// (April 2025) or later on the nodes. The plan fails if the storage does not exist. If the
    /// same apply creates it, reference its name from that resource.
    pub storage: Attr<String>,
    /// Names of the Proxmox nodes that need the image. A shared storage receives the file only
    /// once.
    pub nodes: List<String>,
    /// How the image reaches the storage. With `upload`, the provider uploads it from the machine
    /// that runs the apply. With `download`, the nodes download it from the factory and verify the
    /// SHA-256 that the provider computed. Default: `upload`.
    #[tf(optional)]
    pub transfer: Attr<String>,
}

impl Common {
    /// The default is true, because VMs boot from the old file until the resources that use its ID
    /// are updated.
    pub(crate) fn keeps_previous(&self) -> bool {
        self.keep_previous.cloned().unwrap_or(true)
    }
}

impl ProxmoxConfig {
    /// The path of an attribute in the block at `index`.
    pub fn path(index: usize, name: AttributeName) -> Path {
        Common::PROXMOX.index(index).member(name)
    }
}
