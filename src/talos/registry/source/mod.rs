//! Images on this machine: docker archives and OCI layouts.

mod archive;
mod layout;
mod store;

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::{
    digest::{Digest, DigestError},
    error::Error,
    image::Image,
    manifest::ManifestError,
};
use store::Store;

/// A local file or directory is not a valid image.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error("failed to read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("the archive {} is compressed; decompress it first", path.display())]
    Compressed { path: PathBuf },
    #[error("{} is not an image: it has neither the manifest.json of a Docker archive nor the \
     oci-layout file of an OCI layout", path.display())]
    UnknownFormat { path: PathBuf },
    #[error("{} does not contain {name}", path.display())]
    Missing { path: PathBuf, name: String },
    #[error("{name} in {} is invalid: {reason}", path.display())]
    Part {
        path: PathBuf,
        name: String,
        reason: String,
    },
    /// A file does not match the digest in its name.
    #[error("{name} in {} is corrupted: its digest is {found}", path.display())]
    Corrupted {
        path: PathBuf,
        name: String,
        /// The actual digest.
        found: Digest,
    },
    #[error(transparent)]
    Digest(#[from] DigestError),
    #[error("invalid manifest in {}", path.display())]
    Manifest {
        path: PathBuf,
        source: ManifestError,
    },
}

impl Image {
    /// Opens a Docker archive, as written by `docker save` and the Talos imager, or an OCI layout
    /// in a directory or tar file. Layers are streamed once to compute their digests and are not
    /// copied.
    ///
    /// A Docker archive has no registry manifest, so a deterministic OCI manifest is generated for
    /// its unmodified layers. Several images become an index by platform.
    pub async fn open(path: impl Into<PathBuf>) -> Result<Self, Error> {
        let path = path.into();
        let work = move || read(&path);
        let image = tokio::task::spawn_blocking(work)
            .await
            .expect("reading does not panic")?;
        Ok(image)
    }
}

fn read(path: &Path) -> Result<Image, ImageError> {
    let store = Store::open(path)?;
    // Since version 25, `docker save` writes both formats. The layout has the manifest that Docker
    // itself would push.
    if store.has("oci-layout") && store.has("index.json") {
        layout::read(&store)
    } else if store.has("manifest.json") {
        archive::read(&store)
    } else {
        Err(ImageError::UnknownFormat {
            path: path.to_owned(),
        })
    }
}
