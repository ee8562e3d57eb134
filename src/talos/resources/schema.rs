//! The schema of `talos_artifact`.

use model::{Attribute, Block, NestedBlock, Schema, Type};
use runtime::config::{attributes, timeouts};

use super::{handle, shared};

/// Computed attributes that are known only after an apply.
pub(super) const KNOWN_AFTER_APPLY: [&str; 4] =
    ["id", "installer_image_digest", "sha256", "size_bytes"];

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description:
                "Builds a Talos Linux boot image and installer with an Image Factory, or with the \
             Talos imager on your own build host, and distributes them to Proxmox VE storages, \
             an OCI registry or a local file.\n\n-> Set `provider = etcd` in the resource \
             block, because the type name does not start with `etcd_`.\n\n~> If the state is lost, \
             the next apply adopts existing tags, and existing files whose size matches. It never \
             removes adopted files. Import the files on Proxmox storages to have the resource \
             own them again."
                    .to_owned(),
            attributes: attributes(),
            blocks: blocks(),
        },
    }
}

fn attributes() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let texts =
        |name, description: &str| Attribute::optional(name, Type::list(Type::String), description);
    let mut attributes = vec![
        Attribute::computed(
            "id",
            Type::String,
            "Unique identifier of the resource, generated on creation.",
        ),
        Attribute::required(
            "talos_version",
            Type::String,
            "Talos version, such as `v1.11.5`. The `v` prefix is optional.",
        ),
        text(
            "kubernetes_version",
            "Kubernetes version to use with this image. It is checked for compatibility with \
             `talos_version` and passed to `image` without the `v` prefix. It does not affect \
             the image.",
        ),
        text(
            "platform",
            "Talos platform of the boot image, such as `nocloud` or `metal`. Default: \
             `nocloud`, which reads the network configuration from Proxmox cloud-init.",
        ),
        text(
            "architecture",
            "CPU architecture: `amd64` or `arm64`. Default: `amd64`.",
        ),
        text(
            "mode",
            "How the image is built. `factory` uses an Image Factory. `imager` runs the Talos \
             imager in a container on the `builder` host, and supports custom system \
             extensions. Default: `factory`.",
        ),
        text(
            "schematic",
            "A complete Image Factory schematic in YAML. Conflicts with `extensions`, \
             `kernel_args`, `meta`, `bootloader` and `overlay`. Requires mode `factory`.",
        ),
        texts(
            "extensions",
            "Names of official system extensions, such as `siderolabs/qemu-guest-agent`. Their \
             order affects the schematic ID. Requires mode `factory`.",
        ),
        texts(
            "kernel_args",
            "Extra kernel arguments, one per list element.",
        ),
        Attribute::optional(
            "meta",
            Type::map(Type::String),
            "Initial values of the META partition. Each key is a decimal number from 0 to 255, \
             such as `\"10\"`.",
        ),
        text(
            "bootloader",
            "Bootloader of the image: `dual-boot`, `sd-boot` or `grub`. Requires mode \
             `factory`. Default: chosen by Talos.",
        ),
        Attribute::optional(
            "secure_boot",
            Type::Bool,
            "Whether to use images that are signed for Secure Boot. Requires mode `factory`. \
             Default: `false`.",
        ),
        text(
            "factory_url",
            "URL of the Image Factory for this resource. Default: `url` in the provider's \
             `factory` block, or the public factory.",
        ),
        texts(
            "extension_images",
            "Container images of system extensions, as `REPOSITORY:TAG`, preferably pinned with \
             `@sha256:…`. Requires mode `imager`. The imager pulls them anonymously. For a \
             private image or an offline build, use `oci:/DIRECTORY`, an OCI image layout on \
             the build host. Changes inside that directory are not detected, so use a new path \
             for new content.",
        ),
        text(
            "image_format",
            "Format of the boot image: `iso`, `qcow2` or `raw`. Use `none` to build only an \
             installer. Default: `iso`.",
        ),
        text(
            "artifact_repository",
            "Registry repository in which to store the image as an OCI artifact. Other machines \
             then pull the image instead of rebuilding it. Recommended in mode `imager`, \
             because its builds are not reproducible.",
        ),
    ];
    attributes.extend(shared::target_attributes());
    attributes.push(Attribute::computed(
        "schematic_id",
        Type::String,
        "ID of the schematic, computed in the same way as by the Image Factory. Null in mode `imager`.",
    ));
    attributes.extend(shared::outputs());
    attributes.push(handle::attribute());
    attributes.extend(attributes::reports());
    attributes
}

fn blocks() -> Vec<NestedBlock> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    vec![
        NestedBlock::single(
            "overlay",
            "Overlay with the firmware and settings for a single-board computer. Requires \
             `image_format` `raw` or `none`. The official overlays require `architecture = \"arm64\"`.",
            vec![
                Attribute::required(
                    "image",
                    Type::String,
                    "Container image that provides the overlay, such as `siderolabs/sbc-raspberrypi`.",
                ),
                Attribute::required(
                    "name",
                    Type::String,
                    "Name of the overlay in that image, such as `rpi_generic`.",
                ),
                Attribute::optional(
                    "options",
                    Type::map(Type::String),
                    "Options to pass to the overlay.",
                ),
            ],
        ),
        NestedBlock::single(
            "builder",
            "The build host on which the imager runs in a Podman or Docker container. Required \
             in mode `imager`. The provider connects with the settings of its `ssh` block, and \
             leaves only the imager's container image on the host.",
            vec![
                Attribute::required(
                    "host",
                    Type::String,
                    "Hostname or IP address of the build host.",
                ),
                Attribute::optional("port", Type::Number, "SSH port. Default: `22`."),
                text("user", "SSH user. Overrides the provider's SSH settings."),
                text(
                    "ssh_profile",
                    "Name of the provider's `ssh_profile` block to use for this host.",
                ),
                text(
                    "host_key",
                    "Expected SSH host key, as a public key or a `SHA256:` fingerprint.",
                ),
                text(
                    "engine",
                    "Container engine: `docker` or `podman`. Default: whichever is installed.",
                ),
                text(
                    "imager",
                    "Container image of the imager. If the engine does not have it, it is \
                     pulled with the build host's registry credentials. Default: \
                     `ghcr.io/siderolabs/imager` at `talos_version`.",
                ),
                text(
                    "base_installer",
                    "Base image of the installer, as a reference or as `oci:/DIRECTORY` (see \
                     `extension_images`). Default: `ghcr.io/siderolabs/installer-base` at \
                     `talos_version`, or `ghcr.io/siderolabs/installer` before Talos 1.10.",
                ),
            ],
        ),
        NestedBlock::single(
            "installer",
            "Pushes the installer image to your own registry. Without this block, \
             `installer_image` refers to the factory's installer.",
            vec![
                Attribute::required(
                    "repository",
                    Type::String,
                    "Repository to push the installer to, such as `ghcr.io/acme/talos-installer`.",
                ),
                text(
                    "tag",
                    "Tag of the installer. Default: the Talos version and the first 8 \
                     characters of `talos_image_id`, so that different content gets a different \
                     tag.",
                ),
                text(
                    "platform",
                    "Platform that the installer sets on the node, in Talos 1.10 and later. \
                     Default: the resource's `platform`.",
                ),
                Attribute::optional(
                    "overwrite_tag",
                    Type::Bool,
                    "Whether to overwrite the tag if it points to a different image. If \
                     `false`, such a tag is an error. Default: `false`.",
                ),
            ],
        ),
        shared::proxmox_block(),
        timeouts::block(),
    ]
}
