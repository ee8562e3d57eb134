//! The model of `talos_artifact`.

use model::{Attr, List, Map, Model};

use super::{common::Common, handle::Handle};

/// Builds a Talos Linux boot image and installer with an Image Factory, or with the Talos imager on
/// your own build host, and distributes them to Proxmox VE storages, an OCI registry or a local
/// file.
///
/// Set `provider = etcd` in the resource block, because the type name does not start with
/// `etcd_`.
///
/// **Note:** If the state is lost, the next apply adopts existing tags, and existing files
/// whose size matches. It never removes adopted files. Import the files on Proxmox storages to have
/// the resource own them again.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Config {
    /// Talos version, such as `v1.11.5`. The `v` prefix is optional.
    pub talos_version: Attr<String>,
    /// Kubernetes version to use with this image. It is checked for compatibility with
    /// `talos_version` and passed to `image` without the `v` prefix. It does not affect the image.
    #[tf(optional)]
    pub kubernetes_version: Attr<String>,
    /// Talos platform of the boot image, such as `nocloud` or `metal`. Default: `nocloud`, which
    /// reads the network configuration from Proxmox cloud-init.
    #[tf(optional)]
    pub platform: Attr<String>,
    /// CPU architecture: `amd64` or `arm64`. Default: `amd64`.
    #[tf(optional)]
    pub architecture: Attr<String>,
    /// How the image is built. `factory` uses an Image Factory. `imager` runs the Talos imager in a
    /// container on the `builder` host, and supports custom system extensions. Default: `factory`.
    #[tf(optional)]
    pub mode: Attr<String>,
    /// A complete Image Factory schematic in YAML. Conflicts with `extensions`, `kernel_args`,
    /// `meta`, `bootloader` and `overlay`. Requires mode `factory`.
    #[tf(optional)]
    pub schematic: Attr<String>,
    /// Names of official system extensions, such as `siderolabs/qemu-guest-agent`. Their order
    /// affects the schematic ID. Requires mode `factory`.
    #[tf(optional)]
    pub extensions: List<String>,
    /// Extra kernel arguments, one per list element.
    #[tf(optional)]
    pub kernel_args: List<String>,
    /// Initial values of the META partition. Each key is a decimal number from 0 to 255, such as
    /// `"10"`.
    #[tf(optional)]
    pub meta: Map<String>,
    /// Bootloader of the image: `dual-boot`, `sd-boot` or `grub`. Requires mode `factory`. Default:
    /// chosen by Talos.
    #[tf(optional)]
    pub bootloader: Attr<String>,
    /// Whether to use images that are signed for Secure Boot. Requires mode `factory`. Default:
    /// `false`.
    #[tf(optional)]
    pub secure_boot: Attr<bool>,
    /// URL of the Image Factory for this resource. Default: `url` in the provider's `factory`
    /// block, or the public factory.
    #[tf(optional)]
    pub factory_url: Attr<String>,
    /// Container images of system extensions, as `REPOSITORY:TAG`, preferably pinned with
    /// `@sha256:…`. Requires mode `imager`. The provider pulls them with its own login and
    /// CA, and sends them to the build host. The imager itself pulls those of
    /// `ghcr.io/siderolabs`, and those that the provider cannot reach. `oci:/DIRECTORY` is an OCI
    /// image layout on the build host, whose index must name the platform. Changes inside that
    /// directory are not detected, so use a new path for new content.
    #[tf(optional)]
    pub extension_images: List<String>,
    /// Format of the boot image: `iso`, `qcow2` or `raw`. Use `none` to build only an installer.
    /// Default: `iso`.
    #[tf(optional)]
    pub image_format: Attr<String>,
    /// Registry repository in which to store the image as an OCI artifact. Other machines then pull
    /// the image instead of rebuilding it. Recommended in mode `imager`, because its builds are not
    /// reproducible.
    #[tf(optional)]
    pub artifact_repository: Attr<String>,
    #[tf(block)]
    pub overlay: Attr<OverlayConfig>,
    #[tf(block)]
    pub builder: Attr<BuilderConfig>,
    #[tf(block)]
    pub installer: Attr<InstallerConfig>,
    #[tf(flatten)]
    pub common: Common,
    /// ID of the schematic, computed in the same way as by the Image Factory. Null in mode
    /// `imager`.
    #[tf(computed)]
    pub schematic_id: Attr<String>,
    /// Reference to the image, for the `source` argument of `talos_artifact_copy`.
    #[tf(computed, nested)]
    pub image: Attr<Handle>,
}

/// Overlay with the firmware and settings for a single-board computer. Requires `image_format`
/// `raw` or `none`. The official overlays require `architecture = "arm64"`.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct OverlayConfig {
    /// Container image that provides the overlay, such as `siderolabs/sbc-raspberrypi`.
    pub image: Attr<String>,
    /// Name of the overlay in that image, such as `rpi_generic`.
    pub name: Attr<String>,
    /// Options to pass to the overlay.
    #[tf(optional)]
    pub options: Map<String>,
}

/// The build host on which the imager runs in a Podman or Docker container. Required in mode
/// `imager`. The provider connects with the settings of its `ssh` block, and leaves only the
/// imager's container image on the host.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct BuilderConfig {
    /// Hostname or IP address of the build host.
    pub host: Attr<String>,
    /// SSH port. Default: `22`.
    #[tf(optional)]
    pub port: Attr<i64>,
    /// SSH user. Overrides the provider's SSH settings.
    #[tf(optional)]
    pub user: Attr<String>,
    /// Name of the provider's `ssh_profile` block to use for this host.
    #[tf(optional)]
    pub ssh_profile: Attr<String>,
    /// Expected SSH host key, as a public key or a `SHA256:` fingerprint.
    #[tf(optional)]
    pub host_key: Attr<String>,
    /// Container engine: `docker` or `podman`. Default: whichever is installed.
    #[tf(optional)]
    pub engine: Attr<String>,
    /// Container image of the imager. If the engine does not have it, it is pulled with the build
    /// host's registry credentials. Default: `ghcr.io/siderolabs/imager` at `talos_version`.
    #[tf(optional)]
    pub imager: Attr<String>,
    /// Base image of the installer, as a reference or as `oci:/DIRECTORY` (see `extension_images`).
    /// Default: `ghcr.io/siderolabs/installer-base` at `talos_version`, or
    /// `ghcr.io/siderolabs/installer` before Talos 1.10.
    #[tf(optional)]
    pub base_installer: Attr<String>,
}

/// Pushes the installer image to your own registry. Without this block, `installer_image` refers to
/// the factory's installer.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct InstallerConfig {
    /// Repository to push the installer to, such as `ghcr.io/acme/talos-installer`.
    pub repository: Attr<String>,
    /// Tag of the installer. Default: the Talos version and the first 8 characters of
    /// `talos_image_id`, so that different content gets a different tag.
    #[tf(optional)]
    pub tag: Attr<String>,
    /// Platform that the installer sets on the node, in Talos 1.10 and later. Default: the
    /// resource's `platform`.
    #[tf(optional)]
    pub platform: Attr<String>,
    /// Whether to overwrite the tag if it points to a different image. If `false`, such a tag is an
    /// error. Default: `false`.
    #[tf(optional)]
    pub overwrite_tag: Attr<bool>,
}
