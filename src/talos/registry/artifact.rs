//! Single-file OCI artifacts (image-spec, "Guidelines for Artifact Usage").

use std::{collections::BTreeMap, path::PathBuf};

use bytes::Bytes;
use tokio::io::AsyncReadExt;

use crate::{
    client::Registries,
    content::{CHUNK_BYTES, Content},
    digest::{Digest, Hasher},
    error::Error,
    image::Image,
    manifest::{Body, Descriptor, EMPTY_BLOB, ImageManifest, Manifest, media_type},
    progress::{Meter, Progress},
    push::Pushed,
    reference::Reference,
};

/// The annotation that holds a file name (image-spec, "Pre-Defined Annotation Keys").
pub const TITLE: &str = "org.opencontainers.image.title";

/// A file to push as an artifact. The same file and metadata always give the same digest.
#[derive(Clone, Debug)]
pub struct Artifact {
    /// The file must not change during the push, or the registry rejects it.
    pub path: PathBuf,
    /// The file's digest and size, if known. Otherwise the file is read an extra time to hash it.
    pub known: Option<(Digest, u64)>,
    pub artifact_type: String,
    pub media_type: String,
    /// The file name that a pull should use.
    pub file_name: String,
    /// Annotations affect the digest, so they must not contain timestamps.
    pub annotations: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundArtifact {
    /// The digest of the manifest.
    pub digest: Digest,
    pub artifact_type: Option<String>,
    /// The descriptor of the file, with the file's own digest and size.
    pub file: Descriptor,
    pub annotations: BTreeMap<String, String>,
}

impl FoundArtifact {
    /// The file name from the [`TITLE`] annotation.
    pub fn file_name(&self) -> Option<&str> {
        self.file.annotations.get(TITLE).map(String::as_str)
    }
}

impl Registries {
    /// Pushes a file to `to`, with the same rules as [`Registries::push`]. Without a tag it is
    /// pushed by digest only, and the registry may garbage-collect it. `progress` also covers the
    /// hashing.
    pub async fn push_artifact(
        &self,
        artifact: &Artifact,
        to: &Reference,
        overwrite: bool,
        progress: &Progress,
    ) -> Result<Pushed, Error> {
        let (digest, size) = match artifact.known {
            Some(known) => known,
            None => hash(&artifact.path, progress).await?,
        };
        let image = image(artifact, digest, size);
        self.push(&image, to, overwrite, progress).await
    }

    /// Looks up an artifact. Returns `None` if it does not exist.
    pub async fn find_artifact(
        &self,
        reference: &Reference,
    ) -> Result<Option<FoundArtifact>, Error> {
        let Some(manifest) = self.read(reference).await? else {
            return Ok(None);
        };
        let digest = manifest.digest();
        let no_artifact = |what: &str| Error::Protocol {
            context: crate::error::RequestContext {
                host: reference.repository().host().to_owned(),
                what: format!("read {reference}"),
            },
            what: what.to_owned(),
        };
        let Body::Image(mut body) = manifest.body else {
            return Err(no_artifact("expected a single-file artifact, but found an index"));
        };
        if body.layers.len() != 1 {
            return Err(no_artifact(
                "expected a single-file artifact, but the manifest does not have exactly one layer",
            ));
        }
        Ok(Some(FoundArtifact {
            digest,
            artifact_type: body.artifact_type,
            file: body.layers.remove(0),
            annotations: body.annotations,
        }))
    }
}

/// Builds the artifact's manifest and blobs.
fn image(artifact: &Artifact, digest: Digest, size: u64) -> Image {
    let config = Descriptor::of(media_type::EMPTY, EMPTY_BLOB);
    let mut file = Descriptor::new(&artifact.media_type, digest, size);
    file.annotations.insert(TITLE.to_owned(), artifact.file_name.clone());
    let mut manifest = ImageManifest::new(config.clone(), vec![file.clone()]);
    manifest.artifact_type = Some(artifact.artifact_type.clone());
    manifest.annotations.clone_from(&artifact.annotations);
    let mut image = Image::new(Manifest::image(manifest));
    image.add_blob(&config, Content::Bytes(Bytes::from_static(EMPTY_BLOB)));
    let content = Content::File { path: artifact.path.clone(), offset: 0 };
    image.add_blob(&file, content);
    image
}

/// Streams a file to compute its digest and size.
pub async fn hash(path: &std::path::Path, progress: &Progress) -> Result<(Digest, u64), Error> {
    let failed = |source| Error::File { path: path.to_owned(), source };
    let mut file = tokio::fs::File::open(path).await.map_err(failed)?;
    let total = file.metadata().await.map_err(failed)?.len();
    file.set_max_buf_size(CHUNK_BYTES);
    let meter = Meter::new(progress, total);
    let mut hasher = Hasher::new();
    let mut size = 0;
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let read = file.read(&mut chunk).await.map_err(failed)?;
        if read == 0 {
            break;
        }
        size += read as u64;
        meter.add(read as u64);
        hasher.update(&chunk[..read]);
    }
    Ok((hasher.finish(), size))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_file_has_the_same_digest() {
        let artifact = Artifact {
            path: "/x".into(),
            known: None,
            artifact_type: "application/vnd.example.image".into(),
            media_type: "application/octet-stream".into(),
            file_name: "x.iso".into(),
            annotations: [("version".to_owned(), "1".to_owned())].into(),
        };
        let image = image(&artifact, Digest::of(b"content"), 7);
        assert_eq!(
            image.digest().to_string(),
            "sha256:775b2656d516c0b43e788ddf25f7dd6af76a083a4477ff0ff0e48b00931c6959"
        );
        assert_eq!(image.size_bytes(), 9);
    }
}
