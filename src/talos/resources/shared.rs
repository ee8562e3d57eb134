//! The schema that `talos_artifact` and `talos_artifact_copy` share: destinations and outputs.

use model::{Attribute, Block, NestedBlock, Nesting, Type};

/// The top-level attributes that control where and how the image is stored.
pub(super) fn target_attributes() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    vec![
        text(
            "file_name",
            "File name of the image on Proxmox storages. Default: \
             `talos-VERSION-PLATFORM-ARCHITECTURE-ID.FORMAT`, where `ID` is the first 8 \
             characters of `talos_image_id`, so that different content gets a different name.",
        ),
        text(
            "local_file",
            "Absolute path for a copy of the image on the machine that runs the apply, for example to boot bare \
             metal. Missing directories are created. The file is replaced when the image changes and removed on \
             destroy; a file that this resource did not write is adopted if it is the image, and never removed. A \
             missing file is written again only if it is the sole destination and needs no build. Otherwise a plan \
             warns, so that machines that share a state do not each download or build the image.",
        ),
        Attribute::optional(
            "overwrite",
            Type::Bool,
            "Whether to replace an existing file that has the same name but different content. \
             If `false`, such a file is an error. Default: `false`.",
        ),
        Attribute::optional(
            "keep_previous",
            Type::Bool,
            "Whether to keep a node's previous image when it receives a new one. VMs boot from \
             the previous file until the resources that use `talos_image_file_ids` are updated, \
             which happens after this resource. If `false`, all previous images are removed as \
             soon as the new one is in place. Files on nodes that are no longer listed, and \
             all files of a destroyed resource, are removed regardless. Default: `true`.",
        ),
        Attribute::optional(
            "forget_unreachable",
            Type::Bool,
            "Whether to stop tracking a file that must be removed but whose storage is \
             unreachable. This lets a destroy succeed, and leaves the file on the storage. \
             Default: `false`.",
        ),
    ]
}

pub(super) fn proxmox_block() -> NestedBlock {
    NestedBlock {
        name: "proxmox",
        nesting: Nesting::List,
        block: Block {
            description: "Stores the image on a storage of the Proxmox VE cluster. Repeat the block for more \
             storages. Proxmox reports only the size of a file, so the provider cannot detect \
             that a file was replaced by one of the same size."
                .to_owned(),
            attributes: vec![
                Attribute::required(
                    "storage",
                    Type::String,
                    "ID of the storage, such as `local`. It must allow the content type `iso` \
                     for `.iso` and `.img` files, and `import` for other disk images, which \
                     requires `libpve-storage-perl` 8.3.6 (April 2025) or later on the nodes. The plan \
                     fails if the storage does not exist. If the same apply creates it, \
                     reference its name from that resource.",
                ),
                Attribute::required(
                    "nodes",
                    Type::list(Type::String),
                    "Names of the Proxmox nodes that need the image. A shared storage receives \
                     the file only once.",
                ),
                Attribute::optional(
                    "transfer",
                    Type::String,
                    "How the image reaches the storage. With `upload`, the provider uploads it \
                     from the machine that runs the apply. With `download`, the nodes download \
                     it from the factory and verify the SHA-256 that the provider computed. \
                     Default: `upload`.",
                ),
            ],
            blocks: Vec::new(),
        },
    }
}

/// The computed attributes that other resources use.
pub(super) fn outputs() -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::computed(name, Type::String, description);
    vec![
        Attribute::computed(
            "talos_image_file_ids",
            Type::map(Type::String),
            "Map from Proxmox node name to the volume ID of the image, such as \
             `local:iso/talos….iso`. Use it for a VM's `cdrom`. Each node may appear in only \
             one `proxmox` block.",
        ),
        text(
            "talos_image_file_name",
            "File name of the image on Proxmox storages.",
        ),
        text(
            "talos_image_id",
            "ID of the image's content: the schematic ID in mode `factory`, or a hash of all \
             build inputs in mode `imager`.",
        ),
        text(
            "installer_image",
            "Reference to the installer image by tag, for `machine.install.image` in the Talos \
             machine configuration.",
        ),
        text(
            "installer_image_digest",
            "Immutable reference to the installer image by digest. If the factory's installer \
             is used directly, the digest is resolved during apply, and is null if the factory \
             does not report it.",
        ),
        text(
            "sha256",
            "SHA-256 checksum of the image, in hexadecimal. The factory does not report \
             checksums, so the provider downloads the image to compute it even if no \
             destination is configured.",
        ),
        Attribute::computed("size_bytes", Type::Number, "Size of the image, in bytes."),
    ]
}
