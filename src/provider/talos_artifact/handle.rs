//! The `image` attribute, which holds everything that a copy needs to fetch the image.

use std::collections::BTreeMap;

use tf_plugin::{Object, Type, Value};

pub(super) const DESCRIPTION: &str = "Describes the image, for use as the `source` of a `talos_artifact_copy`. The object has the \
 attributes `artifact_id` (same as `talos_image_id`), `talos_version`, `kubernetes_version`, \
 `platform`, `architecture`, `format`, `file_name`, `url` (download URL at the factory), `oci` \
 (OCI artifact reference by digest), `path` (`local_file` on the machine that ran the apply), \
 `sha256`, `size_bytes`, `installer_image` and `installer_image_digest`.";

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
