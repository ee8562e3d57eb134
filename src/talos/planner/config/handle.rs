//! Everything that a copy needs to fetch an image.

use model::{Attr, Model};

/// The `image` attribute of an artifact, which is the `source` of a copy.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Handle {
    /// The same value as `talos_image_id`.
    pub artifact_id: Attr<String>,
    /// The Talos version.
    pub talos_version: Attr<String>,
    /// The Kubernetes version that goes with the image.
    pub kubernetes_version: Attr<String>,
    /// The platform that the image was built for.
    pub platform: Attr<String>,
    /// The CPU architecture of the image.
    pub architecture: Attr<String>,
    /// The file format of the image.
    pub format: Attr<String>,
    /// File name of the image.
    pub file_name: Attr<String>,
    /// Download URL at the Image Factory, if any.
    pub url: Attr<String>,
    /// Reference by digest to the OCI artifact that holds the image, if any.
    pub oci: Attr<String>,
    // A hand-written or stored object may omit it.
    /// The `local_file` on the machine that ran the apply, if any.
    #[tf(optional)]
    pub path: Attr<String>,
    /// SHA-256 checksum of the image file.
    pub sha256: Attr<String>,
    /// Size of the image file in bytes.
    pub size_bytes: Attr<i64>,
    /// Reference to the matching installer image.
    pub installer_image: Attr<String>,
    /// Digest of the installer image.
    pub installer_image_digest: Attr<String>,
}
