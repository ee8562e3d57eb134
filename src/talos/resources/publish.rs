//! The media types and annotations by which other runs recognise a published image.

use std::collections::BTreeMap;

/// The `artifactType` of the manifest.
pub(super) const ARTIFACT_TYPE: &str = "application/vnd.etcd-fleet.talos-image.v1";
/// The media type of the image layer.
pub(super) const LAYER_MEDIA_TYPE: &str = "application/octet-stream";
/// The annotation that holds the planner's content key.
pub(super) const CONTENT_ANNOTATION: &str = "dev.etcd-fleet.talos.content";

/// The content key, if this provider published the manifest.
pub(super) fn content_of(annotations: &BTreeMap<String, String>) -> Option<String> {
    annotations.get(CONTENT_ANNOTATION).cloned()
}

pub(super) fn annotations(content: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(CONTENT_ANNOTATION.to_owned(), content.to_owned())])
}
