//! Copies an image from a registry into an OCI image layout.

use std::{io, path::Path};

use tokio::{fs, io::AsyncWriteExt as _};

use crate::{
    client::Registries,
    error::Error,
    manifest::{Body, Descriptor, Manifest, Platform},
    progress::Progress,
    reference::Reference,
};

/// The manifest of an image for one platform.
#[derive(Clone, Debug)]
pub struct PlatformImage {
    reference: Reference,
    platform: Platform,
    manifest: Manifest,
    blobs: Vec<Descriptor>,
}

impl Registries {
    /// Reads the manifest for Linux on this architecture. Returns `None` if an index has none.
    pub async fn for_platform(
        &self,
        reference: &Reference,
        architecture: &str,
    ) -> Result<Option<PlatformImage>, Error> {
        let platform = Platform {
            architecture: architecture.to_owned(),
            os: "linux".to_owned(),
            variant: None,
        };
        let fits = |other: &Platform| other.architecture == architecture && other.os == platform.os;
        let mut manifest = self.must_read(reference).await?;
        loop {
            let index = match &manifest.body {
                Body::Image(body) => {
                    let blobs = body.layers.iter().chain([&body.config]).cloned().collect();
                    let reference = reference.clone();
                    return Ok(Some(PlatformImage { reference, platform, manifest, blobs }));
                }
                Body::Index(index) => index,
            };
            let mut children = index.manifests.iter();
            let Some(child) = children.find(|one| one.platform.as_ref().is_none_or(fits)) else {
                return Ok(None);
            };
            manifest = self.must_read(&reference.repository().at(child.digest)).await?;
        }
    }

    /// Writes the image to a new directory. Its index names the platform, by which readers select
    /// an image.
    pub async fn write_layout(
        &self,
        image: &PlatformImage,
        directory: &Path,
        progress: &Progress,
    ) -> Result<(), Error> {
        let failed = |source: io::Error| Error::File { path: directory.to_owned(), source };
        let blobs = directory.join("blobs/sha256");
        fs::create_dir_all(&blobs).await.map_err(failed)?;
        for blob in &image.blobs {
            let mut file = fs::File::create(blobs.join(blob.digest.hex())).await.map_err(failed)?;
            self.pull_blob(image.reference.repository(), blob, &mut file, progress).await?;
            file.flush().await.map_err(failed)?;
        }
        let platform = Some(image.platform.clone());
        let index = Manifest::index(vec![Descriptor { platform, ..image.manifest.descriptor() }]);
        for (path, bytes) in [
            (blobs.join(image.manifest.digest().hex()), &image.manifest.bytes[..]),
            (directory.join("index.json"), &index.bytes),
            (directory.join("oci-layout"), br#"{"imageLayoutVersion":"1.0.0"}"#),
        ] {
            fs::write(path, bytes).await.map_err(failed)?;
        }
        Ok(())
    }
}
