//! Manifests and indexes. A registry stores them verbatim and addresses them by digest.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::digest::Digest;

/// The media types of the OCI image specification 1.1, and of Docker's schema 2 for older images.
pub mod media_type {
    pub const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
    pub const INDEX: &str = "application/vnd.oci.image.index.v1+json";
    pub const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
    pub const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";
    pub const LAYER_GZIP: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
    pub const LAYER_ZSTD: &str = "application/vnd.oci.image.layer.v1.tar+zstd";
    /// The type of `{}`, the placeholder for a required but unused descriptor.
    pub const EMPTY: &str = "application/vnd.oci.empty.v1+json";
    pub const DOCKER_MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
    pub const DOCKER_INDEX: &str = "application/vnd.docker.distribution.manifest.list.v2+json";

    /// The `Accept` header for manifests. Without it, some registries convert the manifest or
    /// return 404.
    pub(crate) const ACCEPTED: &str = "application/vnd.oci.image.manifest.v1+json, \
                                       application/vnd.oci.image.index.v1+json, \
                                       application/vnd.docker.distribution.manifest.v2+json, \
                                       application/vnd.docker.distribution.manifest.list.v2+json";
}

pub(crate) const EMPTY_BLOB: &[u8] = b"{}";

/// A reference to content by digest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Descriptor {
    pub media_type: String,
    pub digest: Digest,
    pub size: u64,
    /// Set only in an index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub platform: Option<Platform>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

impl Descriptor {
    pub fn of(media_type: &str, content: &[u8]) -> Self {
        Self::new(media_type, Digest::of(content), content.len() as u64)
    }

    pub fn new(media_type: &str, digest: Digest, size: u64) -> Self {
        Self {
            media_type: media_type.to_owned(),
            digest,
            size,
            platform: None,
            annotations: BTreeMap::new(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Platform {
    /// A `GOARCH` value, such as `amd64`.
    pub architecture: String,
    /// A `GOOS` value, such as `linux`.
    pub os: String,
    /// A CPU variant, such as `v8` for arm64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
}

/// The manifest of one image or artifact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ImageManifest {
    /// Always 2.
    pub schema_version: u32,
    /// Optional in OCI manifests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
    /// Set only for artifacts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact_type: Option<String>,
    pub config: Descriptor,
    /// The layers of an image, lowest first, or the files of an artifact.
    pub layers: Vec<Descriptor>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

impl ImageManifest {
    pub(crate) fn new(config: Descriptor, layers: Vec<Descriptor>) -> Self {
        Self {
            schema_version: 2,
            media_type: Some(media_type::MANIFEST.to_owned()),
            artifact_type: None,
            config,
            layers,
            annotations: BTreeMap::new(),
        }
    }
}

/// A list of images by platform.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Index {
    /// Always 2.
    pub schema_version: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
    pub manifests: Vec<Descriptor>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    Image(ImageManifest),
    Index(Index),
}

/// A parsed manifest, together with the bytes that determine its digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// Exactly as read or to be sent.
    pub bytes: Vec<u8>,
    /// From the registry's header, or else from the manifest itself.
    pub media_type: String,
    pub body: Body,
}

/// The bytes are not a supported manifest.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("the media type {media_type:?} is neither an image nor an index")]
    Type { media_type: String },
    #[error("failed to parse {media_type}")]
    Parse { media_type: String, source: serde_json::Error },
}

impl Manifest {
    /// Parses a manifest. `declared` is the media type from a descriptor or header. Without it, the
    /// type is taken from the content.
    pub fn parse(bytes: Vec<u8>, declared: Option<&str>) -> Result<Self, ManifestError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Probe {
            media_type: Option<String>,
            #[serde(default)]
            manifests: Option<serde::de::IgnoredAny>,
        }
        let probe: Probe = serde_json::from_slice(&bytes).map_err(|source| {
            ManifestError::Parse { media_type: declared.unwrap_or("a manifest").to_owned(), source }
        })?;
        // Ignore parameters and unknown types, because some proxies send text/plain.
        let declared = declared
            .map(|declared| declared.split(';').next().unwrap_or_default().trim())
            .filter(|declared| is_manifest(declared));
        let media_type = match (declared, probe.media_type) {
            (Some(declared), _) => declared.to_owned(),
            (None, Some(own)) => own,
            (None, None) if probe.manifests.is_some() => media_type::INDEX.to_owned(),
            (None, None) => media_type::MANIFEST.to_owned(),
        };
        let failed = |source| ManifestError::Parse { media_type: media_type.clone(), source };
        let body = match media_type.as_str() {
            media_type::MANIFEST | media_type::DOCKER_MANIFEST => {
                Body::Image(serde_json::from_slice(&bytes).map_err(failed)?)
            }
            media_type::INDEX | media_type::DOCKER_INDEX => {
                Body::Index(serde_json::from_slice(&bytes).map_err(failed)?)
            }
            _ => return Err(ManifestError::Type { media_type }),
        };
        Ok(Self { bytes, media_type, body })
    }

