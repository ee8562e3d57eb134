//! The schema of `talos_artifact_copy`.

use model::{Attribute, Block, Schema, Type};
use runtime::config::{attributes, timeouts};

use super::{handle, shared};

/// The outputs that are derived from `source`.
pub(super) const FROM_SOURCE: [&str; 6] = [
    "talos_image_file_ids",
    "talos_image_file_name",
    "talos_image_id",
    "installer_image",
    "talos_version",
    "kubernetes_version",
];

pub(super) fn schema() -> Schema {
    let mut attributes = vec![
        Attribute::computed(
            "id",
            Type::String,
            "Unique identifier of the resource, generated on creation.",
        ),
        Attribute::required(
            "source",
            handle::source_ty(),
            "The `image` attribute of the `talos_artifact` to copy, from this configuration or \
             from another state. It has the same attributes as \
             [that output](talos_artifact.md#read-only), except that `path` may be omitted.",
        ),
    ];
    attributes.extend(shared::target_attributes());
    attributes.push(Attribute::computed(
        "talos_version",
        Type::String,
        "Talos version of the image, with the `v` prefix.",
    ));
    attributes.push(Attribute::computed(
        "kubernetes_version",
        Type::String,
        "Kubernetes version from the source, without the `v` prefix.",
    ));
    attributes.extend(shared::outputs());
    attributes.extend(attributes::reports());
    Schema {
        version: 0,
        block: Block {
            description:
                "Copies an image that a `talos_artifact` built to the storages of a Proxmox VE \
             cluster. Use it to build images independently of Proxmox, or to share one image \
             between several Proxmox clusters.\n\n-> Set `provider = etcd` in the resource \
             block, because the type name does not start with `etcd_`."
                    .to_owned(),
            attributes,
            blocks: vec![shared::proxmox_block(), timeouts::block()],
        },
    }
}
