//! The `image` attribute, which holds everything that a copy needs to fetch the image.

use std::collections::BTreeMap;

use model::{Attribute, Object, Type, Value};

pub(super) fn attribute() -> Attribute {
    let description = "Reference to the image, for the `source` argument of `talos_artifact_copy`.";
    Attribute::computed("image", ty(), description).with_nested(&[
        ("artifact_id", "The same value as `talos_image_id`."),
        ("talos_version", "The Talos version."),
        (
            "kubernetes_version",
            "The Kubernetes version that goes with the image.",
        ),
        ("platform", "The platform that the image was built for."),
        ("architecture", "The CPU architecture of the image."),
        ("format", "The file format of the image."),
        ("file_name", "File name of the image."),
        ("url", "Download URL at the Image Factory, if any."),
        (
            "oci",
            "Reference by digest to the OCI artifact that holds the image, if any.",
        ),
        (
            "path",
            "The `local_file` on the machine that ran the apply, if any.",
        ),
        ("sha256", "SHA-256 checksum of the image file."),
        ("size_bytes", "Size of the image file in bytes."),
        (
            "installer_image",
            "Reference to the matching installer image.",
        ),
        ("installer_image_digest", "Digest of the installer image."),
    ])
}

/// The attributes of type string.
const TEXTS: [&str; 13] = [
    "artifact_id",
    "talos_version",
    "kubernetes_version",
    "platform",
    "architecture",
    "format",
    "file_name",
    "url",
    "oci",
    "path",
    "sha256",
    "installer_image",
    "installer_image_digest",
];

/// The type of `image`.
pub(super) fn ty() -> Type {
    object(Vec::new())
}

/// The type of `source`. Releases 0.1.0 to 0.2.1 had no `path`, so objects written for them may omit it.
pub(super) fn source_ty() -> Type {
    object(vec!["path".to_owned()])
}

fn object(optional: Vec<String>) -> Type {
    let texts = TEXTS.map(|name| (name.to_owned(), Type::String));
    let mut members: BTreeMap<String, Type> = texts.into();
    members.insert("size_bytes".to_owned(), Type::Number);
    Type::Object(Object { members, optional })
}

/// Builds the object. Attributes that are not in `members` are null.
pub(super) fn value(members: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    let empty = TEXTS.into_iter().chain(["size_bytes"]);
    let mut handle = Value::object(empty.map(|name| (name, Value::Null)));
    for (name, value) in members {
        handle.set(name, value);
    }
    handle
}