    /// Serializes an image manifest deterministically.
    pub(crate) fn image(image: ImageManifest) -> Self {
        Self {
            bytes: serde_json::to_vec(&image).expect("strings and numbers serialize to JSON"),
            media_type: media_type::MANIFEST.to_owned(),
            body: Body::Image(image),
        }
    }

    /// Serializes an index of `manifests` deterministically.
    pub(crate) fn index(manifests: Vec<Descriptor>) -> Self {
        Self::from_index(Index {
            schema_version: 2,
            media_type: Some(media_type::INDEX.to_owned()),
            manifests,
            annotations: BTreeMap::new(),
        })
    }

    /// Serializes `index`.
    pub(crate) fn from_index(index: Index) -> Self {
        Self {
            bytes: serde_json::to_vec(&index).expect("strings and numbers serialize to JSON"),
            media_type: media_type::INDEX.to_owned(),
            body: Body::Index(index),
        }
    }

    pub fn digest(&self) -> Digest {
        Digest::of(&self.bytes)
    }

    pub fn descriptor(&self) -> Descriptor {
        Descriptor::of(&self.media_type, &self.bytes)
    }
}

fn is_manifest(media_type: &str) -> bool {
    [media_type::MANIFEST, media_type::INDEX, media_type::DOCKER_MANIFEST, media_type::DOCKER_INDEX]
        .contains(&media_type)
}

/// Whether two manifests have the same artifact type, configuration and layers. Annotations and
/// media types are ignored, because they depend on the tool that pushed the archive.
pub(crate) fn is_same_image(one: &ImageManifest, other: &ImageManifest) -> bool {
    one.artifact_type == other.artifact_type
        && one.config.digest == other.config.digest
        && one.layers.len() == other.layers.len()
        && one.layers.iter().zip(&other.layers).all(|(one, other)| one.digest == other.digest)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use property::assert_error;

    use super::*;

    fn image(layer: &[u8]) -> ImageManifest {
        ImageManifest::new(
            Descriptor::of(media_type::CONFIG, b"{}"),
            vec![Descriptor::of(media_type::LAYER_GZIP, layer)],
        )
    }

    #[test]
    fn manifest_serialization_is_stable() {
        let manifest = Manifest::image(image(b""));
        assert_eq!(
            String::from_utf8(manifest.bytes.clone()).expect("JSON is text"),
            "{\"schemaVersion\":2,\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",\
             \"config\":{\"mediaType\":\"application/vnd.oci.image.config.v1+json\",\
             \"digest\":\"sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a\"\
             ,\"size\":2},\"layers\":[{\"mediaType\":\"application/\
             vnd.oci.image.layer.v1.tar+gzip\",\
             \"digest\":\"sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\"\
             ,\"size\":0}]}"
        );
        let read = Manifest::parse(manifest.bytes.clone(), None).expect("our own");
        assert_eq!(read, manifest);
    }

    #[test]
    fn prefers_a_valid_declared_media_type() {
        let mut plain = image(b"");
        plain.media_type = None;
        let bytes = serde_json::to_vec(&plain).expect("JSON");
        let read = Manifest::parse(bytes.clone(), Some("text/plain; charset=utf-8"));
        assert_eq!(read.expect("an image").media_type, media_type::MANIFEST);
        let read = Manifest::parse(bytes, Some(media_type::DOCKER_MANIFEST));
        assert_eq!(read.expect("an image").media_type, media_type::DOCKER_MANIFEST);
        let index = br#"{"schemaVersion":2,"manifests":[]}"#.to_vec();
        let read = Manifest::parse(index, None).expect("an index");
        assert_eq!(read.media_type, media_type::INDEX);
    }

    #[test]
    fn rejects_unsupported_manifests() {
        let schema1 = br#"{"schemaVersion":1,
            "mediaType":"application/vnd.docker.distribution.manifest.v1+json"}"#;
        assert_matches!(Manifest::parse(schema1.to_vec(), None), Err(ManifestError::Type { .. }));
        assert_error(Manifest::parse(b"<html>".to_vec(), None), "Parse");
    }

    #[test]
    fn comparison_ignores_media_types_and_annotations() {
        let mut other = image(b"x");
        other.layers[0].media_type = "application/vnd.docker.image.rootfs.diff.tar.gzip".into();
        other.annotations.insert("by".into(), "another".into());
        assert!(is_same_image(&image(b"x"), &other));
        assert!(!is_same_image(&image(b"y"), &other));
    }
}
